package epochs

import (
	"math"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/prekey"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// An archive user is absent while none of its devices has a usable prekey at this node. New
// epochs then list a placeholder for it: a member whose device ID is derived from the user's
// pinned key, and who gets no wrap. The archive later opens each message with a spare key. Since
// the members differ, a new epoch begins when the archive returns.

// archiveWarning is how long users are warned before an absent archive stops their messages. It is
// shorter than prekey.Life, the least that is left of the keys of an archive in contact.
const archiveWarning = 5 * 24 * time.Hour

// placeholder returns the device ID that stands for an absent archive user.
func placeholder(cfg *chat.Config, u identity.UserID) (identity.DeviceID, bool) {
	if _, keeps := cfg.ArchiveKeeper.(chat.SpareKeeper); !keeps || cfg.ArchiveKeys == nil {
		return identity.DeviceID{}, false
	}
	key, ok := cfg.ArchiveKeys.ArchiveKey(u)
	return key.DeviceID(), ok
}

func (ar *Archive) isPlaceholder(m envelope.Member) bool {
	if m.Flags&envelope.MemberCompliance == 0 {
		return false
	}
	id, ok := placeholder(ar.Cfg, m.User)
	return ok && id == m.Device
}

// ReaderRecipients appends the archive users' devices to out, and a placeholder for each who is
// absent. It returns false if an archive user's key is unknown, revoked or replaced, in which
// case nothing may be sent.
func (ep *Epochs) ReaderRecipients(out []envelope.Recipient) ([]envelope.Recipient, bool) {
	for _, r := range ep.arch.State.Readers {
		before, devices := len(out), ep.Cfg.Roster.Devices(r.User)
		for _, d := range devices {
			if to, ok := ep.Recipient(d, envelope.MemberCompliance); ok && d.ID != ep.Device {
				out = append(out, to)
			}
		}
		if len(out) > before || r.User == ep.User {
			continue
		}
		id, ok := placeholder(ep.Cfg, r.User)
		if !ok {
			return out, false
		}
		// Earlier releases accept the epoch for as long as it lists a valid device.
		for _, d := range append(devices, chat.Device{ID: id}) {
			out = append(out, envelope.Recipient{User: r.User, Device: d.ID, Flags: envelope.MemberCompliance, Absent: true})
		}
	}
	return out, true
}

// followAbsent returns the recipients by which to judge a conversation's newest epoch: an absent
// archive user is listed as that epoch lists it. Clocks can disagree for weeks on whether a
// certificate has expired, and two members would otherwise replace each other's epochs.
func (ep *Epochs) followAbsent(c identity.Conversation, to []envelope.Recipient) []envelope.Recipient {
	absent := map[identity.UserID]bool{}
	for _, r := range to {
		if r.Absent {
			absent[r.User] = true
		}
	}
	if len(absent) == 0 {
		return to
	}
	newest, _ := ep.Ring.Newest(ep.SealedAs(c))
	info, _ := ep.Ring.Info(newest)
	if ep.arch.LacksReader(info.Members, math.MaxInt64) {
		return to
	}
	to = slices.DeleteFunc(slices.Clone(to), func(r envelope.Recipient) bool { return r.Absent })
	for _, m := range info.Members {
		// A revoked device is left out, so that its epoch does not fit.
		if trusted := ep.arch.isPlaceholder(m) || ep.Cfg.ArchiveKeys.WasArchiveDevice(m.User, m.Device); trusted && absent[m.User] {
			to = append(to, envelope.Recipient{User: m.User, Device: m.Device, Flags: envelope.MemberCompliance, Absent: true})
		}
	}
	return to
}

// ArchiveAbsence tells whether an archive user is absent, or is about to stop messages by its absence.
func ArchiveAbsence(cfg *chat.Config, u identity.UserID) (a chat.ArchiveAbsence) {
	if _, ok := placeholder(cfg, u); !ok {
		return a
	}
	now, devices := chat.CredentialTime(cfg.Clock), cfg.Roster.Devices(u)
	presentAt := func(at time.Time) bool {
		return slices.ContainsFunc(devices, func(d chat.Device) bool {
			certified := at.Equal(now) || at.Before(d.Chain.Until())
			return certified && prekey.Choose(d.Prekeys, at, cfg.MaxDelay, !cfg.NoLastResort) != nil
		})
	}
	refuses := cfg.ArchiveKeys.RefusesWithoutArchive()
	a.Absent = !presentAt(now)
	a.Refuses = a.Absent && refuses
	if refuses && !a.Absent && !presentAt(now.Add(archiveWarning)) {
		a.Stops = now.Truncate(time.Hour)
		for presentAt(a.Stops.Add(time.Hour)) {
			a.Stops = a.Stops.Add(time.Hour)
		}
	}
	return a
}

// Refuses reports whether the policy stops messages now, because an archive user is absent.
// Receipts, keys and changes of rooms still go, since an emergency depends on them.
func (ar *Archive) Refuses() bool {
	return slices.ContainsFunc(ar.State.Readers, func(r readerRecord) bool { return ArchiveAbsence(ar.Cfg, r.User).Refuses })
}

// Holds reports whether Refuses applies to a message. It does not to an emergency, its
// cancellation and its answers, which are the urgent personal items.
func (ar *Archive) Holds(r *history.Record) bool {
	emergency := r.Item != nil && r.Item.Personal && r.Prec >= bundle.Immediate
	return !emergency && ar.Refuses()
}

// ReaderNeedsArchive reports whether a recipient who lacks a message runs a release that refuses
// it, because its epoch lists no valid device of an archive user.
func (ep *Epochs) ReaderNeedsArchive(r *history.Record) bool {
	if r.Sealed == nil || len(ep.arch.State.Readers) == 0 {
		return false
	}
	earlier := func(d history.DeviceRecord) bool {
		if d.Got {
			return false
		}
		reader, valid := ep.Cfg.Roster.Device(d.ID)
		return valid && ep.Cfg.Partners.Of(reader.User) == nil && !ep.Cfg.Roster.Understands(reader.User, uint64(content.KindAbsentArchive))
	}
	return len(ep.archivesWithout(r.Sealed.Epoch, func(chat.Device) bool { return true })) > 0 && slices.ContainsFunc(r.Devices, earlier)
}

// ArchiveReturned reports whether ReaderNeedsArchive, and a new epoch would satisfy that reader.
func (ep *Epochs) ArchiveReturned(r *history.Record) bool {
	if !ep.ReaderNeedsArchive(r) {
		return false
	}
	to, ok := ep.Recipients(r.To())
	return ok && !slices.ContainsFunc(to, func(r envelope.Recipient) bool { return r.Absent })
}

// archivesWithout lists the archive users of an epoch who have no valid device in it that passes a test.
func (ep *Epochs) archivesWithout(e envelope.EpochID, test func(chat.Device) bool) (users []identity.UserID) {
	info, _ := ep.Ring.Info(e)
	passes := func(d chat.Device) bool { return IsMember(info, d.ID) && test(d) }
	for _, r := range ep.arch.State.Readers {
		if ep.arch.hasReader(info.Members, r.User) && !slices.ContainsFunc(ep.Cfg.Roster.Devices(r.User), passes) {
			users = append(users, r.User)
		}
	}
	return users
}

// refreshForRestoredArchive ends a conversation's epoch if an archive user's device may have lost
// it in a restore. Otherwise each further message would be sent again with a spare key.
func (ep *Epochs) refreshForRestoredArchive(c identity.Conversation, to []envelope.Recipient) error {
	for _, r := range to {
		if r.Flags&envelope.MemberCompliance == 0 || r.Absent || prekey.RestoredAt(r.Prekey.Number) == 0 {
			continue
		}
		restored := prekey.RestoreTime(prekey.RestoredAt(r.Prekey.Number))
		newest, _ := ep.Ring.Newest(ep.SealedAs(c))
		info, held := ep.Ring.Info(newest)
		// A date in the future would end every new epoch too.
		if held && info.Sent < uint64(restored.UnixMilli()) && restored.Before(ep.Cfg.Clock.Now()) {
			return ep.Ring.Refresh(ep.SealedAs(c))
		}
	}
	return nil
}
