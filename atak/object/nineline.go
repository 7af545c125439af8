package object

import (
	"slices"
	"strconv"
	"strings"

	"outrider/atak/cot"
	"outrider/mesh/lazyregexp"
)

// A 9-line is the standard request for a medical evacuation. An Object has no place for its
// details, so its fields are shown before the remarks: one "name: value" line
// each, under the names that TAK clients use.

// NineLine is the type of a request for evacuation.
const NineLine = "b-r-f-h-c"

const medevac = "_medevac_"

var fieldLine = lazyregexp.New(`^(?:patient(\d{1,2})\.)?([a-z][a-z0-9_]*):\s*(.*)$`)

// typedCount matches the name of a count of patients as a phone's keyboard writes it: "Urgent :".
var typedCount = lazyregexp.New(`(?i)^(urgent|priority|routine|litter|ambulatory) *:`)

func fieldName(typed string) string { return strings.ToLower(strings.ReplaceAll(typed, " ", "")) }

// sheets returns the elements that hold a 9-line's fields: the request, then the report on each patient.
func sheets(e *cot.Event) (out []*cot.Element) {
	request := e.Find(medevac)
	if request == nil || e.Type != NineLine {
		return nil
	}
	out = append(out, request)
	if patients := request.Child("zMistsMap"); patients != nil {
		for i := range patients.Children {
			out = append(out, &patients.Children[i])
		}
	}
	return out
}

func oneLine(s string) string { return strings.Join(strings.Fields(s), " ") }

// withFields puts the fields of a 9-line before its remarks.
func withFields(e *cot.Event, remarks string) string {
	var b strings.Builder
	for n, sheet := range sheets(e) {
		for _, a := range sheet.Attrs {
			line := a.Name + ": " + oneLine(a.Value)
			if n > 0 {
				line = "patient" + strconv.Itoa(n) + "." + line
			}
			if fieldLine().MatchString(line) && a.Value != "" && a.Name != "title" {
				b.WriteString(line + "\n")
			}
		}
	}
	if b.Len() == 0 {
		return remarks
	}
	return strings.TrimSuffix(b.String()+"\n"+remarks, "\n\n")
}

// takeFields is the inverse of withFields: it sets the fields from text and returns the remaining
// remarks. A field without a line is unchanged, and one with an empty value is deleted.
func takeFields(e *cot.Event, text string) string {
	ensureElement(&e.Detail, medevac)
	all := sheets(e)
	for text != "" {
		line, rest, _ := strings.Cut(text, "\n")
		m := fieldLine().FindStringSubmatch(typedCount().ReplaceAllStringFunc(strings.TrimSpace(line), fieldName))
		if m == nil || strings.Contains(line, m[2]+"://") { // a web address is a remark
			break
		}
		n, _ := strconv.Atoi(m[1]) // no number means the request itself
		if n >= len(all) {
			break
		}
		sheet := all[n]
		name, value := m[2], m[3]
		switch {
		case value == "":
			sheet.Attrs = slices.DeleteFunc(sheet.Attrs, func(a cot.Attr) bool { return a.Name == name })
		case value != oneLine(sheet.Attr(name)):
			sheet.Set(name, value)
		}
		text = rest
	}
	return strings.TrimPrefix(text, "\n")
}
