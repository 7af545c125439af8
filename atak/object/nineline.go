package object

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"outrider/atak/cot"
)

// A simple map has no form for a 9-line. Its fields stand before the remarks, a line
// "name: value" each, under the names that clients give them.

// NineLine is the type of a request for evacuation.
const NineLine = "b-r-f-h-c"

const medevac = "_medevac_"

var fieldLine = regexp.MustCompile(`^(?:patient(\d{1,2})\.)?([a-z][a-z0-9_]*):(?: +(.*))?$`)

// sheets returns the request, and then the report on each patient.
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
			if fieldLine.MatchString(line) && a.Value != "" && a.Name != "title" {
				b.WriteString(line + "\n")
			}
		}
	}
	if b.Len() == 0 {
		return remarks
	}
	return strings.TrimSuffix(b.String()+"\n"+remarks, "\n\n")
}

// takeFields undoes withFields, and returns the remarks. A field without a line stays, and
// one without a value goes.
func takeFields(e *cot.Event, text string) string {
	need(&e.Detail, medevac)
	all := sheets(e)
	for text != "" {
		line, rest, _ := strings.Cut(text, "\n")
		m := fieldLine.FindStringSubmatch(strings.TrimSpace(line))
		if m == nil {
			break
		}
		n, _ := strconv.Atoi(m[1]) // none is the request
		if n >= len(all) {
			break
		}
		switch sheet, name, value := all[n], m[2], m[3]; {
		case value == "":
			sheet.Attrs = slices.DeleteFunc(sheet.Attrs, func(a cot.Attr) bool { return a.Name == name })
		case value != oneLine(sheet.Attr(name)):
			sheet.Set(name, value)
		}
		text = rest
	}
	return strings.TrimPrefix(text, "\n")
}
