package object

import (
	"slices"
	"strings"
	"time"

	"outrider/atak/cot"
)

// A feed that has imported an alert from a TAK server sends it again after RenewInterval, for as long
// as the server confirms it. A recipient who has no newer version after RenewDeadline shows it as unconfirmed.
const (
	RenewInterval = time.Hour
	RenewDeadline = 2 * RenewInterval // a renewal may take an hour through the mesh
)

const (
	// SourceElement names the server that an alert has come from, and says whether it is unconfirmed.
	SourceElement = "__server"
	// UnconfirmedLabel begins the label of an alert that is not known to be active any more.
	UnconfirmedLabel  = "UNCONFIRMED "
	unconfirmedRemark = "Nothing from the TAK server confirms this emergency any more. It may have ended. To close it, mark it as done."
)

// IsImported reports whether a feed has imported an alert from a TAK server.
func IsImported(e *cot.Event) bool { return e.Find(SourceElement) != nil }

// WithoutSource returns an event that does not count as imported. Only a server feed may claim that,
// because an imported alert does not expire, and others can close it.
func WithoutSource(e cot.Event) cot.Event {
	if IsImported(&e) {
		e.Detail = slices.DeleteFunc(slices.Clone(e.Detail), func(d cot.Element) bool { return d.Name == SourceElement })
	}
	return e
}

// IsUnconfirmed reports whether an imported alert has the mark that WithMark adds.
func IsUnconfirmed(e *cot.Event) bool { return e.Find(SourceElement).Attr("unconfirmed") != "" }

// WithMark adds or removes the mark of an unconfirmed alert. The mark is in the label and the remarks,
// which all clients and releases show.
func WithMark(e cot.Event, server string, unconfirmed bool) cot.Event {
	label, remarks := strings.TrimPrefix(e.Callsign(), UnconfirmedLabel), ""
	if old := e.Find("remarks"); old != nil {
		remarks = strings.TrimSpace(strings.TrimPrefix(old.Text, unconfirmedRemark))
	}
	source := cot.E(SourceElement, "id", server)
	if unconfirmed {
		label, remarks = UnconfirmedLabel+label, strings.TrimSpace(unconfirmedRemark+"\n"+remarks)
		source.Set("unconfirmed", "true")
	}
	others := slices.DeleteFunc(slices.Clone(e.Detail), func(d cot.Element) bool {
		return d.Name == "contact" || d.Name == "remarks" || d.Name == SourceElement
	})
	e.Detail = append(others, cot.E("contact", "callsign", label), cot.Element{Name: "remarks", Text: remarks}, source)
	return e
}
