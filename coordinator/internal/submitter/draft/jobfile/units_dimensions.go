package jobfile

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"idlegrid/jobs/manifest"
	"idlegrid/jobs/yamlfile"
)

// maxTableUnits bounds the units that are expanded, one by one, to check their files.
const maxTableUnits = 4_000_000

// dimension is a set of equally long columns that change together, such as a table, or files and their stems. A job's units
// are all combinations of one row from each dimension.
type dimension []manifest.Column

func (d dimension) rows() uint64 {
	if len(d) == 0 {
		return 0
	}
	return uint64(len(d[0].Values))
}

// origin says where the values of a column come from.
type origin struct {
	isPath  bool // names of the job's files or folders, or parts of them
	derived bool // the name, stem or dir of another column
}

// countUnits returns the number of combinations. Any number above maxTableUnits means "at least".
func countUnits(dimensions []dimension) uint64 {
	n := uint64(1)
	for _, d := range dimensions {
		n = min(n*d.rows(), maxTableUnits+1)
	}
	return n
}

// fillTable stores the combinations in one of the two forms of Table that all agents read. A product holds each value once,
// but only of single columns; otherwise there is a row for each unit. The form is part of a job's identity, and parameters are
// a product even if there is only one.
func (l *unitLoader) fillTable(f yamlfile.Field, dimensions []dimension, hasParameters bool) {
	l.addPathParts(dimensions)
	columns, units := slices.Concat(dimensions...), countUnits(dimensions)
	l.checkColumnNames(f, columns)
	paths := 0
	for _, c := range columns {
		if l.templates.origins[c.Name].isPath {
			paths = max(paths, len(c.Values))
		}
	}
	switch {
	case units > maxTableUnits:
		l.tooManyUnits(f)
	case len(columns) == len(dimensions):
		l.table.Columns, l.table.Product = columns, hasParameters || len(dimensions) > 1
	case len(dimensions) == 1:
		l.table.Columns = columns
	case rowBytes(dimensions, units) > uint64(tableLimit(paths)):
		l.Wrong(f, fmt.Sprintf("gives %d units whose values take more than the limit of %d MiB", units, tableLimit(paths)>>20),
			"split the job, or remove columns and placeholders such as ${file.stem}: their values are stored for every unit")
	default:
		l.table.Columns = asRows(dimensions, units)
	}
}

func (l *unitLoader) tooManyUnits(f yamlfile.Field) {
	l.Wrong(f, fmt.Sprintf("gives more than %d units, which is the limit", maxTableUnits), "let each unit do more of the work")
}

// rowBytes returns a lower bound of the encoded size of asRows.
func rowBytes(dimensions []dimension, units uint64) (size uint64) {
	const overhead = 2 // a protobuf tag and length
	for _, c := range slices.Concat(dimensions...) {
		for _, value := range c.Values {
			size += uint64(len(value)+overhead) * (units / uint64(len(c.Values)))
		}
	}
	return size
}

// asRows writes out every combination, the first dimension slowest.
func asRows(dimensions []dimension, units uint64) (columns []manifest.Column) {
	stride := units
	for _, d := range dimensions {
		stride /= d.rows()
		for _, c := range d {
			values := make([]string, units)
			for unit := range units {
				values[unit] = c.Values[unit/stride%d.rows()]
			}
			columns = append(columns, manifest.Column{Name: c.Name, Values: values})
		}
	}
	return columns
}

func (l *unitLoader) checkColumnNames(f yamlfile.Field, columns []manifest.Column) {
	variables := map[string]string{}
	for _, c := range columns {
		switch other, taken := variables[c.Variable()]; {
		case taken && other == c.Name:
			l.Wrong(f, fmt.Sprintf("defines ${%s} twice", yamlfile.Clip(c.Name)), "rename the parameter, the column or the part of the pattern")
		case taken:
			l.Wrong(f, fmt.Sprintf("has %q and %q, which would both be the variable %s", yamlfile.Clip(other), yamlfile.Clip(c.Name), yamlfile.Clip(c.Variable())),
				"rename one of them")
		}
		variables[c.Variable()] = c.Name
	}
}

// pathParts are the suffixes of placeholders such as ${file.stem}.
var pathParts = map[string]func(string) string{".name": path.Base, ".stem": stem, ".dir": parent, ".noext": manifest.WithoutExtension}

func parent(name string) string { return path.Dir(path.Clean(name)) }

// stem returns a path's last element without its last extension. A leading dot does not start an extension.
func stem(name string) string {
	return manifest.WithoutExtension(path.Base(name))
}

// WithPathParts returns the values together with all placeholders such as ${file.stem}.
func WithPathParts(v manifest.Values) manifest.Values {
	all := manifest.Values{}
	for name, value := range v {
		for suffix, part := range pathParts {
			if all[name+suffix] = ""; value != "" {
				all[name+suffix] = part(value)
			}
		}
	}
	maps.Copy(all, v)
	return all
}

// cutPathPart splits a placeholder such as file.stem into its column and the function that derives it. Any other placeholder
// is returned whole, with nil.
func cutPathPart(placeholder string) (column string, part func(string) string) {
	suffix := path.Ext(placeholder)
	if part = pathParts[suffix]; part == nil {
		return placeholder, nil
	}
	return strings.TrimSuffix(placeholder, suffix), part
}

// addPathParts adds a column for each placeholder such as ${file.stem} that the job uses and that is not a column already.
func (l *unitLoader) addPathParts(dimensions []dimension) {
	for _, name := range l.templates.usedColumns() {
		column, part := cutPathPart(name)
		if _, exists := l.templates.origins[name]; exists || part == nil {
			continue
		}
		for i, d := range dimensions {
			source := slices.IndexFunc(d, func(c manifest.Column) bool { return c.Name == column })
			if source < 0 {
				continue
			}
			values := slices.Clone(d[source].Values)
			for row, value := range values {
				if value != "" {
					values[row] = part(value)
				}
			}
			dimensions[i] = append(d, manifest.Column{Name: name, Values: values})
			l.templates.origins[name] = origin{isPath: l.templates.origins[column].isPath, derived: true}
			break
		}
	}
}

// tableLimit returns the bytes that the table of a job with so many files may take.
func tableLimit(files int) int {
	if files > manifest.MaxInputs {
		return manifest.MaxPackedTable
	}
	return manifest.MaxTable
}
