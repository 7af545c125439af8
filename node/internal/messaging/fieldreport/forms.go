// Package fieldreport implements reports: MEDEVAC, SALUTE, SITREP and the forms that a policy adds.
//
// A report is an ordinary text message:
//
//	SALUTE REPORT
//	1. Size: 6
//	3. Location: 32U PU 91610 34780
//	5. Time: 041530Z MAR 26
//
// Delivery, recall, search, the archive and earlier releases therefore need no code for it. The
// text carries its labels, so a reader needs no template. Each node derives the card ([Of]) and
// the marker for TAK clients ([Event]) from the text. [PutObject] does the reverse for a CASEVAC marker.
// A [Step], such as taking a report, is a text too.
//
// The labels and options of the built-in forms are a wire format: add to them, but never rename them.
package fieldreport

import (
	"slices"
	"strings"

	"outrider/node/api/wire"
	"outrider/offline/policy"
)

type (
	form   = wire.ReportForm
	field  = wire.ReportField
	option = wire.ReportOption
)

// Kinds of fields.
const (
	freeText    = "text"
	oneChoice   = "choice"
	manyChoices = "choices" // "hoist, ventilator"
	counts      = "counts"  // "2 urgent, 1 routine"
)

// Labels that every form has.
const (
	locationLabel = "Location"
	callsignLabel = "Callsign"
	timeLabel     = "Time"
	remarksLabel  = "Remarks"
)

// medevac has the nine lines and brevity codes of the US Army's request, GTA 08-01-004. Lines 6 and
// 9 have both their wartime and their peacetime field. Line 8 says "coalition" for "US", and has
// ATAK's additional category for children.
var medevac = withCommonFields(form{Name: "MEDEVAC", Precedence: "flash", Fields: []field{
	text(1, locationLabel),
	text(2, "Frequency"),
	text(2, callsignLabel),
	required(coded(3, "Patients", counts, "ABCDE", "urgent", "urgent surgical", "priority", "routine", "convenience")),
	coded(4, "Equipment", manyChoices, "ABCD", "none", "hoist", "extraction", "ventilator"),
	coded(5, "Type", counts, "LA", "litter", "ambulatory"),
	coded(6, "Security", oneChoice, "NPEX", "no enemy", "possible enemy", "enemy in area", "escort required"),
	text(6, "Wounds"),
	coded(7, "Marking", oneChoice, "ABCDE", "panels", "pyrotechnic", "smoke", "none", "other"),
	coded(8, "Nationality", counts, "ABCDE", "coalition military", "coalition civilian", "other military", "other civilian", "prisoner", "child"),
	coded(9, "CBRN", manyChoices, "CBRN", "chemical", "biological", "radiological", "nuclear"),
	text(9, "Terrain"),
}})

var salute = withCommonFields(form{Name: "SALUTE", Precedence: "immediate", Fields: []field{
	required(text(1, "Size")), text(2, "Activity"), text(3, locationLabel), text(4, "Unit"), text(5, timeLabel), text(6, "Equipment"),
}})

// sitrep has the subjects that situation reports of small units commonly cover. Their order differs between armies.
var sitrep = withCommonFields(form{Name: "SITREP", Precedence: "priority", Fields: []field{
	text(1, timeLabel), text(2, callsignLabel), text(3, locationLabel), text(4, "Activity"),
	coded(5, "Status", oneChoice, "", "green", "amber", "red", "black"),
	text(6, "Enemy"), text(7, "Logistics"), text(8, "Personnel"), text(9, "Intentions"),
}})

func text(number int, label string) field { return coded(number, label, freeText, "") }

func required(f field) field {
	f.Required = true
	return f
}

// coded returns a field whose first options have the letters of codes as their brevity codes.
func coded(number int, label, kind, codes string, names ...string) field {
	f := field{Number: number, Label: label, Kind: kind}
	for _, name := range names {
		f.Options = append(f.Options, option{Name: name})
	}
	for i, code := range codes {
		f.Options[i].Code = string(code)
	}
	return f
}

// withCommonFields appends the fields that every form has, unless the form has placed them.
func withCommonFields(f form) form {
	for _, label := range []string{locationLabel, callsignLabel, timeLabel, remarksLabel} {
		if fieldIndex(f, label) < 0 {
			f.Fields = append(f.Fields, text(0, label))
		}
		common := &f.Fields[fieldIndex(f, label)]
		*common = field{Number: common.Number, Label: label, Kind: freeText, Required: label != remarksLabel}
	}
	return f
}

func fieldIndex(f form, label string) int {
	return slices.IndexFunc(f.Fields, func(x field) bool { return strings.EqualFold(x.Label, label) })
}

// available returns the built-in forms, and then those of a user's policy.
func available(rules policy.Switches) []form {
	all := []form{medevac, salute, sitrep}
	for _, added := range rules.Forms() {
		f := form{Name: added.Name, Precedence: added.Precedence}
		for i, x := range added.Fields {
			kind := freeText
			if len(x.Choices) > 0 {
				kind = oneChoice
			}
			f.Fields = append(f.Fields, coded(i+1, x.Label, kind, "", x.Choices...))
		}
		all = append(all, withCommonFields(f))
	}
	for i := range all {
		all[i].MustAct = rules.Actors(all[i].Name)
	}
	return all
}
