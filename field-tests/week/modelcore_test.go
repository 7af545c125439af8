package week

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"
	_ "unsafe" // for go:linkname

	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"

	"outrider/mesh/cla"
	"outrider/mesh/cla/memcla"
	"outrider/mesh/identity"
	"outrider/node/config"
	"outrider/offline/coresync"
)

// natsClockStop ends the goroutine of the server's coarse clock. The server makes it when the
// program starts, and virtual time stands still while a goroutine waits on such a channel.
// If a new server renames it, every script with a core hangs at its start.
//
//go:linkname natsClockStop github.com/nats-io/nats-server/v2/server/ats.done
var natsClockStop chan struct{}

const coreFolder = "core"

// provisionCore writes what `outrider core provision` does, with credentials for every node.
func provisionCore(network string) error {
	plan := coresync.Plan{Servers: []string{"core.invalid"}, BoxGB: 1, FilesGB: 1}
	for _, name := range names[:archiver+1] {
		plan.Nodes = append(plan.Nodes, strings.ToLower(name))
	}
	_, err := coresync.Provision(filepath.Join(network, coreFolder), plan)
	return err
}

// A core is the real nats-server and the real mailbox service in this process. They use the
// provisioned configuration, with TLS and accounts, over connections in memory.
type core struct {
	provisioned string // shared by all scripts, and only read
	dir         string // the server's own
	log         *slog.Logger
	service     coresync.MailboxConfig
	stopService func() error

	mu        sync.Mutex
	server    *natsserver.Server // nil while it is stopped
	backhauls []*backhaul
}

func newCore(network, dir string, log *slog.Logger) (*core, error) {
	natsClockStop = make(chan struct{}, 1)
	c := &core{provisioned: filepath.Join(network, coreFolder), dir: dir, log: log}
	if err := copyFolder(filepath.Join(c.provisioned, "server1"), dir); err != nil {
		return nil, err
	}
	if err := os.Chdir(dir); err != nil { // the server's configuration has relative paths
		return nil, err
	}
	var err error
	if c.service, err = coresync.ReadMailboxConfig(dir); err != nil {
		return nil, err
	}
	c.service.Dial = func(context.Context, string) (net.Conn, error) { return c.dial(nil, memcla.Options{}) }
	return c, c.start()
}

func (c *core) data() string { return filepath.Join(c.dir, "data") }

// settings are a node's table [core].
func (c *core) settings(node string) config.Core {
	file := func(name string) string {
		return filepath.Join(c.provisioned, "nodes", strings.ToLower(node), "core", name)
	}
	return config.Core{
		Servers: c.service.Servers, Pins: c.service.Pins,
		SeedFile: file("node.seed"), CertFile: file("node.crt"), KeyFile: file("node.key"), CAFile: file("ca.crt"),
	}
}

func (c *core) start() error {
	if err := c.startServer(); err != nil {
		return err
	}
	return c.startService()
}

func (c *core) stop() error {
	err := c.stopService()
	c.stopServer()
	return err
}

func (c *core) startServer() error {
	o, err := natsserver.ProcessConfigFile("nats-server.conf")
	if err != nil {
		return err
	}
	o.DontListen, o.NoSigs, o.NoLog = true, true, true
	s, err := natsserver.NewServer(o)
	if err != nil {
		return err
	}
	s.Start()
	if !s.ReadyForConnections(time.Minute) {
		return errors.New("the nats-server does not start")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.server = s
	return nil
}

func (c *core) stopServer() {
	c.mu.Lock()
	s := c.server
	c.server = nil
	c.mu.Unlock()
	s.Shutdown()
	s.WaitForShutdown()
}

func (c *core) startService() error {
	service, err := coresync.NewMailboxService(c.service, c.log)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	ready, done := make(chan struct{}), make(chan error, 1)
	go func() { done <- service.Run(ctx, sync.OnceFunc(func() { close(ready) })) }()
	c.stopService = sync.OnceValue(func() error {
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) {
			return err
		}
		return nil
	})
	select {
	case <-ready:
		return nil
	case <-time.After(time.Minute):
		return errors.Join(errors.New("the mailbox service does not start"), c.stopService())
	}
}

// restartServer changes the server's disk while it is stopped. The mailbox service keeps running.
func (c *core) restartServer(change func() error) error {
	c.stopServer()
	return errors.Join(change(), c.startServer())
}

// fill lowers the limit of each stream to its size. The mailbox service raises it when it starts.
func (c *core) fill() error {
	seed, err := os.ReadFile(c.service.SeedFile)
	if err != nil {
		return err
	}
	key, err := nkeys.ParseDecoratedNKey(seed)
	if err != nil {
		return err
	}
	name, err := key.PublicKey()
	if err != nil {
		return err
	}
	nc, err := nats.Connect("", nats.InProcessServer(c.server), nats.Nkey(name, key.Sign), nats.CustomInboxPrefix("_INBOX_"+name), nats.NoReconnect())
	if err != nil {
		return err
	}
	defer nc.Close()
	js, err := jetstream.New(nc)
	if err != nil {
		return err
	}
	ctx := context.Background()
	streams := js.ListStreams(ctx)
	for info := range streams.Info() {
		info.Config.MaxBytes = max(1, int64(info.State.Bytes))
		if _, err := js.UpdateStream(ctx, info.Config); err != nil {
			return err
		}
	}
	return streams.Err()
}

// corruptStreams flips a bit in one message of each block of a stopped server. It spares the
// headers of the records, because the server may never finish starting with a wrong sequence number.
func corruptStreams(dir string, r *rand.Rand) error {
	const header, checksum, hasHeaders = 22, 8, 1 << 31 // of a record; the last is a flag in its length
	blocks, err := filepath.Glob(filepath.Join(dir, "jetstream", "*", "streams", "*", "msgs", "*.blk"))
	if err != nil {
		return err
	}
	for _, name := range blocks {
		raw, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		var lastBytes []int // of each message
		for at := 0; at+header <= len(raw); {
			size := int(binary.LittleEndian.Uint32(raw[at:]) &^ hasHeaders)
			if size < header+checksum || at+size > len(raw) {
				break
			}
			subjectEnd := at + header + int(binary.LittleEndian.Uint16(raw[at+header-2:]))
			manifest := strings.HasSuffix(string(raw[at:min(subjectEnd, at+size)]), ".m") // nothing reads it
			at += size
			if size > header+checksum && !manifest {
				lastBytes = append(lastBytes, at-checksum-1)
			}
		}
		if len(lastBytes) == 0 {
			continue
		}
		raw[oneOf(r, lastBytes...)] ^= 1
		if err := os.WriteFile(name, raw, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// A backhaul is one connection to the server.
type backhaul struct {
	gateway *host // nil for the mailbox service
	link    *memcla.Link
	muted   chan struct{} // closed once nothing passes from the server to the gateway
}

// satellite is the path between a gateway and the core.
var satellite = memcla.Options{RateBps: 2_000_000, Delay: 100 * time.Millisecond}

func (c *core) dial(gateway *host, path memcla.Options) (net.Conn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.server == nil {
		return nil, syscall.ECONNREFUSED
	}
	server, err := c.server.InProcessConn()
	if err != nil {
		return nil, err
	}
	// The libraries write while they hold locks, and a goroutine that waits for a lock stops virtual time.
	path.Window = 1 << 30
	near, far := memcla.Pipe(identity.NodeID{1}, identity.NodeID{2}, 1, path)
	b := &backhaul{gateway: gateway, link: near, muted: make(chan struct{})}
	c.backhauls = append(c.backhauls, b)
	conn, client := net.Pipe()
	go toFrames(near, client, nil)
	go fromFrames(server, far)
	go toFrames(far, server, b.muted)
	go fromFrames(client, near)
	return conn, nil
}

// toFrames sends a stream over a link, and discards it once muted is closed.
func toFrames(to cla.Link, from net.Conn, muted <-chan struct{}) {
	defer to.Close()
	defer from.Close()
	buf := make([]byte, 16<<10)
	for {
		n, err := from.Read(buf)
		if err != nil {
			return
		}
		select {
		case <-muted:
			continue
		default:
		}
		if to.Send(context.Background(), buf[:n]) != nil {
			return
		}
	}
}

func fromFrames(to io.WriteCloser, from cla.Link) {
	defer to.Close()
	for {
		frame, err := from.Recv(context.Background())
		if err != nil {
			return
		}
		if _, err := to.Write(frame); err != nil {
			return
		}
	}
}

// interrupt ends a gateway's connections. With oneWay they stay, and lose all that the server sends.
func (c *core) interrupt(gateway *host, oneWay bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, b := range c.backhauls {
		if b.gateway != gateway {
			continue
		}
		if !oneWay {
			b.link.Cut()
			continue
		}
		select {
		case <-b.muted:
		default:
			close(b.muted)
		}
	}
}
