package users

import (
	"context"
	"maps"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

const (
	// recAnnounced + user ID is the record of that user's announcedUntil.
	recAnnounced = "announced/"
	// announceFor is how long a credential counts as new, from when the user first asks. No
	// request shortens it, because a thief of the password could make that request too.
	announceFor = 14 * 24 * time.Hour
	// maxAnnounced is the size above which a record drops the credentials that have ended.
	maxAnnounced = 64
)

// announcedUntil maps a credential's id to the end of its announcement, in s of Clock.Elapsed.
type announcedUntil map[string]int64

// A NewCredential is a device, token or certificate that a user should be told of.
type NewCredential struct {
	ID    string
	Owner chat.Person
}

// NewCredentials returns the new ones among the user's own credentials, whose ids the caller
// lists, and the devices that contacts have added since the user verified them.
func NewCredentials(ctx context.Context, s *Session, own []string) (_ []NewCredential, err error) {
	ct := s.contacts
	if err := ct.lock(); err != nil {
		return nil, err
	}
	defer ct.mu.Finish(&err)
	t := ct.hist.Begin()
	out := ct.announce(t, ct.User, own)
	for _, user := range ct.people.Verified() {
		if ct.recs.Has(recAnnounced + user.String()) {
			out = append(out, ct.announce(t, user, ct.deviceIDs(user))...)
		} else { // verified on another device, or with an earlier release
			ct.acceptDevices(t, user, ct.deviceIDs(user))
		}
	}
	return out, ct.hist.CommitRows(context.WithoutCancel(ctx), t)
}

// AcceptOwnDevices keeps the given devices from being announced on a newly linked one.
func AcceptOwnDevices(ctx context.Context, s *Session, ids []string) (err error) {
	ct := s.contacts
	if err := ct.lock(); err != nil {
		return err
	}
	defer ct.mu.Finish(&err)
	t := ct.hist.Begin()
	ct.acceptDevices(t, ct.User, ids)
	return ct.hist.CommitRows(ctx, t)
}

func (ct *contacts) deviceIDs(user identity.UserID) (ids []string) {
	for _, d := range ct.Cfg.Roster.Devices(user) {
		ids = append(ids, d.ID.String())
	}
	return ids
}

// acceptDevices records in t that exactly these devices of a user need no announcement.
func (ct *contacts) acceptDevices(t *history.Tx, user identity.UserID, ids []string) {
	until := announcedUntil{}
	for _, id := range ids {
		until[id] = 0
	}
	ct.recs.Set(t, recAnnounced+user.String(), until)
}

// announce returns those of a user's credentials that are new, and records in t the ones that
// it sees for the first time.
func (ct *contacts) announce(t *history.Tx, user identity.UserID, ids []string) (out []NewCredential) {
	name, now := recAnnounced+user.String(), ct.Elapsed()
	until := announcedUntil{}
	ct.recs.Read(name, &until)
	known := len(until)
	for _, id := range ids {
		if _, ok := until[id]; !ok {
			until[id] = now + int64(announceFor/time.Second)
		}
		if now < until[id] {
			out = append(out, NewCredential{id, ct.people.Person(user)})
		}
	}
	if len(until) == known {
		return out
	}
	if len(until) > maxAnnounced {
		maps.DeleteFunc(until, func(id string, _ int64) bool { return !slices.Contains(ids, id) })
	}
	ct.recs.Set(t, name, until)
	return out
}
