package tak

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"outrider/atak/feed"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/store/keep"
)

// A node has at most one connection to a TAK server. It holds a private key, so it is stored
// encrypted like the gateway user's credential, and not in the settings.

func (d *Deps) serverPath() string { return filepath.Join(d.Folder, "server") }

func (d *Deps) serverKey() [32]byte {
	return identity.Derive(d.Key.Seed(), identity.LabelTAKGateway, []byte("server"))
}

var errServerDamaged = errors.New("the stored connection cannot be read; run outrider atak connect again")

// loadServer returns the feed of the stored connection, or nil if there is none.
func (d *Deps) loadServer() (*feed.Feed, error) {
	raw, err := os.ReadFile(d.serverPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		raw, err = identity.Open(d.serverKey(), raw, identity.LabelTAKGateway.Prefix())
	}
	var c *feed.Connection
	if err != nil || json.Unmarshal(raw, &c) != nil {
		return nil, errServerDamaged
	}
	if c == nil {
		return nil, nil
	}
	return d.feedOf(c)
}

func (d *Deps) feedOf(c *feed.Connection) (*feed.Feed, error) {
	settings := d.Settings // for the default rate of the node's link profile
	settings.ATAK.Feeds = []string{c.Entry}
	specs := settings.Feeds()
	if len(specs) == 0 {
		return nil, errServerDamaged
	}
	return &feed.Feed{Spec: specs[0], Connection: c, Pins: d.Folder}, nil
}

// saveServer overwrites the stored connection. Nil means none.
func (s *Service) saveServer(c *feed.Connection) error {
	d := &s.deps
	raw, err := json.Marshal(c)
	if err == nil {
		err = keep.Supersede(d.serverPath(), identity.Seal(d.serverKey(), raw, identity.LabelTAKGateway.Prefix()), d.Shelf)
	}
	return err
}

// restartFeed applies the stored connection. It also brings back a feed that has left its server in vain.
func (s *Service) restartFeed() {
	if b := s.Current(); b != nil {
		b.server.load(&s.deps)
	}
}

// connectServer connects the node to a TAK server. It contacts the server only with the gateway
// user's password, and changes no setting if the server refuses.
func (s *Service) connectServer(ctx context.Context, q wire.NewTAKServer) error {
	s.connecting.Lock()
	defer s.connecting.Unlock()
	g, err := (&Bridge{node: s.deps}).grant(ctx, NewTAKClient{Name: q.Name, Password: []byte(q.Password)}) // the real one may be off
	if err != nil {
		return err
	}
	if err := os.MkdirAll(s.deps.Folder, 0o700); err != nil {
		return err
	}
	c, err := feed.Setup{
		Files: q.Files, FilePassword: q.FilePassword, Login: q.Login, LoginPassword: q.LoginPassword,
		Address: q.Address, FilesPort: q.FilesPort, EnrollPort: q.EnrollPort, Pin: q.Pin, Room: q.Room, Pins: s.deps.Folder,
		Now: s.deps.credentialTime,
	}.Connect(ctx)
	if err != nil {
		return &refusal{chat.ErrInvalid, err.Error(), "see outrider help headquarters"}
	}
	if err := s.checkOtherFeeds(c, g); err != nil {
		return err
	}
	if s.Current() == nil {
		if err := s.SetEnabled(ctx, true, true); err != nil {
			return err
		}
	}
	defer s.restartFeed()
	if b := s.Current(); b != nil && !b.keepsServerAndUser(c, g) {
		b.server.leave() // while the old user's credential is valid
	}
	if _, err := s.Gateway(ctx, wire.NewTAKClient{Name: q.Name, Password: q.Password}); err != nil {
		return err
	}
	return s.saveServer(c)
}

// keepsServerAndUser reports whether a new connection has the address and the gateway user of the current one.
func (b *Bridge) keepsServerAndUser(c *feed.Connection, g grant) bool {
	next, err := b.node.feedOf(c)
	if err != nil {
		return false
	}
	current := b.server.loaded()
	old, err := b.gatewayCredential()
	return err == nil && old.User == g.cred.User && current != nil && current.Remote == next.Remote
}

// checkOtherFeeds refuses a connection that would duplicate a feed of the settings, or change its user.
func (s *Service) checkOtherFeeds(c *feed.Connection, g grant) error {
	f, err := s.deps.feedOf(c)
	if err != nil {
		return err
	}
	others := s.deps.Settings.Feeds()
	if slices.ContainsFunc(others, func(o feed.Spec) bool { return o.Remote == f.Remote }) {
		return &refusal{chat.ErrState, "a feed in atak.feeds is connected to that server already", "remove it from the settings, and restart the node"}
	}
	old, err := (&Bridge{node: s.deps}).gatewayCredential()
	if err == nil && len(others) > 0 && old.User != g.cred.User {
		return &refusal{chat.ErrState, "this node's feeds have another gateway user", "connect as that user, or change it first with outrider atak gateway"}
	}
	return nil
}

func (s *Service) disconnectServer() error {
	s.connecting.Lock()
	defer s.connecting.Unlock()
	if f, err := s.deps.loadServer(); f == nil && err == nil {
		return nil
	}
	defer s.restartFeed()
	if b := s.Current(); b != nil {
		b.server.leave()
	}
	return s.saveServer(nil)
}

func (s *Service) serverStatus() wire.TAKServer {
	if b := s.Current(); b != nil {
		return b.server.status()
	}
	var stopped serverFeed
	stopped.load(&s.deps)
	out := stopped.status()
	if out.Address != "" {
		out.Fault = "the TAK bridge is off; run outrider atak on"
	}
	return out
}
