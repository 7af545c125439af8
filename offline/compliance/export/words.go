// Package export converts archive records for other programs. Each format is a [Writer]:
// [Lines] (unchanged), [Table] (CSV), [Mails] and [Pages] (HTML). User text is never
// interpreted as markup.
package export

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"outrider/offline/compliance"
	"outrider/offline/compliance/inquiry"
)

var kinds = map[compliance.MsgType]string{
	compliance.TypeText: "text", compliance.TypeFile: "file", compliance.TypeLocation: "position", compliance.TypeEdit: "live position",
	compliance.TypeRecall: "recall", compliance.TypeCall: "call", compliance.TypeAttributes: "star", compliance.TypePrivate: "pin",
	compliance.TypeVerify: "key compared", compliance.TypeCreateRoom: "room made", compliance.TypeMembers: "members", compliance.TypeLeaveRoom: "left",
	compliance.TypeRoomSettings: "room changed", compliance.TypeDeleteRoom: "room deleted",
}

// Kind returns a readable name for a record's type.
func Kind(r *compliance.Record) string {
	c := cmp.Or(r.Control, new(compliance.Control))
	switch {
	case r.MsgType == compliance.TypeEvent:
		return r.Event().Kind
	case r.Edit != nil && r.Edit.Type != "location":
		return strings.Replace(r.Edit.Type, "text", "edit", 1)
	case c.IsRecall != nil && !*c.IsRecall:
		return "delete"
	case c.Pinned != nil && !*c.Pinned:
		return "unpin"
	case len(c.Attributes) > 0 && !c.Attributes[0].IsStarred:
		return "unstar"
	}
	return cmp.Or(kinds[r.MsgType], strconv.Itoa(int(r.MsgType)))
}

var callWords = map[int]string{compliance.CallStarting: "begins", compliance.CallCompleted: "ends", compliance.CallMissed: "missed", compliance.CallCancelled: "cancelled"}

// Text returns a record's content as one string: its author's text, and details such as room
// members or a call's duration.
func Text(r *compliance.Record) string {
	var parts []string
	list := func(what string, names []string) {
		if len(names) > 0 {
			parts = append(parts, what+" "+strings.Join(names, ", "))
		}
	}
	if said := r.Said(); said != "" {
		parts = append(parts, said)
	}
	if c := r.Control; c != nil {
		if c.Description != nil && *c.Description != "" {
			parts = append(parts, *c.Description)
		}
		list("members", c.Members)
		list("moderators", c.Masters)
		list("added", c.AddedUsers)
		list("removed", c.DeletedUsers)
	}
	if c := r.Call; c != nil {
		parts = append(parts, callWords[c.Status])
		if c.Duration != nil && *c.Duration > 0 {
			parts = append(parts, fmt.Sprintf("%d s", *c.Duration))
		}
	}
	if r.KeyVerify != nil && r.KeyVerify.VerifiedKey != "" {
		parts = append(parts, "key of "+r.Receiver+": "+r.KeyVerify.VerifiedKey)
	}
	return strings.Join(parts, "; ")
}

// Body returns the coordinates of a position record, and the Text of any other.
func Body(r *compliance.Record) string {
	if lat, lon := position(r); lat != "" {
		return lat + ", " + lon
	}
	return Text(r)
}

func position(r *compliance.Record) (lat, lon string) {
	text := func(d compliance.Degrees) string { return strconv.FormatFloat(float64(d), 'f', -1, 64) }
	switch {
	case r.Location != nil:
		return text(r.Location.Latitude), text(r.Location.Longitude)
	case r.Edit != nil && r.Edit.Latitude != nil && r.Edit.Longitude != nil:
		return text(*r.Edit.Latitude), text(*r.Edit.Longitude)
	}
	return "", ""
}

// names returns the names of the users who could see a record, separated by commas.
func names(list []inquiry.Witness) string {
	var out []string
	for _, w := range list {
		out = append(out, w.Name)
	}
	return strings.Join(out, ", ")
}

// A Writer exports records, which must be added in archive order. The export is complete only
// after Close.
type Writer interface {
	Add(line []byte, r *compliance.Record) error
	Close() error
}
