package epochs

import (
	"context"
	"fmt"
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// maxSpareKeys limits Epochs.spareKeys. The start of a large epoch seals a message for each member
// before it hands over any.
const maxSpareKeys = 2 * envelope.MaxMembers

// holdSpareKey remembers the key of a message that was just sealed, for KeepForArchive.
func (ep *Epochs) holdSpareKey(b SealedBundle, key envelope.SpareKey) {
	if _, keeps := ep.Cfg.ArchiveKeeper.(chat.SpareKeeper); !keeps || b.Bundle.Header.Flags&bundle.FlagArchive == 0 {
		return
	}
	if ep.spareKeys == nil || len(ep.spareKeys) >= maxSpareKeys {
		ep.spareKeys = map[bundle.ID]envelope.SpareKey{}
	}
	ep.spareKeys[b.Rec.ID] = key
}

// KeepForArchive gives the node a copy of a message for the archive users of its epoch. Hand
// calls it. Whoever stores a sealed message calls it first, since the spare key is only in memory.
func (ep *Epochs) KeepForArchive(ctx context.Context, e envelope.EpochID, b bundle.Bundle, file *chat.KeptFile) error {
	if ep.Cfg.ArchiveKeeper == nil || b.Header.Kind != bundle.KindMessage || b.Header.Flags&bundle.FlagArchive == 0 {
		return nil
	}
	c := chat.ArchiveCopy{Message: b, File: file}
	info, held := ep.Ring.Info(e)
	if key, ok := ep.spareKeys[b.ID()]; ok && held {
		c.Key = &key
	}
	for _, m := range info.Members {
		if m.Flags&envelope.MemberCompliance == 0 {
			continue
		}
		isPlaceholder := ep.arch.isPlaceholder(m)
		if !isPlaceholder {
			c.Devices = append(c.Devices, m.Device)
		}
		if absent := isPlaceholder || ArchiveAbsence(ep.Cfg, m.User).Absent; absent && !slices.Contains(c.Absent, m.User) {
			c.Absent = append(c.Absent, m.User)
		}
	}
	if err := ep.keepCopy(ctx, e, c); err != nil {
		return err
	}
	delete(ep.spareKeys, b.ID())
	return nil
}

// KeepReceived gives the node a copy of another device's message, if its epoch leaves out an
// archive that is in reach here, or that the policy insists on. A modified node thus hides nothing
// by pretending that the archive is absent. Call it before the keyring accepts the message.
func (ep *Epochs) KeepReceived(ctx context.Context, b bundle.Bundle, m *envelope.Opened) error {
	if ep.Cfg.ArchiveKeys == nil || len(ep.arch.State.Readers) == 0 {
		return nil
	}
	forwarded := !ep.beganInAbsence(m.Epoch)
	leftOut := ep.archivesWithout(m.Epoch, func(d chat.Device) bool { return forwarded && ep.PrekeyOf(d) != nil })
	leftOut = slices.DeleteFunc(leftOut, func(u identity.UserID) bool {
		a := ArchiveAbsence(ep.Cfg, u)
		return a.Absent && !a.Refuses
	})
	key, ok := ep.Ring.SpareKey(m)
	if len(leftOut) == 0 || !ok {
		return nil
	}
	return ep.keepCopy(ctx, m.Epoch, chat.ArchiveCopy{Message: b, Absent: leftOut, Key: &key})
}

// recUnforwarded is the record of the held epochs that have no placeholder, and whose secret this
// device could not forward to an archive user.
const recUnforwarded = "unforwarded"

// beganInAbsence reports whether an archive user may lack an epoch's secret, also after its return.
func (ep *Epochs) beganInAbsence(e envelope.EpochID) bool {
	var unforwarded []envelope.EpochID
	ep.recs.Read(recUnforwarded, &unforwarded)
	info, _ := ep.Ring.Info(e)
	return slices.Contains(unforwarded, e) || slices.ContainsFunc(info.Members, ep.arch.isPlaceholder)
}

// noteUnforwarded remembers a new epoch if one of its archive users has no usable prekey here.
func (ep *Epochs) noteUnforwarded(e envelope.EpochID) error {
	keyless := ep.archivesWithout(e, func(d chat.Device) bool { return ep.PrekeyOf(d) != nil })
	if len(keyless) == 0 || ep.beganInAbsence(e) {
		return nil
	}
	var unforwarded []envelope.EpochID
	ep.recs.Read(recUnforwarded, &unforwarded)
	unforwarded = slices.DeleteFunc(unforwarded, func(id envelope.EpochID) bool {
		_, held := ep.Ring.Info(id)
		return !held
	})
	value, err := identity.Marshal(append(unforwarded, e))
	if err != nil {
		return err
	}
	return ep.recs.PutRecord(recUnforwarded, value)
}

func (ep *Epochs) keepCopy(ctx context.Context, e envelope.EpochID, c chat.ArchiveCopy) (err error) {
	c.Describe = func() ([]byte, error) { return ep.Ring.Description(e) }
	switch keeper := ep.Cfg.ArchiveKeeper.(type) {
	case chat.SpareKeeper:
		err = keeper.KeepWithKey(ctx, c)
	case chat.ArchiveKeeper:
		err = keeper.KeepForArchive(ctx, c.Devices, c.Message, c.File)
	}
	if err != nil {
		return fmt.Errorf("keep a copy for the archive: %w", err)
	}
	return nil
}

// KeepReport gives the node a copy of a tracker's report for an absent archive user. It returns
// ErrNoKeys if that user is not absent, or if the policy stops the report.
func KeepReport(ctx context.Context, cfg *chat.Config, from envelope.Reporter, archive identity.UserID, r envelope.Report) error {
	keeper, keeps := cfg.ArchiveKeeper.(chat.SpareKeeper)
	absence := ArchiveAbsence(cfg, archive)
	stopped := absence.Refuses && r.Alarm == 0
	if !keeps || !absence.Absent || stopped {
		return ErrNoKeys
	}
	ep := Epochs{Owner: history.Owner{Cfg: cfg}}
	var header bundle.Header
	payload, key, err := from.SealSpare(cfg.Network, r, func(purge envelope.PurgeKey) (_ []byte, err error) {
		header, err = ep.Header(identity.Tag{}, bundle.Routine, cfg.MaxTTL, bundle.PurgeKey(purge), bundle.KindEpoch, 0)
		return header.Raw(), err
	})
	if err != nil {
		return err
	}
	return keeper.KeepWithKey(ctx, chat.ArchiveCopy{Message: bundle.Bundle{Header: header, Payload: payload}, Absent: []identity.UserID{archive}, Key: &key})
}
