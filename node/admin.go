package node

import (
	"context"
	"time"

	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/api/wire"
	"outrider/node/archive"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/clocks"
	"outrider/node/fleet"
	"outrider/node/home"
	"outrider/node/internal/admin/activity"
	"outrider/node/internal/admin/archivefeed"
	"outrider/node/internal/admin/audit"
	"outrider/node/internal/admin/configlink"
	"outrider/node/internal/base/space"
	"outrider/node/internal/timekeeper"
	"outrider/node/mail"
	"outrider/node/rules"
	"outrider/node/uplink"
)

func (n *member) adminDeps() admin.Deps {
	return admin.Deps{
		Home: n.home, Roster: n.roster, Clock: n.clock, Elapsed: func() time.Duration { return time.Since(n.started) }, Settings: n.cfg, Log: n.log, Pause: n.adminInterval,
		Published: n.control.PublishSoon, NewSecret: n.secrets.Learn, Admit: func() { n.reach.WakeUp() },
		NameOfNode: func(id identity.NodeID) string { return n.people.NodeName(id) },
		NameGiven:  func(id identity.NodeID) string { return n.fleet.GivenName(id) },
		Unlocked:   n.unlocked, DeviceTime: n.clock.Latest, RenewalTime: n.clock.LatestSeconded,
		ReinviteOperator: func(a home.Signer, user identity.UserID, granted bool) (bool, error) {
			return n.policies().ReinviteOperator(a, user, granted)
		},
	}
}

func (n *member) policies() rules.Service {
	return rules.Service{Deps: rules.Deps{
		Home: n.home, Rules: n.rules, Roster: n.roster, Clock: n.clock, Links: clocks.Set{Clock: n.clock.Clock}, Settings: n.cfg, Published: n.control.PublishSoon,
		Reported: func(id identity.NodeID) (string, identity.UserID, bool) { return n.fleet.InvitedOperator(id) },
		Admin: func(ctx context.Context, password []byte) (home.Signer, error) {
			return n.admin.KeyFor(ctx, password, identity.RoleConfig)
		},
	}}
}

func (n *member) losses() admin.Losses {
	return admin.Losses{Office: n.admin, Policies: n.rules.State, Agreements: n.border.Agreements, Gateways: n.coreAccess().Nodes}
}

func (n *member) configLinks() configlink.Service {
	return configlink.Service{
		Self: n.home.ID(), Settings: n.cfg, Clock: n.clock, Roster: n.roster, Admin: n.admin, Policies: n.policies(), Fleet: n.fleet, Control: n.control,
	}
}

func (n *member) newFleet() *fleet.Manager {
	return fleet.Open(fleet.Deps{
		Box: n.box, Home: n.home, Roster: n.roster, Agent: n.agent, Blobs: n.store.Blobs(), Clock: n.clock, Settings: n.cfg, Version: n.version, Log: n.log,
		Core: uplink.CoreNode, Wake: n.reach.News, Health: n.figures.Health, NameOf: n.people.NodeName, Failing: n.disk.Failing,
		Card: n.listeners.Page.Card, Usage: n.activity.Report, Stick: n.drives.Syncing, Heard: n.monitor.Heard, Policies: n.rules.State,
		LinkClass: n.linkClass,
		Admin: func(ctx context.Context, password []byte) (home.Signer, error) {
			return n.admin.Dated(n.admin.Key(ctx, password))
		},
	})
}

func (n *member) newAudit() *audit.Service {
	return audit.New(audit.Deps{
		Home: n.home, Roster: n.roster, Agent: n.agent, Budget: space.On(n.home.Place(), n.cfg.FreeFloor()), Log: n.log, Interval: 3 * n.adminInterval,
		Wake: n.reach.News, NameOf: n.admin.Describe, Policies: n.policies().Signed, Remember: n.rules.Remember,
	})
}

func (n *member) usage(context.Context) wire.Usage {
	var others []activity.Node
	for _, r := range n.fleet.Reports() {
		others = append(others, activity.Node{Version: r.Version, Report: r.Usage})
	}
	return n.activity.Usage(n.clock.Now(), n.version, others)
}

func (n *member) newArchiveFeed() *archivefeed.Service {
	rows, _ := mail.ForChat(n.store)
	return archivefeed.New(archivefeed.Deps{
		Key: n.home.Key(), Network: n.root.ID(), Agent: n.agent, Store: rows, Restored: n.home.Restored(), Roster: n.roster, People: n.people, Named: archive.Named{Rules: n.rules},
		Hosted: n.home.Accounts.Users, NameOf: n.peerName, MaxLife: n.root.Preset().MaxDelay(),
		Now: n.clock.Now, Wake: n.reach.News, Log: n.log,
		Paths: n.paths,
		Inbox: func(id identity.UserID) archivefeed.Inbox {
			s, ok := n.chat.Session(id)
			if !ok {
				return nil
			}
			return users.ArchiveInbox(s).(archivefeed.Inbox)
		},
	})
}

func (n *member) newNotaries() *archive.Notaries {
	return archive.NewNotaries(
		func() (time.Time, chat.ClockSource) {
			return n.clock.Now(), timekeeper.ChatClock{Clock: n.clock, Agent: n.agent}.Source()
		},
		n.unlocked,
	)
}

func (n *member) recorder() archive.Recorder {
	return archive.Recorder{Network: n.root.ID(), Node: n.home.ID().Short(), People: n.roster}
}

func (n *member) logbook() archive.Logbook {
	return archive.Logbook{Recorder: n.recorder(), Rules: n.rules, Notaries: n.seals, Proofs: n.feed.Proofs, Of: func(id identity.UserID) (chat.Logbook, error) {
		s, ok := n.chat.Session(id)
		if !ok {
			return nil, chat.ErrLocked
		}
		return users.Logbook(s), nil
	}}
}
