// Command plot is the unit of the browser test. It writes an image, and an HTML file that a browser must not render.
package main

import (
	"bytes"
	"errors"
	"image"
	"image/color"
	"image/png"
	"os"
)

const script = "<script>document.title = 'ran'</script>\n"

func main() {
	picture := image.NewGray(image.Rect(0, 0, 256, 128))
	for x := range 256 {
		for y := range 128 {
			picture.SetGray(x, y, color.Gray{Y: uint8(x ^ y)})
		}
	}
	var encoded bytes.Buffer
	err := png.Encode(&encoded, picture)
	_, printErr := os.Stdout.WriteString(script)
	err = errors.Join(err, printErr, os.WriteFile("/out/plot.png", encoded.Bytes(), 0o600), os.WriteFile("/out/report.html", []byte(script), 0o600))
	if err != nil {
		panic(err)
	}
}
