package hq

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime/multipart"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/atak/cot"
	"outrider/atak/internal/uplink"
	"outrider/atak/stream"
	"outrider/atak/tak"
	"outrider/field-tests/takserver"
)

var (
	alice   = party{"OUTRIDER-a", "alice"}
	bob     = party{"OUTRIDER-b", "bob"}
	command = party{"ANDROID-c", "COMMAND"}
)

// A fakeNode is a gateway user in memory, with a feed that can be cut.
type fakeNode struct {
	name   string
	server *takserver.Server
	path   *takserver.Path
	*Gateway
	stop func()

	mu       sync.Mutex
	members  []Member
	messages []Message
	tables   map[string]map[string]string
	log      []string
	noFiles  bool
	wakeUps  atomic.Int64
	feedEnds atomic.Int64
	// intercept, if set, gets each HTTPS request. It returns a status, or 0 to let the server answer.
	intercept atomic.Pointer[func(*http.Request) int]

	emergencies *Emergencies
	stored      storedEmergencies

	oneConnection atomic.Bool // the server accepts only the feed's
}

func (n *fakeNode) lock() func() {
	n.mu.Lock()
	return n.mu.Unlock
}

func (n *fakeNode) Self() string          { return n.name }
func (n *fakeNode) Done() <-chan struct{} { return nil }
func (n *fakeNode) Store() Store          { return n }

func (n *fakeNode) Ended() bool {
	n.wakeUps.Add(1) // the loop asks before each wait
	return false
}

func (n *fakeNode) Get(table, key string) string { return n.All(table)[key] }

func (n *fakeNode) All(table string) map[string]string {
	defer n.lock()()
	return maps.Clone(n.tables[table])
}

func (n *fakeNode) SetAll(table string, values map[string]string) {
	defer n.lock()()
	if n.tables[table] == nil {
		n.tables[table] = map[string]string{}
	}
	maps.Copy(n.tables[table], values)
}

func (n *fakeNode) Members(context.Context) ([]Member, error) {
	defer n.lock()()
	return slices.Clone(n.members), nil
}

func (n *fakeNode) Allows(uid string) (member, positions bool) {
	defer n.lock()()
	member = slices.ContainsFunc(n.members, func(m Member) bool { return m.UID == uid })
	return member, member
}

func (n *fakeNode) history() []Message {
	defer n.lock()()
	return slices.Clone(n.messages)
}

func (n *fakeNode) History(_ context.Context, visit func(Message)) error {
	for _, m := range n.history() {
		visit(m)
	}
	return nil
}

func (n *fakeNode) Message(_ context.Context, id string) (Message, error) {
	for _, m := range n.history() {
		if m.ID == id {
			return m, nil
		}
	}
	return Message{ID: id}, ErrGone
}

func hashOf(s string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(s))) }

func (n *fakeNode) Package(_ context.Context, id, name string) (Package, error) {
	return Package{io.NopCloser(strings.NewReader(id)), name, hashOf(id), int64(len(id))}, nil
}

func (n *fakeNode) note(words ...any) error {
	defer n.lock()()
	n.log = append(n.log, fmt.Sprintln(words...))
	return nil
}

func (n *fakeNode) Confirm(_ context.Context, id string, read bool) error {
	return n.note("confirm", id, read)
}

func (n *fakeNode) SendText(ctx context.Context, member, text, once string) (string, error) {
	if _, err := n.Message(ctx, once); err == nil {
		return once, nil
	}
	n.receive(Message{ID: once, Peer: member, Text: text, Out: true, File: strings.Contains(text, ".zip")})
	return once, n.note(member, text)
}

func (n *fakeNode) SendFile(ctx context.Context, member, name, _, once string, r io.Reader) (string, error) {
	body, err := io.ReadAll(r)
	if err != nil {
		return "", err
	}
	return n.SendText(ctx, member, name+" "+string(body), once)
}

func (n *fakeNode) SendObject(_ context.Context, member string, e cot.Event) error {
	return n.note(member, "object", e.UID)
}

func (n *fakeNode) SendContacts(_ context.Context, member string, callsigns []string) error {
	return n.note(member, "contacts", callsigns)
}

func (n *fakeNode) receive(m Message) {
	defer n.lock()()
	m.Version, m.Sent = m.ID, time.Now()
	n.messages = append(n.messages, m)
	n.Changed(m.ID)
}

// change edits the messages that contain a text.
func (n *fakeNode) change(text string, edit func(*Message)) {
	defer n.lock()()
	for i, m := range n.messages {
		if strings.Contains(m.Text, text) {
			edit(&n.messages[i])
			n.Changed(m.ID)
		}
	}
}

func (n *fakeNode) lines() []string {
	defer n.lock()()
	return slices.Clone(n.log)
}

func newNode(t *testing.T, s *takserver.Server, name string) *fakeNode {
	n := &fakeNode{name: name, server: s, path: &takserver.Path{Server: s}, tables: map[string]map[string]string{}, members: []Member{{UID: alice.UID, Name: alice.Callsign, Shared: true}, {UID: bob.UID, Name: bob.Callsign, Shared: true}}}
	n.start(t)
	return n
}

func (n *fakeNode) dialFiles(context.Context) (net.Conn, error) {
	defer n.lock()()
	if n.noFiles {
		return nil, errors.New("unreachable")
	}
	near, far := net.Pipe()
	go func() {
		defer far.Close()
		if req, err := http.ReadRequest(bufio.NewReader(far)); err == nil {
			w := httptest.NewRecorder()
			n.serveHTTP(w, req)
			_ = w.Result().Write(far)
		}
	}()
	return near, nil
}

func (n *fakeNode) serveHTTP(w http.ResponseWriter, req *http.Request) {
	if intercept := n.intercept.Load(); intercept != nil {
		if status := (*intercept)(req); status != 0 {
			_, _ = io.Copy(io.Discard, req.Body) // or the client's write would block
			w.WriteHeader(status)
			return
		}
	}
	n.server.ServeHTTP(w, req)
}

var isTagged = uplink.IsTagged

// start runs a new Gateway on the node's stored state.
func (n *fakeNode) start(t *testing.T) {
	n.emergencies = n.newEmergencies()
	g := New(Config{
		Cancelled: n.emergencies.HearArchived,
		Open:      func(context.Context) (Host, error) { return n, nil }, Room: func(context.Context) string { return "room" },
		Dial: n.dialMember, DialFiles: n.dialFiles, FilesAddress: "server.test:8443", Losses: new(stream.Losses),
	})
	n.Gateway = g
	ctx, cancel := context.WithCancel(t.Context())
	var all sync.WaitGroup
	all.Go(func() { g.Run(ctx) })
	all.Go(func() { n.emergencies.Run(ctx) })
	all.Go(func() { n.runFeed(ctx, g) })
	n.stop = func() {
		cancel()
		all.Wait()
		synctest.Wait() // the server notices it
	}
	t.Cleanup(n.stop)
}

// runFeed keeps the feed's connection, as package feed does.
func (n *fakeNode) runFeed(ctx context.Context, g *Gateway) {
	hear := func(e cot.Event, _ int) {
		e = n.emergencies.Hear(e)
		if isBroadcastAlert(&e) {
			n.importAlert(e)
		}
		g.Hear(ctx, e)
		if e.Type == typeChat && !isTagged(&e) {
			g.Relay(Broadcast{Key: e.UID, Forward: func() { _ = n.note("room", e.Find("remarks").Text) }})
		}
	}
	var conn *uplink.Conn
	for ctx.Err() == nil {
		conn = uplink.New(ctx, uplink.Config{
			Dial: n.path.Dial, Hello: uplink.Hello("OUTRIDER.feed."+n.name, n.name), ClockAhead: n.ClockAhead,
			Serve:    func(_ context.Context, c *uplink.Conn) { n.emergencies.Connected(c) },
			Previous: conn, Up: g.Connected, Hear: hear, Drop: func(stream.Kind, stream.Reason) {},
		})
		_ = conn.Run()
		n.feedEnds.Add(1)
		g.Disconnected()
		n.emergencies.Disconnected()
		n.path.WaitRestored(ctx)
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
		}
	}
}

func (n *fakeNode) dialMember(ctx context.Context) (net.Conn, error) {
	if n.oneConnection.Load() {
		return nil, errors.New("too many connections")
	}
	return n.path.Dial(ctx)
}

// upload stores a file at the server, as a client does before it offers the file.
func upload(s *takserver.Server, name, hash, content string) {
	var body bytes.Buffer // writing to it cannot fail
	form := multipart.NewWriter(&body)
	part, _ := form.CreateFormFile("assetfile", name)
	_, _ = io.WriteString(part, content)
	_ = form.Close()
	req := httptest.NewRequest("POST", "/Marti/sync/missionupload?creatorUid="+command.UID+"&hash="+hash, &body)
	req.Header.Set("Content-Type", form.FormDataContentType())
	s.ServeHTTP(httptest.NewRecorder(), req)
}

// A device is a client of the server.
type device struct {
	net.Conn
	mu  sync.Mutex
	got []string
}

func newDevice(t *testing.T, s *takserver.Server, hear func(cot.Event)) *device {
	d := &device{Conn: s.Dial()}
	t.Cleanup(func() { d.Close() })
	go func() {
		for in := tak.NewReader(d); ; {
			m, err := in.Next()
			if err != nil {
				return
			}
			d.mu.Lock()
			d.got = append(d.got, string(m.Data))
			d.mu.Unlock()
			e, _, _ := stream.Parse(m)
			hear(e)
		}
	}()
	return d
}

func (d *device) send(e cot.Event) { _, _ = d.Write(tak.AppendDocument(nil, e.XML())) }

func (d *device) lines() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.got)
}

// stay lets virtual time pass, while the device reports its position as COMMAND.
func (d *device) stay(span time.Duration) {
	for end := time.Now().Add(span); time.Now().Before(end); time.Sleep(5 * time.Second) {
		synctest.Wait()
		d.send(presenceEvent(command, cot.Event{}))
	}
	synctest.Wait()
}

const moment = 10 * time.Second

func newCommand(t *testing.T, s *takserver.Server) *device {
	d := newDevice(t, s, func(cot.Event) {})
	d.stay(moment)
	return d
}

// expect counts the lines that contain all parts.
func expect(t *testing.T, lines []string, want int, parts ...string) {
	t.Helper()
	got := slices.DeleteFunc(lines, func(line string) bool {
		return slices.ContainsFunc(parts, func(p string) bool { return !strings.Contains(line, p) })
	})
	if len(got) != want {
		t.Errorf("got %d of %q, want %d: %q", len(got), parts, want, got)
	}
}

// onEachServer runs a test in virtual time for each program, with one gateway and COMMAND connected.
func onEachServer(t *testing.T, test func(*testing.T, *fakeNode, *device)) {
	for _, program := range takserver.Programs {
		t.Run(program.String(), func(t *testing.T) { onServer(t, program, test) })
	}
}

func onServer(t *testing.T, program takserver.Program, test func(*testing.T, *fakeNode, *device)) {
	synctest.Test(t, func(t *testing.T) {
		s := &takserver.Server{Program: program}
		test(t, newNode(t, s, "tower"), newCommand(t, s))
	})
}

func (n *fakeNode) ClockAhead() time.Duration { return 0 }
