package inquiry

import (
	"slices"
	"time"

	"outrider/offline/compliance"
	"outrider/offline/typed"
)

// A Hold keeps the records of a person or a conversation from retention.
type Hold struct {
	Of    string    `json:"of"`
	Why   string    `json:"why,omitempty"`
	By    string    `json:"by,omitempty"`
	Since time.Time `json:"since"`
}

// Holds lists those in force. Every hold in the logbook counts, but only a release that the
// reader's key signed when it was made: who can write the folder cannot end a hold.
func Holds(o compliance.Options, reader compliance.Signer) ([]Hold, error) {
	acts := o.Book(compliance.Acts)
	signed, err := acts.SignedBy(reader)
	if err != nil {
		return nil, err
	}
	holds := []Hold{}
	err = acts.Each(func(line []byte, r *compliance.Record) error {
		switch e := r.Event(); {
		case e.Kind == compliance.ActHold:
			holds = append(holds, Hold{Of: e.Subject, Why: e.Facts["why"], By: r.Sender, Since: Time(r)})
		case e.Kind == compliance.ActRelease && signed(line):
			holds = slices.DeleteFunc(holds, func(h Hold) bool { return h.EndsBy(e.Subject, e.Facts["why"]) })
		}
		return nil
	})
	return holds, err
}

// EndsBy tells whether a release means this hold. One person can be held for two matters.
func (h Hold) EndsBy(of, why string) bool {
	return typed.SameName(h.Of, of) && typed.SameName(h.Why, why)
}

// Concerns returns what tells whether a record is of one of some people or conversations.
func (c *Cast) Concerns(names ...string) func(*compliance.Record) bool {
	if len(names) == 0 {
		return func(*compliance.Record) bool { return false }
	}
	people, places := c.Filter(Query{People: names}), c.Filter(Query{Conversations: names})
	return func(r *compliance.Record) bool { return people.Wants(r) || places.Wants(r) }
}

// Retention plans the removal of what is older than a moment and not held. A room's changes
// stay as long as any of its records does: they tell who could see it.
func (c *Cast) Retention(messages Records, before time.Time, held []string) (compliance.Pruning, error) {
	p := compliance.Pruning{Before: before, Names: held, Held: c.Concerns(held...)}
	alive := map[string]bool{}
	for id, states := range c.rooms { // one that goes on needs its members for what is yet to be said
		alive[id] = len(states[len(states)-1].members) > 0
	}
	p.Needed = func(r *compliance.Record) bool { return r.ChangesRoom() && alive[r.VGroupID] }
	return p, messages(func(_ []byte, r *compliance.Record) error {
		if stays, room := alive[r.VGroupID]; room && !stays && (!Time(r).Before(before) || p.Held(r)) {
			alive[r.VGroupID] = true
		}
		return nil
	})
}
