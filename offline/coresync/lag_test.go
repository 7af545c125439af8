package coresync

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"outrider/field-tests/core"
	"outrider/field-tests/tier"
	"outrider/mesh/bundle"
)

// ownCore is a core for a test that stops its servers.
type ownCore struct {
	*Dev
	t     testing.TB
	bin   string
	procs [devServers]*exec.Cmd
}

func newOwnCore(t testing.TB) *ownCore {
	t.Helper()
	tier.Needs(t, "nats-server")
	bin, err := core.Server()
	if err != nil {
		t.Fatal(err)
	}
	d, err := makeDev(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return &ownCore{Dev: d, t: t, bin: bin}
}

func (c *ownCore) start(i int) {
	c.t.Helper()
	cmd := exec.Command(c.bin, "-c", c.confFile(i))
	log, err := os.OpenFile(c.path("log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		c.t.Fatal(err)
	}
	defer log.Close()
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.procs[i] = cmd
	c.t.Cleanup(func() { c.kill(i) })
}

func (c *ownCore) kill(i int) {
	if c.procs[i] != nil {
		_ = c.procs[i].Process.Kill()
		_ = c.procs[i].Wait()
		c.procs[i] = nil
	}
}

// leaders makes one server lead all streams, and returns which.
func (c *ownCore) leaders(service *MailboxService) (leader int) {
	c.t.Helper()
	leads := func(stream string) string {
		st, err := service.stream(patiently(c.t), stream)
		if err != nil {
			return ""
		}
		return st.CachedInfo().Cluster.Leader
	}
	name := ""
	until(c.t, "one leader of all", func() bool {
		if name = leads(streamBox); name != "" && leads(streamFiles) == name {
			return true
		}
		_, _ = service.js.Conn().Request("$JS.API.STREAM.LEADER.STEPDOWN."+streamFiles, fmt.Appendf(nil, `{"placement":{"preferred":%q}}`, name), time.Second)
		return false
	})
	return int(name[len("core-n")] - '1')
}

// TestCoreInTrouble: servers that lose the mailbox service's key, then their room, then
// their leader.
func TestCoreInTrouble(t *testing.T) {
	t.Parallel()
	c := newOwnCore(t)
	conf, err := c.Add("a")
	if err != nil {
		t.Fatal(err)
	}
	for i := range devServers {
		c.start(i)
	}
	service, _ := c.instance(false)
	t.Run("without the desk's key", func(t *testing.T) { verdictKeyMissing(t, c, service, conf) })
	t.Run("full", func(t *testing.T) { fullCore(t, c, service, conf) })
	t.Run("proposed", func(t *testing.T) { presentIsStored(t, c, service, conf) })
}

// accounts changes what the servers know of who may do what, and returns how
// it was.
func (c *ownCore) accounts(old, new string) (before []byte) {
	c.t.Helper()
	before, err := os.ReadFile(c.path("accounts.conf"))
	if err != nil {
		c.t.Fatal(err)
	}
	after := strings.Replace(string(before), old, new, 1)
	if after == string(before) {
		c.t.Fatalf("the accounts do not name %s", old)
	}
	if err := errors.Join(c.write("accounts.conf", []byte(after), 0o600), c.reload()); err != nil {
		c.t.Fatal(err)
	}
	return before
}

// An operator edits the accounts, and for a while the mailbox service's key is not among
// them. When it is again, nodes reach the core.
func verdictKeyMissing(t *testing.T, c *ownCore, service *MailboxService, conf Config) {
	other, err := c.writeSeed("other.seed")
	if err != nil {
		t.Fatal(err)
	}
	before := c.accounts(c.state.Desk, other)
	until(t, "the desk to be refused by each server again and again", func() bool {
		log, err := os.ReadFile(c.path("log"))
		return err != nil || strings.Count(string(log), "authentication error") > 3*devServers || service.js.Conn().IsClosed()
	})
	if err := errors.Join(c.write("accounts.conf", before, 0o600), c.reload()); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, _, err := running(t, conf).Up(ctx); err != nil {
		t.Error("no node reaches the core any more")
	}
}

// A full core refuses what it has already, which counts as there all the same.
// FLASH is stored, and its receipt. When the operator gives the core more room, the
// rest goes.
func fullCore(t *testing.T, c *ownCore, service *MailboxService, conf Config) {
	ctx := patiently(t)
	st, err := service.stream(ctx, streamBox)
	if err != nil {
		t.Fatal(err)
	}
	room := int64(st.CachedInfo().State.Bytes) + 100_000
	if _, err := service.js.UpdateStream(ctx, resized(st.CachedInfo().Config, room, room)); err != nil {
		t.Fatal(err)
	}
	e := running(t, conf)
	first := mail(t, newTag(), 30_000)
	put(t, e, Item{Bundle: &first})
	var rest sync.WaitGroup
	for range 10 {
		m := mail(t, newTag(), 30_000)
		rest.Go(func() {
			if _, err := e.Put(ctx, Item{Bundle: &m}); err != nil {
				t.Error(err)
			}
		})
	}
	until(t, "the core to be full", func() bool { return e.Status().Full })
	if f := put(t, running(t, conf), Item{Bundle: &first}); f != Present {
		t.Errorf("what the core has already: fate %d", f)
	}
	release := holdQueue(e)
	for _, flash := range []bundle.Bundle{
		urgent(t, letter(t, newTag(), bundle.KindMessage, make([]byte, 500))), urgent(t, letter(t, newTag(), bundle.KindMessage, make([]byte, 60_000))),
		letter(t, newTag(), bundle.KindEpoch, make([]byte, 2000)), // without it FLASH cannot be read
	} {
		earlier := flash // a purge record of flash itself would delete it before it is counted
		earlier.Payload = []byte("earlier")
		record := bundle.NewPurgeRecord(earlier, aKey)
		put(t, e, Item{Bundle: &flash})
		other := running(t, conf) // a node that does not know yet
		holdQueue(other)
		put(t, other, Item{Purge: &record})
		if !e.Status().Full {
			t.Errorf("the core is not full after a FLASH of %d bytes", len(flash.Payload))
		}
		for _, subject := range []string{boxSubject(flash.Header.Tag, flash.ID()), purgeSubject(record)} {
			if n, err := c.Count(ctx, subject); err != nil || n != 1 {
				t.Errorf("%s: the core has %d, %v", subject, n, err)
			}
		}
	}
	revocation := letter(t, newTag(), bundle.KindControl, make([]byte, 20_000))
	put(t, e, Item{Bundle: &revocation, Urgent: true})
	if err := service.makeStreams(ctx); err != nil { // as at the start of a mailbox service with more room
		t.Fatal(err)
	}
	release()
	rest.Wait()
}

// holdQueue takes the first place in the queue for a full core until release is
// called. A message that is stored meanwhile has not waited for its turn.
func holdQueue(e *Edge) (release func()) {
	q, first := e.gates[streamBox], &spaceWaiter{precedence: bundle.Flash}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = slices.Insert(q.waiting, 0, first)
	return func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.remove(first)
		q.wake()
	}
}

// urgent is the same bundle as a FLASH message.
func urgent(t *testing.T, b bundle.Bundle) bundle.Bundle {
	t.Helper()
	h := b.Header
	h.Precedence = bundle.Flash
	b, err := bundle.New(h, b.Payload, 0)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// What a leader has only proposed it refuses as present. When the proposal dies
// with it, the bundle, the purge record and the chunk that a node was told are
// present go up again, and are there when Put returns.
func presentIsStored(t *testing.T, c *ownCore, service *MailboxService, conf Config) {
	leader := c.leaders(service)
	alone := conf
	alone.Servers = []string{c.Servers()[leader]}
	first, second := running(t, alone), running(t, alone)
	for _, e := range []*Edge{first, second} {
		warm := mail(t, newTag(), 10)
		put(t, e, Item{Bundle: &warm})
		s, err := e.session(patiently(t))
		if err != nil {
			t.Fatal(err)
		}
		s.feeds.Store(false) // no batches: the mailbox service may lose its server next
	}
	for i := range devServers {
		if i != leader {
			c.kill(i)
		}
	}
	_, chunks := file(t, 1000)
	gone, purged := mail(t, newTag(), 1000), mail(t, newTag(), 10)
	record := bundle.NewPurgeRecord(purged, aKey)
	items := []Item{{Bundle: &gone}, {Purge: &record}, {Chunk: &chunks[0]}}
	proposed, end := context.WithTimeout(t.Context(), time.Second)
	defer end()
	var puts sync.WaitGroup
	for _, it := range items {
		puts.Go(func() {
			if _, err := first.Put(proposed, it); err == nil {
				t.Error("a leader without followers has stored something")
			}
		})
	}
	puts.Wait()
	live, err := second.session(patiently(t))
	if err != nil {
		t.Fatal(err)
	}
	before := live.acked.Load()
	for _, it := range items {
		puts.Go(func() { put(t, second, it) })
	}
	until(t, "all to be refused as present", func() bool { return live.acked.Load() >= before+uint64(len(items)) })
	c.kill(leader)
	for i := range devServers {
		if i != leader {
			c.start(i)
		}
	}
	warm := mail(t, newTag(), 10)
	put(t, running(t, conf), Item{Bundle: &warm}) // a new leader has begun its term
	c.start(leader)
	puts.Wait()
	for _, subject := range []string{boxSubject(gone.Header.Tag, gone.ID()), purgeSubject(record), chunkSubject(first.Node(), chunks[0].Blob.Root, 0)} {
		if n, err := c.Count(patiently(t), subject); err != nil || n != 1 {
			t.Errorf("%s: the core has %d, %v", subject, n, err)
		}
	}
}

// behindServer is a server that does not have anything yet.
type behindServer struct{ jetstream.JetStream }

type behindStream struct{ jetstream.Stream }

func (b behindServer) Stream(ctx context.Context, name string) (jetstream.Stream, error) {
	st, err := b.JetStream.Stream(ctx, name)
	return behindStream{st}, err
}

// Its clock is ahead by a day.
func (b behindStream) CachedInfo() *jetstream.StreamInfo {
	info := *b.Stream.CachedInfo()
	info.TimeStamp = info.TimeStamp.Add(24 * time.Hour)
	return &info
}

func (behindStream) GetLastMsgForSubject(context.Context, string) (*jetstream.RawStreamMsg, error) {
	return nil, jetstream.ErrMsgNotFound
}

// What a server that lags behind does not have the mailbox service gets from the leader. The
// time it tells is that of the servers.
func TestCoreLaggingServer(t *testing.T) {
	a, ctx := edge(t, "lag-a"), patiently(t)
	m := mail(t, newTag(), 100)
	d, chunks := file(t, 1000)
	r := bundle.NewPurgeRecord(mail(t, newTag(), 100), aKey)
	for _, it := range []Item{{Bundle: &m}, {Purge: &r}, {Chunk: &chunks[0]}} {
		put(t, a, it)
	}
	service, err := cluster(t).service(slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	nc, err := service.connect()
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	service.js = behindServer{service.js}
	hello, err := service.dispatch(ctx, a.Node(), question{Ask: askHello})
	if ahead := time.Until(time.Unix(0, hello.Now)); err != nil || ahead < 23*time.Hour {
		t.Errorf("the core's clock is not that which stamps its messages: %v ahead, %v", ahead, err)
	}
	other := mail(t, newTag(), 100)
	id, no := m.ID(), other.ID()
	purge, err := parseBox(purgeSubject(r))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		what string
		q    question
		want uint8
	}{
		{"a bundle", question{Ask: askCheck, Tag: m.Header.Tag[:], ID: id[:]}, 0},
		{"a listed bundle", question{Ask: askBox, Name: boxName{tag: m.Header.Tag, id: id}.pack()}, 0},
		{"a purge record", question{Ask: askBox, Name: purge.pack()}, 0},
		{"a chunk", question{Ask: askChunk, Root: d.Root[:], Node: a.Node()}, 0},
		{"a bundle that is nowhere", question{Ask: askCheck, Tag: other.Header.Tag[:], ID: no[:]}, verdictAbsent},
		{"a chunk that is nowhere", question{Ask: askChunk, Root: d.Root[:], Node: a.Node(), Index: 1}, verdictAbsent},
	} {
		if got, err := service.dispatch(ctx, a.Node(), c.q); err != nil || got.Verdict != c.want || (c.want == 0 && c.q.Ask != askCheck) != (len(got.Data) > 0) {
			t.Errorf("%s: verdict %d, %d bytes, %v", c.what, got.Verdict, len(got.Data), err)
		}
	}
}

// electingServer drops the first question, as servers do while they choose a leader.
type electingServer struct {
	jetstream.JetStream
	asked int
}

func (e *electingServer) Stream(ctx context.Context, name string) (jetstream.Stream, error) {
	if e.asked++; e.asked == 1 {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return e.JetStream.Stream(ctx, name)
}

func TestDeskAsksAgainAfterAnElection(t *testing.T) {
	t.Parallel()
	service, err := cluster(t).service(slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	nc, err := service.connect()
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	service.js = &electingServer{JetStream: service.js}
	ctx, cancel := context.WithTimeout(t.Context(), serviceTimeout)
	defer cancel()
	if hello, err := service.dispatch(ctx, edge(t, "election").Node(), question{Ask: askHello}); err != nil || hello.Now == 0 {
		t.Errorf("a question that the servers dropped is not answered: %v", err)
	}
}

func TestQuestionToLeaderlessServersIsRepeated(t *testing.T) {
	t.Parallel()
	says := []error{nats.ErrNoResponders, &jetstream.APIError{Code: 503, ErrorCode: codeClusterUnavailable}, jetstream.ErrStreamNotFound, nil}
	asked := 0
	_, err := retryUntilAnswered(t.Context(), func(context.Context) (int, error) {
		asked++
		return 0, says[asked-1]
	})
	if !errors.Is(err, jetstream.ErrStreamNotFound) || asked != 3 {
		t.Errorf("%v after %d questions, want the first answer that a leader gave", err, asked)
	}
}
