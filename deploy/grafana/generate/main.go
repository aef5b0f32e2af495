// Command generate writes the Grafana dashboards into a folder. Run it with make dashboards.
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: generate FOLDER")
		os.Exit(2)
	}
	if err := writeDashboards(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "generate:", err)
		os.Exit(1)
	}
}

func dashboards() []dashboard { return []dashboard{harvest(), pool(), jobs(), details()} }

func writeDashboards(dir string) error {
	for _, d := range dashboards() {
		var text bytes.Buffer
		encoder := json.NewEncoder(&text)
		encoder.SetEscapeHTML(false)
		encoder.SetIndent("", "  ")
		if err := encoder.Encode(d.model()); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, d.name()+".json"), text.Bytes(), 0o644); err != nil { //nolint:gosec // Grafana runs as another user.
			return err
		}
	}
	return nil
}
