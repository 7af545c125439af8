package inquiry

import (
	"slices"
	"time"

	"outrider/offline/compliance"
	"outrider/offline/typed"
)

// A Hold is a legal hold. It exempts the records of a user or conversation (Of) from deletion.
type Hold struct {
	Of    string    `json:"of"`
	Why   string    `json:"why,omitempty"`
	By    string    `json:"by,omitempty"`
	Since time.Time `json:"since"`
}

// Holds returns the legal holds in force. Every hold in the audit log counts. A release counts
// only if the archive user (the parameter reader) signed the release when it was written. So
// write access to the directory is not enough to end a hold.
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

// EndsBy reports whether a release with the given subject and reason ends h. The reason matters
// because one user can be under several holds.
func (h Hold) EndsBy(of, why string) bool {
	return typed.SameName(h.Of, of) && typed.SameName(h.Why, why)
}

// Concerns returns a function that reports whether a record involves one of the named users or
// conversations.
func (c *Cast) Concerns(names ...string) func(*compliance.Record) bool {
	if len(names) == 0 {
		return func(*compliance.Record) bool { return false }
	}
	people, places := c.Filter(Query{People: names}), c.Filter(Query{Conversations: names})
	return func(r *compliance.Record) bool { return people.Wants(r) || places.Wants(r) }
}

// Retention returns the Pruning that removes records older than cutoff, except those of the
// users and conversations named in held. A room's membership changes are kept as long as any
// other record of the room, because the changes show who could see that record.
func (c *Cast) Retention(messages Records, cutoff time.Time, held []string) (compliance.Pruning, error) {
	p := compliance.Pruning{Before: cutoff, Names: held, Held: c.Concerns(held...)}
	alive := map[string]bool{}
	for id, states := range c.rooms { // a room that still has members needs its membership changes for future messages
		alive[id] = len(states[len(states)-1].members) > 0
	}
	p.Needed = func(r *compliance.Record) bool { return r.ChangesRoom() && alive[r.VGroupID] }
	return p, messages(func(_ []byte, r *compliance.Record) error {
		if stays, room := alive[r.VGroupID]; room && !stays && (!Time(r).Before(cutoff) || p.Held(r)) {
			alive[r.VGroupID] = true
		}
		return nil
	})
}
