package conda

import (
	"archive/tar"
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"strings"
)

// maxMetadata bounds each file that is read from a package's info folder.
const maxMetadata = 64 << 20

// metadata is what installation needs from a package's info folder. The exported fields are those of index.json.
type metadata struct {
	Name         string `json:"name"`
	Version      string `json:"version"`
	BuildNumber  int64  `json:"build_number"`
	Subdir       string `json:"subdir"`
	Noarch       any    `json:"noarch"` // "python", "generic", or a boolean in old packages
	SitePackages string `json:"python_site_packages_path"`

	source        Package
	placeholders  map[string]placeholder // by path within the package
	entryPoints   []string
	declaredBytes int64
}

func readMetadata(ctx context.Context, p Package) (*metadata, error) {
	m := &metadata{source: p, placeholders: map[string]placeholder{}}
	err := walkPackage(ctx, p, infoMember, func(header *tar.Header, content io.Reader) error {
		content = io.LimitReader(content, maxMetadata)
		switch header.Name {
		case "info/index.json":
			return json.NewDecoder(content).Decode(m)
		case "info/paths.json":
			return m.readPaths(content)
		case "info/has_prefix":
			return m.readHasPrefix(content)
		case "info/link.json":
			return m.readEntryPoints(content)
		}
		return nil
	})
	switch {
	case err != nil:
		return nil, err
	case m.Name == "":
		return nil, errors.New("info/index.json is missing or has no package name")
	case strings.HasPrefix(m.Subdir, "win-") && !onWindows:
		return nil, errors.New("packages for Windows cannot be installed on this system")
	}
	return m, nil
}

func (m *metadata) readPaths(r io.Reader) error {
	var file struct {
		Paths []struct {
			Path        string `json:"_path"`
			Type        string `json:"path_type"`
			Mode        string `json:"file_mode"`
			Placeholder string `json:"prefix_placeholder"`
			Size        int64  `json:"size_in_bytes"`
		} `json:"paths"`
	}
	if err := json.NewDecoder(r).Decode(&file); err != nil {
		return err
	}
	for _, p := range file.Paths {
		if p.Type != "softlink" {
			m.declaredBytes += p.Size
		}
		if p.Placeholder != "" {
			m.placeholders[p.Path] = placeholder{text: p.Placeholder, binary: p.Mode == "binary"}
		}
	}
	return nil
}

// readHasPrefix reads the predecessor of paths.json. Each line is "placeholder mode path", or only a path.
func (m *metadata) readHasPrefix(r io.Reader) error {
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		name, p := strings.ReplaceAll(lines.Text(), `"`, ""), placeholder{text: "/opt/anaconda1anaconda2anaconda3"}
		if fields := strings.SplitN(name, " ", 3); len(fields) == 3 {
			name, p = fields[2], placeholder{text: fields[0], binary: fields[1] == "binary"}
		}
		if _, known := m.placeholders[name]; !known {
			m.placeholders[name] = p
		}
	}
	return lines.Err()
}

func (m *metadata) readEntryPoints(r io.Reader) error {
	var file struct {
		Noarch struct {
			EntryPoints []string `json:"entry_points"`
		} `json:"noarch"`
	}
	err := json.NewDecoder(r).Decode(&file)
	m.entryPoints = file.Noarch.EntryPoints
	return err
}
