package atak

import (
	"context"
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
	spool = depot.Spool
	entry = depot.Entry
)

// A User may have had other spool keys before.
type formerKeys interface{ EarlierSpoolKeys() [][32]byte }

// A User may have a key for each message with a file: see depot.Spool.MessageKey.
type messageKeys interface {
	MessageKey(id string) ([32]byte, error)
}

// openSpool opens the spool of a user.
func (s *Server) openSpool(user User) (*spool, error) {
	var earlier [][32]byte
	if had, ok := user.(formerKeys); ok {
		earlier = had.EarlierSpoolKeys()
	}
	sp, err := depot.OpenSpool(filepath.Join(s.spoolDir(), string(user.Self().ID)), s.cfg.Now, user.SpoolKey(), earlier...)
	if err != nil {
		return nil, err
	}
	sp.Room = s.cfg.Room
	if keys, ok := user.(messageKeys); ok {
		sp.MessageKey = keys.MessageKey
	}
	return sp, nil
}

func (s *Server) spoolDir() string { return filepath.Join(s.cfg.Dir, "spool") }

// sweepSpools deletes old files of all users, hourly until ctx ends.
func (s *Server) sweepSpools(ctx context.Context) error {
	for {
		if err := depot.SweepAll(s.spoolDir(), s.cfg.Now); err != nil {
			s.log.Warn("atak: sweep files", "err", err)
		}
		select {
		case <-time.After(time.Hour):
		case <-ctx.Done():
			return nil
		}
	}
}

// A Filer is a User that also has the files of its conversations.
type Filer interface {
	// SendTyped is SendFile for what is no data package.
	SendTyped(ctx context.Context, to ConversationID, f File, once string, r io.Reader) (MessageID, error)
	// Files lists the messages with a file in a conversation, the user's own too.
	Files(ctx context.Context, in ConversationID) ([]Message, error)
}

// A Tracker is a User that also knows the ways that live positions have taken.
type Tracker interface {
	// Tracks returns one for each device, the user's own too. A zero time is no limit.
	Tracks(ctx context.Context, since, until time.Time) ([]Track, error)
}

// A Track is the way of one device, the oldest point first. It has a point at least.
type Track struct {
	Who    Person
	Points []geo.Point
}

func heldOf(m Message) depot.Held {
	return depot.Held{ID: string(m.ID), Name: m.File.Name, Type: m.File.MediaType, Size: m.File.Size, Sender: m.Peer.Name}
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
	if u, ok := h.user.(Filer); ok && f.Type != depot.PackageType {
		id, err := u.SendTyped(ctx, ConversationID(to), File{Name: f.Name, MediaType: f.Type}, once, r)
		return string(id), err
	}
	id, err := h.user.SendFile(ctx, ConversationID(to), f.Name, once, r)
	return string(id), err
}

func (h *fileHost) OpenFile(ctx context.Context, id string) (io.ReadCloser, error) {
	return h.user.OpenFile(ctx, MessageID(id))
}

// Tracks finds those of a person by any of their uids, the user's also by that of a device.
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
