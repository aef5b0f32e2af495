package desktop

import (
	"encoding/binary"

	"idlegrid/agent/internal/owner"
)

const iconSize = 32

// icon draws a state as an ICO file with one 32-bit image.
func icon(state string) []byte {
	const (
		directoryBytes = 22
		headerBytes    = 40
		maskBytes      = iconSize * iconSize / 8
		imageBytes     = headerBytes + 4*iconSize*iconSize + maskBytes
		onePlane32Bits = 1 | 32<<16
	)
	words := []uint32{
		iconSize | iconSize<<8, onePlane32Bits, imageBytes, directoryBytes, // ICONDIRENTRY
		headerBytes, iconSize, 2 * iconSize, onePlane32Bits, 0, 0, 0, 0, 0, 0, // BITMAPINFOHEADER
	}
	for i := range iconSize * iconSize {
		words = append(words, pixel(state, i%iconSize, i/iconSize))
	}
	file := []byte{0, 0, 1, 0, 1, 0} // ICONDIR
	for _, word := range words {
		file = binary.LittleEndian.AppendUint32(file, word)
	}
	return append(file, make([]byte, maskBytes)...)
}

// pixel returns an ARGB value. The states differ in shape as well as colour: filled squares, two bars, or outlines.
func pixel(state string, x, y int) uint32 {
	const green, amber, grey, cell = 0xff2ea043, 0xffe69500, 0xff8c8c8c, iconSize / 2
	inside := func(v, size, margin int) bool { return v%size >= margin && v%size < size-margin }
	square := func(margin int) bool { return inside(x, cell, margin) && inside(y, cell, margin) }
	switch {
	case state == owner.Paused:
		if inside(x, cell, 4) && inside(y, iconSize, 2) {
			return amber
		}
	case state == owner.Working && square(2):
		return green
	case square(2) && !square(4):
		return grey
	}
	return 0
}
