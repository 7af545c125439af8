package node

import (
	"context"
	"errors"
	"time"

	"outrider/media"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/identity/access"
	"outrider/node/internal/identity/apitoken"
	"outrider/node/internal/identity/credentials"
	"outrider/node/internal/identity/linking"
	"outrider/node/internal/messaging/obligations"
	"outrider/node/internal/messaging/pocket"
	"outrider/node/internal/messaging/reportstate"
)

func (n *member) newGuard() *access.Guard {
	return access.New(access.Deps{
		Home: n.home, Roster: n.roster, Policies: n.rules, Now: n.clock.Now, Log: n.log, Published: n.control.PublishSoon,
		GivenName: func(id identity.NodeID) string { return n.fleet.GivenName(id) },
		Close:     func(user identity.UserID) { n.chat.Lock(user); n.bridge.Drop(user) },
		SignOut: func(user identity.UserID) error {
			_, err := credentials.SignOut(n.credentialSources(), user)
			return err
		},
		EndAll: func(user identity.UserID, recovery bool) error {
			return credentials.EndAll(n.credentialSources(), user, recovery)
		},
	})
}

// credentialSources are the parts that issue credentials, apart from the API's logins.
func (n *member) credentialSources() credentials.Sources {
	return credentials.Sources{n.tokens, n.bridge, n.linking, n.accounts}
}

func (n *member) newExpiry() *credentials.Expiry {
	return credentials.OpenExpiry(credentials.ExpiryDeps{
		Path: n.home.Place("tokens", "ages"), Shelf: n.home.Shelf(), Policies: n.rules, Log: n.log, Now: n.clock.Now, Elapsed: n.agent.Elapsed,
	})
}

func (n *member) allCredentials() ([]credentials.Credential, error) {
	return credentials.OfNode(n.home, credentials.Sources{n.tokens, n.bridge})
}

func (n *member) announcements(ctx context.Context, user identity.UserID) []wire.Announcement {
	s, ok := n.chat.Session(user)
	if !ok {
		return nil
	}
	list, err := credentials.Announcements(ctx, n.expiry.Dated(n.credentialSources()), s, n.clock.Now())
	if err != nil && !errors.Is(err, chat.ErrLocked) {
		n.log.Warn("cannot list or record new credentials; check the disk", "err", err)
	}
	return list
}

// credentialIssued makes a user's clients reload the announcements.
func (n *member) credentialIssued(user identity.UserID) {
	n.hub.Update(user, chat.Update{Kind: chat.UpdateContact})
}

// deviceHere returns the device of an unlocked user: its id is encrypted with their keys.
func (n *member) deviceHere(user identity.UserID) (id identity.DeviceID) {
	if s, ok := n.chat.Session(user); ok {
		id = s.Device
	}
	return id
}

func (n *member) unlockByToken(ctx context.Context, user identity.UserID, keys chat.Keys) (httpd.User, error) {
	u, err := n.unlocks.ForAPI(user, func() (*users.Session, error) { return apitoken.Unlock(ctx, n.chat, user, keys) })
	if err == nil {
		n.admin.Devices.KeepRenewed(user, keys)
	}
	return u, err
}

func (n *member) newLinking() *linking.Service {
	return linking.New(linking.Deps{
		Bus: n.bus, Home: n.home, Roster: n.roster, Chat: n.chat, TAK: n.bridge, Member: n.hosted.IsMember,
		Lock: n.unlocks.Shut, Published: n.control.PublishSoon, Now: n.clock.Now, Log: n.log,
		Tokens: n.tokens, Visits: func() bool { return n.guard.Network().Visits }, MayTry: n.guard.MayTry, Hold: n.unlocks.Hold,
		EndVisit: n.guard.EndVisit, ConfirmedTime: n.tokens.ConfirmedTime,
	})
}

func (n *member) obligations() obligations.Service {
	within := func(user identity.UserID) time.Duration { return n.guard.Rules(user).ConfirmWithin }
	return obligations.Service{Now: n.clock.Shown, Session: n.session, ConfirmWithin: within, Reports: n.reportStates()}
}

func (n *member) reportStates() reportstate.Service {
	actors := func(sender identity.UserID, form string) string { return n.rules.State().Policy(sender).Actors(form) }
	return reportstate.Service{Now: n.clock.Shown, Session: n.session, Actors: actors}
}

func (n *member) newPocket() *pocket.Service {
	return pocket.New(pocket.Deps{
		Now: n.clock.Shown, OffBy: n.guard.SetBy, Silent: func() bool { return len(n.silence.List()) > 0 },
		Obligations: n.obligations(), Reporter: n.tokens.Reporter, Reports: users.NewReports(n.chat),
		Ringing: func(user identity.UserID) (ids []string) {
			calls, _ := n.calls.Of(user) // none if calls are off
			for _, c := range calls {
				if !c.Outgoing && c.State == media.StateRinging {
					ids = append(ids, c.ID.String())
				}
			}
			return ids
		},
		Interval: func(user identity.UserID) time.Duration {
			if s, ok := n.chat.Session(user); ok {
				return s.DeviceInterval()
			}
			return 0
		},
	})
}
