package status

import (
	"fmt"
	"strings"

	"outrider/node/api/wire"
)

// maxNamed is how many users a warning names.
const maxNamed = 12

// archiveWarnings returns the warning about Status.OutOfContact. Only the operator gets the names.
func archiveWarnings(st Status, operator bool) []wire.Warning {
	names := st.OutOfContact
	if len(names) == 0 {
		return nil
	}
	list := wire.Warned([]string{"archive_stops_elsewhere"}, 0)
	if !operator {
		return list
	}
	list[0].Name = strings.Join(names[:min(len(names), maxNamed)], ", ")
	if more := len(names) - maxNamed; more > 0 {
		list[0].Name += fmt.Sprintf(" and %d more", more)
	}
	return list
}
