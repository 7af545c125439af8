package users

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/talk"
	"outrider/offline/typed"
)

// contacts lists people, and records which of their keys the user trusts.
type contacts struct {
	base
	recs    *history.Records
	people  *epochs.People
	arch    *epochs.Archive
	marks   *talk.Marks
	screens *delivery.Screens
	repairs *delivery.Repairs
	views   *views
	sender  *sender
}

// listed returns the people whom a user may list. A member sees everybody. A guest or a
// revoked user sees those they may write to, and those they already have a chat with.
func (vw *views) listed() []chat.User {
	all := epochs.Directory(vw.Cfg, vw.User)
	self, _ := vw.Cfg.Roster.User(vw.User)
	revoked := vw.Cfg.Roster.Revoked(vw.User)
	if !self.Guest && !revoked {
		return all
	}
	met := map[identity.Conversation]bool{identity.With(vw.User): true}
	for _, c := range vw.hist.Convs {
		met[c.To()] = true
	}
	return slices.DeleteFunc(slices.Clone(all), func(u chat.User) bool {
		return !met[identity.With(u.ID)] && (revoked || self.Ended || chat.Apart(vw.Cfg.Policies, vw.Cfg.Roster, vw.User, u.ID) != "")
	})
}

// Trust notes that the user has looked at a person's key: with verified, that
// the fingerprint was compared by another way; without, only that it is this
// one now. The fingerprint is the one that was compared: if the key has
// changed meanwhile the error is ErrOtherKey.
func (ct *contacts) Trust(ctx context.Context, id identity.UserID, fingerprint string, verified bool) (chat.Person, error) {
	return ct.trust(ctx, id, fingerprint, verified, verified)
}

// trust records what the user says of a key. With archive, a mark tells the archive.
func (ct *contacts) trust(ctx context.Context, id identity.UserID, fingerprint string, verified, archive bool) (_ chat.Person, err error) {
	if err := ct.lock(); err != nil {
		return chat.Person{}, err
	}
	defer ct.mu.Finish(&err)
	u, ok := ct.Cfg.Roster.User(id)
	switch {
	case !ok:
		return chat.Person{}, chat.ErrNotFound
	case id == ct.User:
		return chat.Person{}, fmt.Errorf("chat: you do not need to verify your own key: %w", chat.ErrInvalid)
	case fingerprint != chat.Fingerprint(u.ID, u.Key):
		return chat.Person{}, chat.ErrOtherKey
	}
	hosted, err := ct.Cfg.Accounts.Users()
	if err != nil {
		return chat.Person{}, fmt.Errorf("chat: list hosted users: %w", err)
	}
	t := ct.hist.Begin()
	ct.people.TrustOp(t, id, epochs.Trust{Key: u.Key, Verified: verified})
	if verified {
		ct.acceptDevices(t, id, ct.deviceIDs(id))
		ct.repairs.KeyVerified(id)
	}
	if err := ct.hist.CommitRows(context.WithoutCancel(ctx), t); err != nil {
		return chat.Person{}, err
	}
	if archive && len(ct.arch.State.Readers) > 0 && !ct.arch.Archives() {
		if err := ct.marks.Set(context.WithoutCancel(ctx), content.Mark{Kind: content.MarkCompared, In: identity.With(id), Value: 1, Key: u.Key}); err != nil {
			return chat.Person{}, err
		}
	}
	ct.screens.Tell(chat.Update{Kind: chat.UpdateContact})
	return ct.views.describe(u.ID, hosted), nil
}

// Self is the session's user.
func (ct *contacts) Self() chat.Person {
	p := ct.people.Person(ct.User)
	if ms := ct.people.RevokedMS.Load(); ms != 0 {
		p.Revoked = time.UnixMilli(ms)
	}
	p.Here = true
	p.HasKeys = true
	p.Devices = len(ct.Cfg.Roster.Devices(ct.User))
	return p
}

// People lists those in the roster whom the user may know of.
func (ct *contacts) People(context.Context) ([]chat.Person, error) {
	if err := ct.lock(); err != nil {
		return nil, err
	}
	defer ct.mu.Unlock()
	hosted, err := ct.Cfg.Accounts.Users()
	if err != nil {
		return nil, fmt.Errorf("chat: list hosted users: %w", err)
	}
	var out []chat.Person
	for _, u := range ct.views.listed() {
		out = append(out, ct.views.describe(u.ID, hosted))
	}
	slices.SortFunc(out, func(a, b chat.Person) int { return cmp.Or(cmp.Compare(a.Name, b.Name), a.ID.Compare(b.ID)) })
	return out, nil
}

// describe is all that is known of a person.
func (vw *views) describe(id identity.UserID, hosted []identity.UserID) chat.Person {
	p := vw.people.Person(id)
	p.Here, p.Devices = slices.Contains(hosted, id), len(vw.Cfg.Roster.Devices(id))
	p.HasKeys, p.Archive = p.Self || vw.epochs.Reachable(identity.With(id)), vw.arch.Reader(id) != nil
	p.LastSeen = vw.presence.LastSeen(id)
	return vw.people.WithKey(p)
}

// Resolve finds the person that an id or a unique name stands for. An id need
// not be known: the message then waits for keys.
func (ct *contacts) Resolve(_ context.Context, nameOrID string) (identity.UserID, error) {
	if id, err := identity.ParseUserID(nameOrID); err == nil {
		return id, nil
	}
	name := func(u chat.User) string { return u.Name }
	found := typed.Named(epochs.Directory(ct.Cfg, ct.User), name, nameOrID)
	if len(found) == 0 {
		found = typed.Named(ct.Cfg.Roster.Invited(), name, nameOrID)
	}
	switch len(found) {
	case 0:
		return identity.UserID{}, &chat.Plain{Text: "nobody known here has that name", Is: chat.ErrNotFound}
	case 1:
		return found[0].ID, nil
	}
	return identity.UserID{}, &chat.Plain{Text: fmt.Sprintf("%d people have that name: use the id, %s", len(found), which(found)), Is: chat.ErrAmbiguous}
}

// which names people with their ids, at most three.
func which(found []chat.User) string {
	var out []string
	for _, u := range found[:min(3, len(found))] {
		out = append(out, fmt.Sprintf("%s for %s", u.ID, u.Name))
	}
	return strings.Join(out, ", ")
}
