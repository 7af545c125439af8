package atak

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"outrider/atak/depot"
	"outrider/atak/geo"
	"outrider/atak/mission"
)

type (
	spool = depot.Spool // a user's encrypted store of the files that clients upload and download
	entry = depot.Entry // a file in a spool
)

// earlierKeys is implemented by a User whose spool key has changed, and returns the previous keys.
type earlierKeys interface{ EarlierSpoolKeys() [][32]byte }

// messageKeys is implemented by a User that has a separate key for each message with a file;
// see depot.Spool.MessageKey.
type messageKeys interface {
	MessageKey(id string) ([32]byte, error)
}

// openSpool opens the spool of a user.
func (s *Server) openSpool(user User) (*spool, error) {
	var earlier [][32]byte
	if had, ok := user.(earlierKeys); ok {
		earlier = had.EarlierSpoolKeys()
	}
	sp, err := depot.OpenSpool(filepath.Join(s.spoolDir(), string(user.Self().ID)), s.cfg.SystemTime, user.SpoolKey(), earlier...)
	if err != nil {
		return nil, err
	}
	sp.Room = s.cfg.Room
	if keys, ok := user.(messageKeys); ok {
		sp.MessageKey = keys.MessageKey
		sp.OpenMessage = func(id string) (io.ReadCloser, error) { return user.OpenFile(context.Background(), MessageID(id)) }
	}
	return sp, nil
}

func (s *Server) spoolDir() string { return filepath.Join(s.cfg.Dir, "spool") }

// sweepSpools deletes old files of all users, hourly until ctx ends.
func (s *Server) sweepSpools(ctx context.Context) error {
	for {
		if err := depot.SweepAll(s.spoolDir(), s.cfg.SystemTime); err != nil {
			s.log.Warn("atak: sweep files", "err", err)
		}
		select {
		case <-time.After(time.Hour):
		case <-ctx.Done():
			return nil
		}
	}
}

// A Filer is a User that also gives access to the files of its conversations.
type Filer interface {
	// SendTyped is like SendFile, with the file's media type and content id.
	SendTyped(ctx context.Context, to ConversationID, f File, once string, r io.Reader) (MessageID, error)
	// Files lists a conversation's messages that have a file, including the user's own. Attachments
	// come first.
	Files(ctx context.Context, in ConversationID) ([]Message, error)
}

// A Tracker is a User that also keeps the history of live positions.
type Tracker interface {
	// Tracks returns one track per device, including the user's own devices. A zero time means no limit.
	Tracks(ctx context.Context, since, until time.Time) ([]Track, error)
}

// A Track is the path of one device, oldest point first. It has at least one point.
type Track struct {
	Who    Person
	Points []geo.Point
}

// heldOf describes a message's file for package depot.
func heldOf(m Message) depot.Held {
	return depot.Held{ID: string(m.ID), Name: m.File.Name, Type: m.File.MediaType, Size: m.File.Size, Sender: m.Peer.Name, Filed: m.File.Filed}
}

func (h *fileHost) Files(ctx context.Context, in string) (out []depot.Held, err error) {
	u, ok := h.user.(Filer)
	if !ok {
		return nil, nil
	}
	list, err := u.Files(ctx, ConversationID(in))
	for _, m := range list {
		if m.File.Complete {
			out = append(out, heldOf(m))
		}
	}
	return out, err
}

func (h *fileHost) SendFile(ctx context.Context, to string, f depot.Held, once string, r io.Reader) (string, error) {
	if u, ok := h.user.(Filer); ok {
		id, err := u.SendTyped(ctx, ConversationID(to), File{Name: f.Name, MediaType: f.Type, ContentID: f.ContentID, QuickPic: f.QuickPic}, once, r)
		return string(id), err
	}
	id, err := h.user.SendFile(ctx, ConversationID(to), f.Name, once, r)
	return string(id), err
}

// A fileAttacher is a User that can store the file of an item as a saved file, which reaches later
// members and ends with the item.
type fileAttacher interface {
	// Attach takes the id of a message that has the file already, or "".
	Attach(ctx context.Context, item ItemDraft, f File, source MessageID, r io.Reader) error
}

func (h *fileHost) Attach(ctx context.Context, in string, f mission.File, source string, r io.Reader) error {
	u, ok := h.user.(fileAttacher)
	if !ok {
		return errors.ErrUnsupported
	}
	item := ItemDraft{To: ConversationID(in), Space: f.Space, Key: f.Hash}
	return u.Attach(ctx, item, File{Name: f.Name, MediaType: f.Type, ContentID: f.Hash}, MessageID(source), r)
}

func (h *fileHost) OpenFile(ctx context.Context, id string) (io.ReadCloser, error) {
	return h.user.OpenFile(ctx, MessageID(id))
}

// Tracks returns the tracks of the person with the given uid, or all tracks if uid is empty. A
// person is matched by any of their uids. The user is also matched by the uid of one of their
// connected devices.
func (h *fileHost) Tracks(ctx context.Context, uid string, span mission.Span) (out []geo.Feature, err error) {
	u, ok := h.user.(Tracker)
	if !ok {
		return nil, nil
	}
	own := slices.ContainsFunc(h.clients.all(), func(c *client) bool { device, _, _ := c.identity(); return device == uid })
	list, err := u.Tracks(ctx, span.Start, span.End)
	for _, t := range list {
		if uid == "" || strings.HasPrefix(h.registry.uids.Owner(uid), uidOf(t.Who.ID)) || own && t.Who.ID == h.self.ID {
			out = append(out, geo.Way(uidOf(t.Who.ID), t.Who.Name, t.Points))
		}
	}
	return out, err
}
