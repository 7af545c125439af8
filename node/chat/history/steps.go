package history

import (
	"outrider/node/chat/internal/chat"
	"outrider/node/internal/base/reportstep"
)

// Step returns the step of a report or an SOS that r carries, if any. A text that burns carries none,
// because a list would reveal it without starting its timer.
func (r *Record) Step() (reportstep.Step, bool) {
	if r.Type != chat.TypeText || r.Arch != nil || r.Burn > 0 {
		return reportstep.Step{}, false
	}
	s, ok := reportstep.Parse(r.Words())
	return s, ok && (s.Emergency != "" || r.Talk.Reply != nil)
}
