package users

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/epochs"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/rooms"
	"outrider/node/internal/base/paths"
)

// reportBytes is about the size of a report for one device.
const reportBytes = 1600

// ErrReportIncomplete means that an alarm was stored, but that some users get it only after its
// sender's next login.
var ErrReportIncomplete = needsLogin("the alarm has not gone to everybody, because a node needs an update or keys are missing")

func needsLogin(why string) error {
	return &chat.Plain{Text: why + ": log in to send it", Is: chat.ErrLocked}
}

// Reports sends the positions and alarms of trackers whose users are logged out. It is safe for
// concurrent use. See mesh/envelope/REPORTS.md.
type Reports struct {
	cfg     *chat.Config
	guard   Guard
	ledger  *paths.Ledger
	tagKeys func() [][32]byte

	mu       sync.Mutex
	lastSent uint64
	previous map[reportTrack][]bundle.PurgeRecord // for the copies of the newest position
}

type reportTrack struct {
	user identity.UserID
	in   identity.Conversation
}

// NewReports returns the sender of reports. A node needs one.
func NewReports(s *Service) *Reports {
	return &Reports{cfg: &s.cfg, guard: s.guard, ledger: s.ledger, tagKeys: s.tagKeys, previous: map[reportTrack][]bundle.PurgeRecord{}}
}

// minReportInterval separates a tracker's positions on any path.
const minReportInterval = time.Minute

// Interval is the least time between two positions that suits every tracker.
func (rs *Reports) Interval() time.Duration {
	return rs.interval(func(t paths.Track) bool { return t.Source == paths.LoggedOut })
}

// IntervalOf is Interval for the trackers of one user.
func (rs *Reports) IntervalOf(user identity.UserID) time.Duration {
	return rs.interval(func(t paths.Track) bool { return t.Source == paths.LoggedOut && t.User == user })
}

func (rs *Reports) interval(match func(paths.Track) bool) time.Duration {
	toEverybody := reportBytes * len(rs.cfg.Roster.Users())
	return max(minReportInterval, rs.ledger.PositionInterval(rs.cfg.Clock.Elapsed(), match, toEverybody))
}

// Send sends a live position or, if alarm is not 0, the emergency with that number, for which l may
// be nil. A zero conversation means everybody.
func (rs *Reports) Send(ctx context.Context, from envelope.Reporter, in identity.Conversation, l *chat.Location, alarm uint64) error {
	device, ok := rs.cfg.Roster.Device(from.Device)
	if !ok {
		return needsLogin("this device's certificate has ended")
	}
	if err := rs.guard.Admit(device.User); err != nil {
		return err
	}
	in, readers, err := rs.readers(device.User, in)
	if err != nil {
		return err
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	now := rs.cfg.Clock.Now()
	rs.lastSent = max(rs.lastSent+1, uint64(max(0, now.UnixMilli())))
	r := envelope.Report{Kind: in.Kind, To: in.ID, Sent: rs.lastSent, Unsure: !rs.cfg.Clock.Trusted(), Alarm: alarm}
	if l != nil {
		// Readers date the fix relative to Sent, which stays ahead of a clock that was set back.
		ahead := time.UnixMilli(int64(r.Sent)).Sub(now).Truncate(time.Second)
		r.Location, err = chat.EncodeLocation(chat.ShiftLocation(*l, ahead), now.Add(ahead))
	}
	if alarm != 0 { // even with an invalid position
		return rs.sendAlarm(ctx, from, device, readers, r)
	}
	if err != nil {
		return err
	}
	return rs.sendPosition(ctx, from, reportTrack{device.User, in}, readers, r)
}

// readers returns the conversation, and those of its other members whom policy lets read a report.
func (rs *Reports) readers(user identity.UserID, in identity.Conversation) (identity.Conversation, []identity.UserID, error) {
	policy := rs.cfg.Policies.Policy(user)
	if policy.NoLocation != "" {
		return in, nil, &chat.PolicyError{Group: policy.NoLocation, Type: chat.TypeLocation}
	}
	members := []identity.UserID{user, in.ID}
	if in.IsZero() || in.Kind != identity.Direct {
		in, members = rooms.PolicyMembers(rs.cfg, in)
	}
	archives := rs.archiveUsers()
	members = slices.DeleteFunc(members, func(u identity.UserID) bool { return slices.Contains(archives, u) })
	if !slices.Contains(members, user) || len(members) > chat.MaxInRoom {
		return in, nil, needsLogin("the members of this chat are known only after a login")
	}
	return in, slices.DeleteFunc(members, func(u identity.UserID) bool {
		bot := in.Kind != identity.Direct && rs.cfg.Policies.Policy(u).Bot != "" && !policy.BotsRead
		return u == user || bot || rs.cfg.Partners.Of(u) != nil || chat.Apart(rs.cfg.Policies, rs.cfg.Roster, user, u) != ""
	}), nil
}

func (rs *Reports) archiveUsers() (out []identity.UserID) {
	if rs.cfg.Archive != nil {
		for _, r := range rs.cfg.Archive.Readers() {
			out = append(out, r.User)
		}
	}
	return out
}

// sendAlarm begins with the sender's own copy, from which the next login sends the alarm again.
func (rs *Reports) sendAlarm(ctx context.Context, from envelope.Reporter, own chat.Device, readers []identity.UserID, r envelope.Report) error {
	if _, err := rs.submit(ctx, from, rs.cfg.Roster.Devices(own.User), r, delivery.ReportLife); err != nil {
		return err
	}
	if err := rs.archive(ctx, from, r); errors.Is(err, chat.ErrLocked) {
		return ErrReportIncomplete
	} else if err != nil {
		return err
	}
	devices, outdated := rs.devices(readers...)
	sent, err := rs.submit(ctx, from, devices, r, delivery.ReportLife)
	if err == nil && (outdated || len(sent) == 0) {
		return ErrReportIncomplete
	}
	return err
}

// sendPosition purges the previous position, so that positions do not pile up for absent users.
func (rs *Reports) sendPosition(ctx context.Context, from envelope.Reporter, track reportTrack, readers []identity.UserID, r envelope.Report) error {
	if err := rs.archive(ctx, from, r); err != nil {
		return err
	}
	devices, _ := rs.devices(readers...)
	sent, err := rs.submit(ctx, from, devices, r, delivery.ReportLife)
	if err != nil {
		return err
	}
	if len(sent) == 0 {
		return needsLogin("no recipient can read a position from a logged-out user")
	}
	for _, record := range rs.previous[track] {
		_ = rs.cfg.Agent.Purge(ctx, record) // otherwise it expires
	}
	rs.previous[track] = sent
	archives, _ := rs.devices(rs.archiveUsers()...)
	var copies []paths.Reader
	for _, d := range slices.Concat(devices, archives) {
		copies = append(copies, rs.cfg.ReaderAt(d))
	}
	series := paths.Track{User: track.user, To: track.in, Source: paths.LoggedOut}
	rs.ledger.PositionSent(rs.cfg.Clock.Elapsed(), series, copies, reportBytes*len(copies))
	return nil
}

// archive sends the archive's copies. Without them nobody else gets the report.
func (rs *Reports) archive(ctx context.Context, from envelope.Reporter, r envelope.Report) error {
	if rs.cfg.Archive != nil && rs.cfg.Archive.Lost() {
		return needsLogin("this node's policies are damaged")
	}
	for _, u := range rs.archiveUsers() {
		devices, _ := rs.devices(u)
		sent, err := rs.submit(ctx, from, devices, r, rs.cfg.MaxTTL)
		if err == nil && len(sent) == 0 {
			err = epochs.KeepReport(ctx, rs.cfg, from, u, r)
		}
		if errors.Is(err, epochs.ErrNoKeys) {
			return needsLogin("the archive's node needs an update, or its keys are missing")
		} else if err != nil {
			return err
		}
	}
	return nil
}

// devices returns the devices of the users who read reports, and whether a user needs an update.
func (rs *Reports) devices(users ...identity.UserID) (out []chat.Device, outdated bool) {
	for _, u := range users {
		devices := rs.cfg.Roster.Devices(u)
		needsUpdate := func(d chat.Device) bool {
			return len(d.Prekeys) > 0 && !chat.DeviceUnderstands(rs.cfg.Roster, u, d.ID, uint64(content.KindReports))
		}
		if slices.ContainsFunc(devices, needsUpdate) {
			outdated = true
		} else {
			out = append(out, devices...)
		}
	}
	return out, outdated
}

// submit sends a copy to each device that has a prekey, and returns the copies' purge records.
func (rs *Reports) submit(ctx context.Context, from envelope.Reporter, to []chat.Device, r envelope.Report, life time.Duration) (sent []bundle.PurgeRecord, _ error) {
	for _, d := range to {
		b, key, err := epochs.SealReport(rs.cfg, rs.tagKeys()[0], from, d, r, life)
		if errors.Is(err, epochs.ErrNoKeys) || errors.Is(err, envelope.ErrPrekey) {
			continue
		} else if err != nil {
			return sent, err
		}
		nodes := rs.cfg.Roster.NodesOf(d.User)
		if len(nodes) != len(rs.cfg.Roster.Devices(d.User)) {
			nodes = nil // the device may be elsewhere
		}
		if err := rs.cfg.Agent.Submit(ctx, b, nodes); err != nil {
			return sent, err
		}
		sent = append(sent, bundle.NewPurgeRecord(b, key))
	}
	return sent, nil
}
