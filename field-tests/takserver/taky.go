package takserver

import (
	"slices"
	"strings"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
)

// keptTypes are the beginnings of the types that taky stores until they are stale.
var keptTypes = []string{"a-", "b-m-p", "b-r-f-h-c", "u-d-c", "u-d-r", "u-d-f"}

// A taky routes like taky (router.py, client.py, persistence.py):
//
//   - A connection has the uid and callsign of its latest position with <takv>, <contact> and <__group>.
//   - A chat goes to the uid in <__chat id>, whatever <marti> says. Without <chatgrp> it is discarded.
//   - Other events go to all connections with a callsign in <marti>, which they keep.
//   - A new connection gets the broadcast positions, markers and shapes that are not stale, even deleted ones.
//   - Emergencies are neither stored nor repeated, and nobody learns of a disconnection.
type taky struct {
	*Server
	kept []cot.Event
}

func (s *taky) enter(c *client) {
	for _, e := range s.kept {
		if time.Now().Before(e.Stale) {
			c.put(e)
		}
	}
}

func (*taky) leave(*client) {}

func (s *taky) handle(from *client, e cot.Event) {
	if strings.HasPrefix(e.Type, "a") && hasAll(&e, "takv", "contact", "__group") {
		from.self = e
	}
	callsigns, _, _ := e.Dests()
	switch {
	case hasAll(&e, "__chat", "remarks", "link"):
		s.routeChat(from, e)
	case e.Find("marti").Child("dest") != nil:
		s.send(e, func(c *client) bool { return slices.Contains(callsigns, c.self.Callsign()) })
	default:
		s.keep(e)
		s.broadcast(from, e)
	}
}

func (s *taky) routeChat(from *client, e cot.Event) {
	chat := e.Find("__chat")
	switch room := chat.Attr("chatroom"); {
	case chat.Child("chatgrp") == nil, e.Find("remarks").Attr("time") == "":
	case room == stream.Everyone:
		s.broadcast(from, e)
	case chat.Attr("parent") == "TeamGroups":
		s.send(e, func(c *client) bool { return c != from && c.self.Find("__group").Attr("name") == room })
	default:
		s.send(e, func(c *client) bool { return c.named() && c.self.UID == chat.Attr("id") })
	}
}

func (s *taky) keep(e cot.Event) {
	if slices.ContainsFunc(keptTypes, func(kind string) bool { return strings.HasPrefix(e.Type, kind) }) {
		s.kept = slices.DeleteFunc(s.kept, func(old cot.Event) bool { return old.UID == e.UID })
		s.kept = append(s.kept, e)
	}
}

func hasAll(e *cot.Event, elements ...string) bool {
	return !slices.ContainsFunc(elements, func(name string) bool { return e.Find(name) == nil })
}
