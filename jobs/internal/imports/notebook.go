package imports

import (
	"bytes"
	"encoding/json"
	"strings"
)

// notebookReferences returns the references in the code cells of a Jupyter notebook. It reads up to the first fault, because the text
// may be only the start of a large file.
func notebookReferences(text string) (r references) {
	_, cells, _ := strings.Cut(text, `"cells"`)
	decoder := json.NewDecoder(strings.NewReader(strings.TrimLeft(cells, ": \t\r\n")))
	for _, err := decoder.Token(); err == nil && decoder.More(); {
		var cell struct {
			Type   string     `json:"cell_type"`
			Source cellSource `json:"source"`
		}
		if err = decoder.Decode(&cell); err == nil && cell.Type == "code" {
			found := pythonReferences(strings.Join(cell.Source, ""))
			r.imports, r.folders = append(r.imports, found.imports...), append(r.folders, found.folders...)
		}
	}
	return r
}

// cellSource is stored as one text, or as a list of lines.
type cellSource []string

func (s *cellSource) UnmarshalJSON(data []byte) error {
	if bytes.HasPrefix(data, []byte(`"`)) {
		*s = cellSource{""}
		return json.Unmarshal(data, &(*s)[0])
	}
	return json.Unmarshal(data, (*[]string)(s))
}
