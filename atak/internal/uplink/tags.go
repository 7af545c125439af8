package uplink

import (
	"slices"
	"strings"
	"time"

	"outrider/atak/cot"
)

// A flow tag is the attribute of <_flow-tags_> that a CoT server adds to an event that it forwards.
// The server discards an event that has its tag already, so an object must not keep the tags of an
// earlier transmission.
const (
	flowTags  = "_flow-tags_"
	tagPrefix = "Outrider-" // of all nodes' flow tags

	// exportMark is an element that repeats the event's time. It identifies an export at a server that
	// removes flow tags. A client that edits the object may keep the element, but changes the time.
	exportMark = "__exported"
)

// Tag returns an event whose only flow tag is the one by which every node recognises an export.
func Tag(e cot.Event) cot.Event {
	e = untagged(e)
	e.Detail = append(e.Detail, cot.E(flowTags, tagPrefix+"gateway", markTime(&e)))
	return e
}

// IsTagged reports whether a node has sent an event. No node imports such an event.
func IsTagged(e *cot.Event) bool {
	if tags := e.Find(flowTags); tags != nil && slices.ContainsFunc(tags.Attrs, isNodeTag) {
		return true
	}
	mark := e.Find(exportMark)
	isEmergency := strings.HasPrefix(e.Type, "b-a-") && e.Type != "b-a-o-can" // servers repeat these with new times
	return mark != nil && (isEmergency || mark.Attr("time") == markTime(e))
}

func isNodeTag(a cot.Attr) bool { return strings.HasPrefix(a.Name, tagPrefix) }

func markTime(e *cot.Event) string { return e.Time.UTC().Format(time.RFC3339) }

// markExported prepares an event, whose times are final, for one transmission to a server.
func markExported(e cot.Event) cot.Event {
	e = Tag(e)
	e.Detail = append(e.Detail, cot.E(exportMark, "time", markTime(&e)))
	return e
}

// withoutTransmission removes what an event has gained on its way, except that an export stays tagged.
func withoutTransmission(e cot.Event) cot.Event {
	if IsTagged(&e) {
		return Tag(e)
	}
	return untagged(e)
}

func untagged(e cot.Event) cot.Event {
	e.Detail = slices.DeleteFunc(slices.Clone(e.Detail), func(d cot.Element) bool { return d.Name == flowTags || d.Name == exportMark })
	return e
}
