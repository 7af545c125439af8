package fieldreport

import (
	"slices"
	"strings"

	"outrider/node/api/wire"
)

const summaryAnswers = 3 // of a form that a policy adds

// mainLabels has the lines that summarise each built-in form.
var mainLabels = map[string][]string{
	medevac.Name: {"Patients"},
	salute.Name:  {"Size", "Activity", "Equipment"},
	sitrep.Name:  {"Status", "Activity"},
}

// summaryOf returns a report's main answers. It never includes the location.
func summaryOf(r *wire.Report) string {
	var parts []string
	for _, label := range mainLabels[r.Form] {
		if value := valueOf(r, label); value != "" {
			parts = append(parts, value)
		}
	}
	if len(parts) > 0 {
		return strings.Join(parts, ", ")
	}
	for _, line := range r.Lines {
		common := slices.Contains([]string{"", locationLabel, callsignLabel, timeLabel, mustActLabel}, line.Label)
		if !common && len(parts) < summaryAnswers {
			parts = append(parts, line.Label+": "+line.Value)
		}
	}
	return strings.Join(parts, ", ")
}

// LocationOf returns a report's location as its sender wrote it.
func LocationOf(r *wire.Report) string { return valueOf(r, locationLabel) }
