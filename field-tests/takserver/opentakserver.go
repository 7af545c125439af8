package takserver

import (
	"slices"

	"outrider/atak/cot"
)

// An openTAKServer routes like OpenTAKServer 1.7 (EudHandler.py, cot_parser.py), for a user with a
// certificate who is in no group:
//
//   - A ping is sent back as it came.
//   - A connection has the uid and callsign of its first event with a <contact>, even a marker's,
//     and gets nothing before that.
//   - A callsign belongs to the first uid that has had it, also after a restart. The events of a
//     connection that claims it with another uid are dropped.
//   - Connections with one uid share a queue, so only one of them gets each event. When one closes,
//     the queue is unbound, and the others get nothing more.
//   - Events keep <marti> and flow tags. Nothing is replayed or repeated, and nobody learns of a disconnection.
type openTAKServer struct{ *Server }

func (openTAKServer) enter(*client) {}

func (s openTAKServer) leave(c *client) {
	for _, other := range s.clients {
		if c.named() && other.self.UID == c.self.UID {
			other.deaf = true
		}
	}
}

func (s openTAKServer) handle(from *client, e cot.Event) {
	if !from.named() && e.Find("contact") != nil {
		from.self = e
	}
	if from.named() && !s.mayUse(from.self.Callsign(), from.self.UID) {
		return
	}
	callsigns, uids, _ := e.Dests()
	served := map[string]bool{from.self.UID: true} // by uid
	s.send(e, func(c *client) bool {
		addressed := slices.Contains(callsigns, c.self.Callsign()) || slices.Contains(uids, c.self.UID)
		wanted := addressed || e.Find("marti").Child("dest") == nil
		if !wanted || c.self.Callsign() == "" || c.deaf || served[c.self.UID] {
			return false
		}
		served[c.self.UID] = true
		return true
	})
}

func (s openTAKServer) mayUse(callsign, uid string) bool {
	if s.devices == nil {
		s.devices = map[string]string{}
	}
	if s.devices[callsign] == "" {
		s.devices[callsign] = uid
	}
	return s.devices[callsign] == uid
}
