package say

import (
	"time"

	"outrider/node/lang"
)

// An Age is what a reader must know about how old a message is. The fields are those of the
// API's message object.
type Age struct {
	Sent, Dated                time.Time
	Delayed, MayBeOld, Overdue bool
}

// Note returns an English warning such as "written 7 min ago", or "" if none is needed.
func (a Age) Note(now time.Time) string {
	ago := func(t time.Time) string { return spanIn(lang.Of(lang.English), now.Sub(t)) + " ago" }
	switch {
	case a.Overdue:
		return "overdue: dated " + ago(a.Dated)
	case !a.Dated.IsZero():
		return "may be old: dated " + ago(a.Dated)
	case a.MayBeOld:
		return "may be old: written at least " + ago(a.Sent)
	case a.Delayed:
		return "written " + ago(a.Sent)
	}
	return ""
}
