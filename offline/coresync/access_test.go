package coresync

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"outrider/field-tests/core"
	"outrider/field-tests/scenario"
	"outrider/field-tests/tier"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/offline/roster"
)

func succeed(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A smallCore is a provisioned core of one server with small streams, and credentials for the
// nodes a and b of one network.
type smallCore struct {
	t       *testing.T
	dir     string
	cfg     MailboxConfig
	server  *exec.Cmd
	service *MailboxService
	stop    func() // ends the service
	roster  *roster.Roster
	admin   identity.PrivateKey
}

type systemClock struct{}

func (systemClock) Now() time.Time { return time.Now() }
func (systemClock) Trusted() bool  { return true }

func newSmallCore(t *testing.T) *smallCore {
	tier.Needs(t, "nats-server")
	t.Parallel()
	c := &smallCore{t: t, dir: filepath.Join(t.TempDir(), "core"), admin: identity.PrivateKeyFromSeed([32]byte{1})}
	ports, err := scenario.FreePorts("127.0.0.1", 1)
	succeed(t, err)
	_, err = Provision(c.dir, Plan{Servers: []string{fmt.Sprint("127.0.0.1:", ports[0])}, Nodes: []string{"a", "b"}, BoxGB: 1, FilesGB: 1})
	succeed(t, err)
	c.startServer()
	c.cfg, err = ReadMailboxConfig(c.server.Dir)
	succeed(t, err)
	c.cfg.BoxBytes, c.cfg.FilesBytes = 1e6, 4e6
	c.cfg.ServerDir, c.cfg.QuotaPercent = c.server.Dir, 5
	c.startService()

	now := time.Now().Truncate(time.Minute)
	root, key, err := identity.CreateRoot("eagle", identity.PresetStandard, now)
	succeed(t, err)
	cert, err := key.IssueAdmin(root.ID(), identity.Certificate{Key: c.admin.Public(), Roles: identity.RoleAdmin, NotBefore: now, NotAfter: now.AddDate(1, 0, 0)})
	succeed(t, err)
	c.roster = roster.New(root, []identity.NetworkSecret{{Generation: 1, Secret: [32]byte{1}}}, systemClock{}, slog.New(slog.DiscardHandler))
	c.apply(roster.Certificate(identity.Chain{cert}))
	return c
}

func (c *smallCore) apply(o roster.Object) {
	payload, err := c.roster.Seal(o)
	succeed(c.t, err)
	succeed(c.t, c.roster.Apply(payload))
}

func (c *smallCore) startServer() {
	bin, err := core.Server()
	succeed(c.t, err)
	server := exec.CommandContext(c.t.Context(), bin, "-c", "nats-server.conf")
	server.Dir = filepath.Join(c.dir, "server1")
	server.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	succeed(c.t, server.Start())
	c.t.Cleanup(func() { _ = server.Wait() })
	c.server = server
}

func (c *smallCore) startService() {
	service, err := NewMailboxService(c.cfg, slog.New(slog.DiscardHandler))
	succeed(c.t, err)
	ctx, cancel := context.WithCancel(c.t.Context())
	ready, ended := make(chan struct{}), make(chan error, 1)
	go func() { ended <- service.Run(ctx, func() { close(ready) }) }()
	c.service = service
	c.stop = sync.OnceFunc(func() {
		cancel()
		<-ended
	})
	select {
	case <-ready:
		c.t.Cleanup(c.stop)
	case err := <-ended:
		c.t.Fatal(err)
	}
}

// edge connects with the named credentials as a mesh node, and waits until they are registered.
func (c *smallCore) edge(name string, node identity.NodeID) *Edge {
	in := keyDir{filepath.Join(c.dir, "nodes", name, "core")}
	root := c.roster.Root()
	e := running(c.t, Config{
		Servers: c.cfg.Servers, Pins: c.cfg.Pins, SeedFile: in.path("node.seed"), CertFile: in.path("node.crt"), KeyFile: in.path("node.key"),
		Member: &Membership{Network: root.ID(), Root: root.Key(), Node: node, Proofs: c.roster.Proofs, Changed: c.roster.Changed},
	})
	until(c.t, "the registration of "+name, func() bool { return c.service.access.registered(e.Node()) })
	return e
}

// awaitForbidden waits until the server itself refuses a session a subject.
func awaitForbidden(t *testing.T, s *session, stream, subject string) {
	t.Helper()
	until(t, "the server to forbid "+subject, func() bool {
		_, err := s.publish(patiently(t), stream, subject, nil)
		return errors.Is(err, errNotPermitted)
	})
}

func TestCoreShutsARevokedNodeOut(t *testing.T) {
	c := newSmallCore(t)
	kept, lost := c.edge("a", identity.NodeID{1}), c.edge("b", identity.NodeID{2})
	s, err := lost.open(patiently(t), lost.cfg.Ways[0], nil) // asks the service nothing more, and so stays connected
	succeed(t, err)
	defer s.nc.Close()
	revocation, err := c.roster.Revoke(c.admin, time.Now(), identity.PublicKey{2})
	succeed(t, err)
	c.apply(revocation)
	awaitForbidden(t, s, streamBox, boxSubject(newTag(), bundle.ID{}))
	awaitForbidden(t, s, streamFiles, "or.f."+s.node+".x.0")
	awaitForbidden(t, s, streamBox, "$JS.API.CONSUMER.MSG.NEXT.BOX."+s.node)
	wantErr(t, s.hello(), errRevoked)

	t.Log("the revocation outlasts the loss of the stream, a restart, and another node id")
	succeed(t, c.service.js.DeleteStream(patiently(t), streamAccess))
	succeed(t, c.service.access.sync(patiently(t), c.service.js))
	c.stop()
	c.startService()
	wantErr(t, s.hello(), errRevoked)
	renamed := c.edge("b", identity.NodeID{3})
	until(t, "the refusal", func() bool { return errors.Is(renamed.Status().Error, errRevoked) })
	put(t, kept, Item{Bundle: new(mail(t, newTag(), 10_000))})

	t.Log("removed credentials cannot even connect")
	_, err = RemoveNode(c.dir, "b")
	succeed(t, err)
	until(t, "the server to disconnect the node", s.nc.IsClosed)
	_, err = RemoveNode(c.dir, "b")
	wantErr(t, err, ErrNoNode)
	put(t, kept, Item{Bundle: new(mail(t, newTag(), 100))})
}

func TestOneNodeCannotFillTheCore(t *testing.T) {
	c := newSmallCore(t)
	greedy, other := c.edge("a", identity.NodeID{1}), c.edge("b", identity.NodeID{2})
	s, err := greedy.session(patiently(t))
	succeed(t, err)
	_, chunks := file(t, 7*512<<10)
	for _, chunk := range chunks[:6] {
		_, err := s.publish(patiently(t), streamFiles, chunkSubject(s.node, chunk.Blob.Root, chunk.Index), chunk.append(nil))
		succeed(t, err)
	}
	tag := newTag()
	var stored []Item
	store := func() {
		it := Item{Bundle: new(mail(t, tag, 50_000))}
		put(t, greedy, it)
		stored = append(stored, it)
	}
	for range 15 {
		store()
	}
	awaitForbidden(t, s, streamBox, boxSubject(tag, bundle.ID{}))
	awaitForbidden(t, s, streamFiles, "or.f."+s.node+".x.0")
	store()
	until(t, "the quota to be used up", func() bool { return c.service.overQuota(s.node, 1) })

	t.Log("the quota outlasts a restart, and stops neither FLASH nor other nodes")
	c.stop()
	c.startService()
	until(t, "the quota to be used up again", func() bool { return c.service.overQuota(s.node, 1) })
	_, err = greedy.send(patiently(t), s, chunkMessage(t.Context(), storedChunk{s.node, chunks[6].Blob.Root, 6}, chunks[6].append(nil)))
	wantErr(t, err, errQuota)
	text, result := Item{Bundle: new(mail(t, tag, 100))}, make(chan error, 1)
	ctx := patiently(t)
	go func() {
		_, err := greedy.Put(ctx, text)
		result <- err
	}()
	until(t, "the refusal of a text", func() bool { return !greedy.TakesMail() })
	put(t, greedy, withPrecedence(t, tag, bundle.Flash))
	put(t, other, Item{Bundle: new(mail(t, tag, 10_000))})
	_, small := file(t, 20_000)
	put(t, other, Item{Chunk: &small[0]})

	t.Log("deliveries end the rationing, and the refused text is stored")
	for _, it := range stored {
		put(t, other, purgeOf(it))
	}
	succeed(t, <-result)
	until(t, "the permission to return", func() bool {
		_, err := s.publish(ctx, streamBox, boxSubject(tag, bundle.ID{}), nil)
		return err == nil
	})
}

func FuzzAccess(f *testing.F) {
	node, key := "U"+strings.Repeat("A", 55), serviceKey("the key of this core")
	other := serviceKey("the key of another core")
	record, err := identity.Marshal(accessRecord{Node: node, Binding: make([]byte, bindingBytes)})
	succeed(f, err)
	f.Add(string(other.mac("access", record)) + string(record))
	f.Add(key.stamp(key.uploader(node), "another subject"))
	f.Add(accountsConf("", "", map[string]string{"a": node}))
	f.Fuzz(func(t *testing.T, text string) {
		log := newAccessLog(key, 1)
		log.apply([]byte(text))
		if got := len(log.records); got != 0 {
			t.Errorf("a message without the MAC added %d records, want 0", got)
		}
		if got := key.readStamp(text, "subject"); got != (uploader{}) {
			t.Errorf("a false stamp charges %x, want nobody", got)
		}
		got := withhold(withhold(text, publishAllowed), func(string) []string { return nil })
		if got != text && !strings.Contains(text, withheldMark) {
			t.Errorf("restored accounts = %q, want %q", got, text)
		}
	})
}
