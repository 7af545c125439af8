package atak

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"outrider/atak/depot"
	"outrider/atak/mission"
)

// entrySpace and its subspaces hold the entries of the server's file list and of missions. The node
// reports that an entry's saved file has arrived as a change in the entry's space below savedPrefix.
const entrySpace, savedPrefix = "drawer", "saved/"

func isAboutEntry(it Item) bool {
	return strings.HasPrefix(strings.TrimPrefix(it.Space, savedPrefix), entrySpace+"/")
}

// followEntries handles changed file entries until ctx ends. It has its own goroutine, because
// looking for an entry's file reads a whole conversation.
func (us *userSession) followEntries(ctx context.Context) {
	for {
		select {
		case <-us.entries.ready:
		case <-ctx.Done():
			return
		}
		for _, it := range us.entries.take() {
			if strings.HasPrefix(it.Space, savedPrefix) {
				us.files.attachmentArrived(ctx, it)
			} else {
				us.itemChanged(ctx, it)
			}
		}
	}
}

// attachmentArrived notifies a mission's subscribers of a file that came without a message, as it
// does to a new member. For a message, isFiled notifies them.
func (h *fileHost) attachmentArrived(ctx context.Context, saved Item) {
	entries, _ := h.user.Items(ctx, strings.TrimPrefix(saved.Space, savedPrefix), saved.Key) // clients also find it when they list the mission
	for _, it := range entries {
		var f mission.File
		if it.In != saved.In || json.Unmarshal(it.Body, &f) != nil {
			continue
		}
		first := h.filed.add(MessageID(fmt.Sprint(it.In, it.Space, it.Key, it.Version)), true)
		if first && !h.hasMessageWith(ctx, it.In, f) {
			h.changed(ctx, it)
		}
	}
}

func (h *fileHost) hasMessageWith(ctx context.Context, in ConversationID, f mission.File) bool {
	u, ok := h.user.(Filer)
	if !ok {
		return false
	}
	list, _ := u.Files(ctx, in) // at worst the subscribers are notified twice
	return slices.ContainsFunc(list, func(m Message) bool { return !m.File.Attachment && m.File.Name == f.Name && m.File.Size == f.Size })
}

// isFiled reports whether a file was sent for a mission or for the server's file list, from which
// clients download on demand. The list's subscribers are notified once.
func (h *fileHost) isFiled(ctx context.Context, m Message) bool {
	if m.File.MediaType == depot.PackageType && !m.File.Filed { // a package was sent explicitly, so it is offered even if a list has it
		return false
	}
	if _, known := h.filed.get(m.ID); known {
		return true
	}
	listed, err := h.missions().Arrived(ctx, string(m.Group.In), m.File.Name, m.File.Size)
	if listed && err == nil {
		h.filed.add(m.ID, true)
	}
	return listed || m.File.Filed || h.wasWithdrawn(ctx, m)
}

// wasWithdrawn reports whether an entry with the hash of a message's file was deleted after the
// message was sent. Releases 2 and 3 neither mark such a message nor recall it.
func (h *fileHost) wasWithdrawn(ctx context.Context, m Message) bool {
	deleted, _ := h.user.Items(ctx, entrySpace, "") // without them the file is offered
	deleted = slices.DeleteFunc(deleted, func(it Item) bool { return !it.Deleted || it.In != m.Group.In || it.Changed.Before(m.Sent) })
	if len(deleted) == 0 {
		return false
	}
	r, err := h.user.OpenFile(ctx, m.ID)
	if err != nil {
		return false
	}
	defer r.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, r)
	hash := hex.EncodeToString(sum.Sum(nil))
	return err == nil && slices.ContainsFunc(deleted, func(it Item) bool { return it.Key == hash })
}
