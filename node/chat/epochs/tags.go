package epochs

import (
	"context"
	"fmt"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// Watch updates the stored index of watched tags, and the mesh agent, to match the keyring. A
// tag is the opaque address of a bundle, and the agent delivers those with watched tags.
func (ep *Epochs) Watch(ctx context.Context) error {
	want := append(ep.Ring.Tags(), ep.laterTags()...)
	have := make(map[identity.Tag]string)
	for p, err := range ep.Cfg.Store.List(BucketWatch, string(ep.User[:])) {
		if err != nil {
			return fmt.Errorf("read watched tags: %w", err)
		}
		if len(p.Key) != len(ep.User)+8 {
			return history.ErrShape
		}
		have[identity.Tag([]byte(p.Key[len(ep.User):]))] = string(p.Value)
	}
	var ops []chat.Op
	var add, skipped, remove, keep []identity.Tag
	kept := ep.archiveTags()
	for _, t := range want {
		value := watchedTag
		if kept[t] {
			value = watchedToKeep
			keep = append(keep, t)
		}
		if have[t] == "" {
			add = append(add, t)
		} else if !slices.Contains(ep.Watched.By(t), ep.User) { // Watched.Load may skip a former visitor
			skipped = append(skipped, t)
		}
		if have[t] != value {
			ops = append(ops, chat.PutKV{Bucket: BucketWatch, Key: WatchKey(ep.User, t), Value: []byte(value)})
		}
		delete(have, t)
	}
	for t := range have {
		remove = append(remove, t)
		ops = append(ops, chat.DeleteKV{Bucket: BucketWatch, Key: WatchKey(ep.User, t)})
	}
	// The agent must know the archive's tags before Change announces them to neighbours.
	ep.Watched.watchForArchive(keep)
	ep.Watched.Change(ep.User, skipped, nil) // also if the disk is full
	for part := range history.Commits(ops) {
		if err := ep.hist.Writer.Commit(ctx, part...); err != nil {
			return fmt.Errorf("write watched tags: %w", err)
		}
	}
	ep.Watched.Change(ep.User, add, remove)
	return nil
}

// NoteTags adds the tags of a new epoch (the period of one key) to transaction t. The tags must
// be durable before the epoch is used. If a bundle later cannot be decrypted, EpochOf finds its
// epoch by these tags, so that a resend can be requested.
func (ep *Epochs) NoteTags(t *history.Tx, id envelope.EpochID) {
	name, tags := history.RecTags+id.String(), []byte{}
	for _, tag := range ep.Ring.EpochTags(id) {
		tags = append(tags, tag[:]...)
	}
	ep.recs.Put(t, name, tags)
}

// laterTags returns the tags of stored epochs that only a later version of this program can
// read, so that their bundles keep arriving at this node after a downgrade.
func (ep *Epochs) laterTags() (tags []identity.Tag) {
	for name, value := range ep.recs.Records(history.RecTags) {
		var id envelope.EpochID
		if id.UnmarshalText([]byte(name[len(history.RecTags):])) != nil || !ep.Ring.Later(id) {
			continue
		}
		for t := range slices.Chunk(value, len(identity.Tag{})) {
			if len(t) == len(identity.Tag{}) {
				tags = append(tags, identity.Tag(t))
			}
		}
	}
	return tags
}

// EpochOf finds the epoch a tag belongs to.
func (ep *Epochs) EpochOf(t identity.Tag) (id envelope.EpochID, ok bool) {
	for name, tags := range ep.recs.Vals { // the order does not matter
		if len(name) != len(history.RecTags)+16 || name[:len(history.RecTags)] != history.RecTags {
			continue
		}
		for c := range slices.Chunk(tags, len(t)) {
			if string(c) == string(t[:]) {
				return id, id.UnmarshalText([]byte(name[len(history.RecTags):])) == nil
			}
		}
	}
	return id, false
}

// HostedReaders lists the users of this node that belong to the epoch of a tag.
func (ep *Epochs) HostedReaders(t identity.Tag) (out []identity.UserID) {
	id, ok := ep.EpochOf(t)
	if !ok {
		return nil
	}
	hosted, err := ep.Cfg.Accounts.Users()
	if err != nil {
		ep.Cfg.Log.Warn("chat: list hosted users", "err", err)
		return nil
	}
	info, _ := ep.Ring.Info(id)
	for _, m := range info.Members {
		if slices.Contains(hosted, m.User) && !slices.Contains(out, m.User) {
			out = append(out, m.User)
		}
	}
	return out
}

// Retag switches to new tag keys and watches the tags derived from them.
func (ep *Epochs) Retag(ctx context.Context, keys [][32]byte) {
	ep.Ring.SetTagKeys(keys)
	if err := ep.Watch(ctx); err != nil {
		ep.Cfg.Log.Warn("the tags of a new network secret are watched from the next start on", "err", err)
	}
}

// Redeliver makes the mesh agent deliver all unconsumed bundles again.
func (ep *Epochs) Redeliver() {
	tags := ep.Ring.Tags()
	ep.Cfg.Agent.Watch(nil, tags)
	ep.Watched.watchForArchive(ep.Ring.ReaderTags()) // the agent has forgotten that with the tags
	ep.Cfg.Agent.Watch(tags, nil)
}
