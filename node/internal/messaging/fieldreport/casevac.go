package fieldreport

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"outrider/atak/cot"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/position"
)

const casevacElement = "_medevac_"

// casevacAttrs names the attributes of ATAK's CASEVAC for the fields of a MEDEVAC. A single choice
// is one attribute with the option's index. Other fields have one attribute for each option.
var casevacAttrs = map[string][]string{
	"Frequency":   {"freq"},
	"Patients":    {"urgent", "urgent_surgical", "priority", "routine", "convenience"},
	"Equipment":   {"equipment_none", "hoist", "extraction_equipment", "ventilator"},
	"Type":        {"litter", "ambulatory"},
	"Security":    {"security"},
	"Marking":     {"hlz_marking"},
	"Nationality": {"us_military", "us_civilian", "nonus_military", "nonus_civilian", "epw", "child"},
	"Terrain":     {"terrain_other_detail"},
}

// Event returns the marker that TAK clients get for a report, or nil if the message has no symbol.
// The caller sets its uid and start.
func Event(m chat.Message) *cot.Event {
	r := Of(m)
	if r == nil || r.Symbol == nil {
		return nil
	}
	remarks := cot.E("remarks")
	remarks.Text = m.Text
	e := &cot.Event{Type: r.Symbol.Type, Stale: r.Symbol.Until.Time, Point: cot.NoPoint, Detail: []cot.Element{cot.E("contact", "callsign", r.Symbol.Label), remarks}}
	e.Point.Lat, e.Point.Lon = r.Symbol.Lat, r.Symbol.Lon
	if r.Form == medevac.Name {
		e.Detail = append(e.Detail, toCasevac(r))
	}
	return e
}

// toCasevac converts a MEDEVAC. Answers that have no attribute go into the form's remarks.
func toCasevac(r *wire.Report) cot.Element {
	el := cot.E(casevacElement, "title", r.Symbol.Label, "casevac", "false")
	var rest []string
	for _, line := range r.Lines {
		if !setAttrs(&el, line) {
			rest = append(rest, strings.TrimPrefix(line.Label+": "+line.Value, ": "))
		}
	}
	if valueOf(r, "Security") == "" { // ATAK's form has no such choice, and begins with "no enemy"
		rest = slices.Insert(rest, 0, "Security: NOT GIVEN")
	}
	if valueOf(r, "Terrain") != "" {
		el.Set("terrain_other", "true")
	}
	el.Set("medline_remarks", strings.Join(rest, "; "))
	return el
}

// setAttrs reports whether the attributes can express the line.
func setAttrs(el *cot.Element, line wire.ReportLine) bool {
	attrs := casevacAttrs[line.Label]
	if attrs == nil {
		return false
	}
	x := medevac.Fields[fieldIndex(medevac, line.Label)]
	if x.Kind == freeText {
		el.Set(attrs[0], line.Value)
		return true
	}
	picked, ok := parseOptions(x, line.Value)
	for i, n := range picked {
		switch {
		case n == 0:
		case x.Kind == oneChoice:
			el.Set(attrs[0], strconv.Itoa(i))
		case x.Kind == manyChoices:
			el.Set(attrs[i], "true")
		default:
			el.Set(attrs[i], strconv.Itoa(n))
		}
	}
	return ok
}

// maxCasevacAnswer is the most bytes of one answer that fromCasevac copies. The marker keeps the rest.
const maxCasevacAnswer = 2000

// fromCasevac converts a CASEVAC marker to the answers of a MEDEVAC, without the time.
func fromCasevac(e *cot.Event) answers {
	el := e.Find(casevacElement)
	a := answers{callsignLabel: e.Find("link").Attr("parent_callsign")}
	a[locationLabel], _ = position.MGRS(e.Point.Lat, e.Point.Lon) // empty if it is off the Earth
	if a[locationLabel] == "" || e.Point.Lat == 0 && e.Point.Lon == 0 {
		a[locationLabel] = "unknown"
	}
	for _, x := range medevac.Fields {
		if attrs := casevacAttrs[x.Label]; attrs != nil {
			a[x.Label] = readAttrs(el, x, attrs)
		}
	}
	if a["Frequency"] == "0.0" { // ATAK's value for none
		a["Frequency"] = ""
	}
	a["Equipment"] = joinDistinct(", ", a["Equipment"], el.Attr("equipment_detail"))
	a["Marking"] = joinDistinct(", ", a["Marking"], el.Attr("hlz_other"), el.Attr("marked_by"))
	a["Terrain"] = joinDistinct(", ", terrainOf(el), a["Terrain"])
	a["Wounds"] = woundsOf(el)
	a[remarksLabel] = remarksOf(e)
	for label, value := range a {
		if len(value) > maxCasevacAnswer {
			a[label] = strings.ToValidUTF8(value[:maxCasevacAnswer], "") + "…"
		}
	}
	return a
}

// readAttrs is the inverse of setAttrs. A value that ATAK would not write is kept as it is.
func readAttrs(el *cot.Element, x field, attrs []string) string {
	if len(attrs) == 1 {
		value := el.Attr(attrs[0])
		if i, err := strconv.Atoi(value); err == nil && i >= 0 && i < len(x.Options) {
			return x.Options[i].Name
		}
		return value
	}
	var parts []string
	for i, attr := range attrs {
		switch value := strings.ToLower(el.Attr(attr)); value {
		case "", "0", "false":
		case "true":
			parts = append(parts, x.Options[i].Name)
		default:
			parts = append(parts, value+" "+x.Options[i].Name)
		}
	}
	return strings.Join(parts, ", ")
}

func terrainOf(el *cot.Element) string {
	var parts []string
	for _, name := range []string{"slope", "rough", "loose"} {
		if strings.EqualFold(el.Attr("terrain_"+name), "true") {
			parts = append(parts, name+" "+el.Attr("terrain_"+name+"_dir"))
		}
	}
	if obstacles := el.Attr("obstacles"); obstacles != "None" {
		parts = append(parts, obstacles)
	}
	return joinDistinct(", ", parts...)
}

// woundsOf lists each patient's ZMIST: zap number, mechanism, injury, signs and treatment.
func woundsOf(el *cot.Element) string {
	var patients []string
	for _, p := range cmp.Or(el.Child("zMistsMap"), new(cot.Element)).Children {
		patients = append(patients, joinDistinct(", ", p.Attr("z"), p.Attr("m"), p.Attr("i"), p.Attr("s"), p.Attr("t")))
	}
	return strings.Join(patients, "; ")
}

func remarksOf(e *cot.Event) string {
	el := e.Find(casevacElement)
	parts := []string{cmp.Or(e.Find("remarks"), new(cot.Element)).Text, el.Attr("medline_remarks"), el.Attr("hlz_remarks")}
	for _, attr := range []string{"enemy", "friendlies", "winds_are_from"} {
		if value := el.Attr(attr); value != "" {
			parts = append(parts, strings.ReplaceAll(attr, "_", " ")+" "+value)
		}
	}
	return joinDistinct("; ", parts...)
}

// joinDistinct joins the parts that are neither blank nor repeated.
func joinDistinct(separator string, parts ...string) string {
	var kept []string
	for _, part := range parts {
		part = oneLine(part)
		if part != "" && !slices.Contains(kept, part) {
			kept = append(kept, part)
		}
	}
	return strings.Join(kept, separator)
}
