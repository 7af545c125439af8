package takserver

import (
	"slices"
	"time"

	"outrider/atak/cot"
)

// A goatak routes like goatak's server. A callsign leads to all its connections, events keep
// <marti>, and no positions are replayed. A client that announces itself gets all earlier chats for its callsign.
type goatak struct{ *Server }

func (goatak) enter(*client) {}

func (s goatak) leave(c *client) { s.reportLeaving(c) }

func (s goatak) handle(from *client, e cot.Event) {
	if !from.named() && hasEndpoint(&e) {
		from.self = e
		for _, old := range s.log {
			if to, _, _ := old.Dests(); old.Type == "b-t-f" && slices.Contains(to, e.Callsign()) {
				from.put(old.Event)
			}
		}
	}
	s.log = append(s.log, record{e, time.Now()})
	to, _, _ := e.Dests()
	if len(to) == 0 {
		s.broadcast(from, e)
		return
	}
	s.send(e, func(c *client) bool { return slices.Contains(to, c.self.Callsign()) })
}
