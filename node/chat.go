package node

import (
	"time"

	"outrider/mesh/identity"
	"outrider/node/archive"
	"outrider/node/calls"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/internal/admin/panel"
	"outrider/node/internal/directory"
	"outrider/node/internal/messaging/fieldreport"
	"outrider/node/internal/messaging/pocket"
	"outrider/node/internal/timekeeper"
	"outrider/node/live"
	"outrider/node/mail"
	"outrider/node/maps"
	"outrider/node/tak"
	"outrider/node/typing"
)

func (n *member) chatConfig() chat.Config {
	d := n.root.Preset().MaxDelay()
	rows, files := mail.ForChat(n.store)
	return chat.Config{
		Self: n.home.ID(), Network: n.root.ID(), TagKeys: n.tagKeys(), MaxTTL: d, MaxDelay: d,
		ReplyKeys: true, NoLastResort: n.root.Preset() == identity.PresetOpsec, Unmarked: n.root.Preset() == identity.PresetOpsec,
		Paths: n.paths, PacketRadio: n.radios.Any,
		Agent: n.post, Store: rows, Accounts: n.home.Accounts, Restored: n.home.Restored(), Renewer: n.seals.Attend(n.admin.Devices), Outgrown: n.outgrown, Aside: n.home.Accounts.Aside, Blobs: files,
		Roster: directory.Federated{People: n.people, Border: n.border, NameOf: n.peerName}, Policies: directory.OwnPolicies{Rules: n.rules, Border: n.border}, Partners: n.border,
		Archive: archive.Named{Rules: n.rules}, Clock: timekeeper.ChatClock{Clock: n.clock, Agent: n.agent}, Notify: n.notify, Calls: n.calls.Hear, Log: n.log, Groups: n.around.Groups,
		Emergency:     pocket.Emergency,
		HidePosition:  fieldreport.HidePosition,
		ServesTAK:     func() bool { return n.bridge.Current() != nil },
		KeyTime:       n.agent.KeyTime,
		ArchiveKeeper: n.feed, ArchiveKeys: n.people, CallAddress: calls.Address(n.cfg),
	}
}

// notify tells page and bridge what changed for a user.
func (n *member) notify(user identity.UserID, u chat.Update) {
	n.hub.Update(user, u)
	n.nets.Update(user, u)
	n.pocket.Update(user, u)
	n.activity.Update(user, u)
	n.texts.Update(u)
	n.bridge.Notify(user, u)
}

// session and unlocked serve components that are made before chat.
func (n *member) session(id identity.UserID) (*users.Session, bool) { return n.chat.Session(id) }

func (n *member) unlocked(id identity.UserID) bool {
	_, ok := n.session(id)
	return ok
}

func (n *member) newTyping() *typing.Signs {
	bus := n.bus
	if n.root.Preset() == identity.PresetOpsec {
		bus = nil // a sign would tell every node where somebody sits and types
	}
	return typing.New(bus, n.chat, n.hub.Typing)
}

func (n *member) newLiveShares() *live.Shares {
	return live.New(live.Deps{Settings: n.cfg, Chat: n.chat, Now: n.clock.Shown, Log: n.log, Time: n.clock.Receive, Unlocked: n.chat.Unlocked()})
}

func (n *member) takDeps() tak.Deps {
	return tak.Deps{
		Cameras:  func(user identity.UserID) ([]string, error) { return n.viewers().Names(n.cameras, user) },
		Settings: n.cfg, Version: n.version, Node: n.home.ID(), Key: n.home.Key(), Folder: n.home.Place("atak"), Shelf: n.home.Shelf(), Chat: n.chat, Unlocks: n.unlocks,
		Users: n.home.Accounts, Roster: n.hosted, Policies: n.rules, Hosts: func() []string { return tak.Hosts(n.cfg) }, Now: n.clock.Shown, CredentialTime: n.clock.Now, Log: n.log, Listen: n.around.ListenTAK,
		Networks: tak.Networks(n.cfg, n.reach.Links), Options: n.guard.Rules, Maps: maps.In(n.home.Path("maps")), Expiry: n.expiry, Issued: n.credentialIssued,
		Clear:   func(in identity.Conversation) bool { return n.rules.Clear(n.root.ID(), in.ID) },
		Changed: n.conditions.Next, GraceEnds: n.guard.GraceEnds,
		PhoneTime: func(user identity.UserID, now time.Time) {
			if panel.CheckPhoneTime(now, false) == nil {
				n.netTime.Phone(user, now)
			}
		},
	}
}

// outgrown is chat's Outgrown. The content of replaced keys counts as moved only after a checkpoint.
// Otherwise a damaged journal would bring it back, and the new keys could not open the account.
func (n *member) outgrown(user identity.UserID) (uint32, func() error, error) {
	number, markMoved, err := n.home.Accounts.Outgrown(user)
	if markMoved == nil {
		return number, nil, err
	}
	return number, func() error {
		if err := n.store.Checkpoint(); err != nil {
			return err
		}
		return markMoved()
	}, err
}
