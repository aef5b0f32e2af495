package unsent

import (
	"strings"

	"idlegrid/jobs/notice"
)

// Risk returns the topic under which a user can accept that units lack the thing.
func (m Missing) Risk() notice.Topic {
	switch m.Kind { //nolint:exhaustive // All other kinds are paths.
	case Variable:
		return notice.UnsetVariable.About(m.Name)
	case Attribute:
		return notice.FileAttribute.About(m.Name[strings.LastIndex(m.Name, " ")+1:])
	}
	return notice.MissingFile.About(m.Name)
}
