package takserver

import (
	"slices"
	"time"

	"outrider/atak/cot"
)

const (
	flowTags = "_flow-tags_"
	ownTag   = "TAK-Server-1"

	repeatPeriod = 3 * time.Second
	repeatStale  = 15 * time.Second
)

// repeatedTypes are the values of <emergency type> that CoreConfig.example.xml and RepeaterService name.
var repeatedTypes = []string{"911 Alert", "Ring The Bell", "Geo-fence Breached", "Troops In Contact", "In Contact", "Alert"}

// A takServer routes like TAK Server 5.7 (SubmissionService, FlowTagFilter, RepeaterService):
//
//   - A connection has the first callsign that it announces with an endpoint, and no other.
//   - A callsign leads to the last connection that announced it, and to none once that one closes.
//   - Recipients get no <marti> element, and an event for an absent callsign is only archived.
//   - Each event gets the server's flow tag, and one that has it already is discarded.
//   - A new connection gets everybody's last position.
//   - The first version of an emergency is repeated to everybody until it is cancelled.
type takServer struct {
	*Server
	routes      map[string]*client
	emergencies map[string]*time.Timer // by uid
}

func (s *takServer) enter(c *client) {
	for _, other := range s.clients {
		if other.named() {
			c.put(other.self)
		}
	}
}

func (s *takServer) leave(c *client) { s.reportLeaving(c) }

func (s *takServer) handle(from *client, e cot.Event) {
	if e.Find(flowTags).Attr(ownTag) != "" {
		return
	}
	e = withOwnTag(e)
	switch {
	case e.UID == from.self.UID && e.Callsign() == from.self.Callsign():
		from.self = e
	case !from.named() && hasEndpoint(&e):
		from.self = e
		s.routes[e.Callsign()] = from
	}
	s.log = append(s.log, record{e, time.Now()})
	s.followEmergency(e)
	s.route(from, e)
}

func (s *takServer) route(from *client, e cot.Event) {
	callsigns, uids, _ := e.Dests()
	e = without(e, "marti")
	if len(callsigns)+len(uids) == 0 {
		s.broadcast(from, e)
		return
	}
	s.send(e, func(c *client) bool {
		callsign := c.self.Callsign()
		return slices.Contains(uids, c.self.UID) || slices.Contains(callsigns, callsign) && s.routes[callsign] == c
	})
}

func (s *takServer) followEmergency(e cot.Event) {
	emergency, timer := e.Find("emergency"), s.emergencies[e.UID]
	cancels := e.Type == "b-a-o-can" || emergency.Attr("cancel") == "true"
	switch {
	case slices.Contains(repeatedTypes, emergency.Attr("type")):
		if timer == nil {
			s.repeatLater(e)
		}
	case cancels && timer != nil:
		timer.Stop()
		delete(s.emergencies, e.UID)
	}
}

func (s *takServer) repeatLater(e cot.Event) {
	var timer *time.Timer
	timer = time.AfterFunc(repeatPeriod, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.router != s || s.emergencies[e.UID] != timer {
			return // the server has restarted, or the emergency is cancelled
		}
		e.Time = time.Now().UTC().Truncate(time.Millisecond)
		e.Stale = e.Time.Add(repeatStale)
		s.route(nil, e)
		s.repeatLater(e)
	})
	s.emergencies[e.UID] = timer
}

func withOwnTag(e cot.Event) cot.Event {
	tags := cot.E(flowTags)
	if old := e.Find(flowTags); old != nil {
		tags.Attrs = slices.Clone(old.Attrs)
	}
	tags.Set(ownTag, time.Now().UTC().Format(time.RFC3339))
	e = without(e, flowTags)
	e.Detail = append(e.Detail, tags)
	return e
}
