package fieldreport

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"outrider/atak/object"
	"outrider/mesh/lazyregexp"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/base/reportstep"
	"outrider/node/position"
)

const (
	titleSuffix  = " REPORT"
	markerLabel  = "Marker"   // in a MEDEVAC: the id of the map object that it announces
	observerNote = "observer" // in brackets after a SALUTE's grid: it is the sender's position, not the enemy's
	maxLines     = 40
	spotMarker   = "b-m-p-s-m"
)

// How long maps show a report after it was sent or corrected.
const (
	MaxSymbolLife = 24 * time.Hour // of a MEDEVAC
	symbolLife    = 6 * time.Hour
)

var (
	formName   = lazyregexp.New(`^[\pL\pN][\pL\pN -]{0,23}$`)
	answerLine = lazyregexp.New(`^(?:([1-9]\d?)\. *)?(\pL[^:]{0,39}): *(.+)$`)
)

// parse returns the structure of a text, or nil if it is no report. Lines that an edit has added
// in another format are kept without a label.
func parse(text string) *wire.Report {
	title, body, _ := strings.Cut(text, "\n")
	name, titled := strings.CutSuffix(strings.TrimSpace(title), titleSuffix)
	if !titled || !formName().MatchString(name) || strings.Count(body, "\n") >= maxLines {
		return nil
	}
	r := &wire.Report{Form: name}
	for line := range strings.Lines(body) {
		line = strings.TrimSpace(line)
		switch m := answerLine().FindStringSubmatch(line); {
		case line == "":
		case m == nil:
			r.Lines = append(r.Lines, wire.ReportLine{Value: line})
		case name == medevac.Name && m[1] == "" && m[2] == markerLabel && r.Marker == "":
			r.Marker = m[3]
		default:
			number, _ := strconv.Atoi(m[1]) // 0 without a number
			r.Lines = append(r.Lines, wire.ReportLine{Number: number, Label: m[2], Value: m[3]})
		}
	}
	if valueOf(r, locationLabel) == "" || valueOf(r, timeLabel) == "" {
		return nil
	}
	return r
}

func valueOf(r *wire.Report, label string) string {
	for _, line := range r.Lines {
		if line.Label == label {
			return line.Value
		}
	}
	return ""
}

// placeOf returns a report's position, and the note in brackets after it.
func placeOf(r *wire.Report) (at position.Place, note string, ok bool) {
	grid, note, _ := strings.Cut(valueOf(r, locationLabel), " (")
	at, err := position.Parse(grid, false)
	return at, strings.TrimSuffix(note, ")"), err == nil
}

// Of returns the report in a message, or nil if it has none.
func Of(m chat.Message) *wire.Report {
	r := parse(m.Text)
	if r == nil {
		return nil
	}
	r.Summary = summaryOf(r)
	if r.Marker == "" && m.BurnAfter == 0 && !m.Again && !m.Unmapped {
		r.Symbol = symbolOf(r, m)
	}
	return r
}

func symbolOf(r *wire.Report, m chat.Message) *wire.ReportSymbol {
	at, note, ok := placeOf(r)
	if !ok {
		return nil
	}
	s := &wire.ReportSymbol{Type: spotMarker, Label: r.Form + " " + m.From.Name, Lat: at.Lat, Lon: at.Lon}
	life := symbolLife
	switch {
	case r.Form == medevac.Name:
		s.Type = object.NineLine
		life = MaxSymbolLife
	case r.Form == salute.Name && !strings.HasPrefix(note, observerNote):
		s.Type = "a-h-G"
		s.Label = whatWasSeen(r)
	case r.Form == sitrep.Name:
		s.Type = "a-f-G"
	}
	s.Until = wire.At(cmp.Or(m.Edited, m.Sent).Add(life))
	if m.Expires.Before(s.Until.Time) {
		s.Until = wire.At(m.Expires)
	}
	return s
}

// whatWasSeen labels the hostile symbol of a SALUTE. The reporter's name would pass for the enemy's.
func whatWasSeen(r *wire.Report) string {
	const maxRunes = 40
	detail := cmp.Or(valueOf(r, "Equipment"), valueOf(r, "Unit"), valueOf(r, "Activity"))
	size, separator := valueOf(r, "Size"), ", "
	if _, err := strconv.Atoi(size); err == nil {
		separator = " × "
	}
	parts := slices.DeleteFunc([]string{size, detail}, func(s string) bool { return s == "" })
	label := []rune(cmp.Or(strings.Join(parts, separator), r.Form))
	return string(label[:min(len(label), maxRunes)])
}

// StepTextOf returns what a message says if it is a step, and otherwise nil.
func StepTextOf(m chat.Message) *wire.StepText {
	s, ok := reportstep.Parse(m.Text)
	if !ok {
		return nil
	}
	return &wire.StepText{Step: s.Kind, Form: s.Form, From: s.From}
}
