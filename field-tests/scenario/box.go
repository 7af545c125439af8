// Package scenario drives real nodes for black-box tests. It starts the outrider binary, uses
// its command line and API socket, cuts links, kills processes and waits for conditions.
//
// Start with Box, which is one node, and Client, which calls its API. Trio is a network of
// three nodes, and Story is the store-and-forward scenario that field-tests/demo shows.
package scenario

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"
)

// A Box controls one node under test: its data directory, its addresses and, between Up and
// Stop or Kill, its process.
type Box struct {
	Name   string
	Dir    string   // the data directory
	Bin    string   // the outrider binary
	Wrap   []string // command put before Bin, such as ip netns exec or qemu
	IP     string   // address to listen on
	Gossip int      // port for discovery
	Mesh   int      // port for links
	Page   int      // port of the web app
	// Broadcast is what Configure writes for mesh.broadcast; empty leaves the default.
	Broadcast string
	// Launch starts the node's process; nil is cmd.Start.
	Launch func(cmd *exec.Cmd) error

	API *Client

	host Host // runs the node and its commands in this process; if nil, they are child processes

	mu     sync.Mutex
	pid    int
	signal func(syscall.Signal) // nil while the node is down
	exited chan struct{}        // closed when the node has exited
	err    error                // result of the last run
}

// NewBox returns a Box whose data directory is parent/name, with ports on ip that are free now.
// It creates no files.
func NewBox(parent, name, bin, ip string) (*Box, error) {
	ports, err := FreePorts(ip, 3)
	if err != nil {
		return nil, err
	}
	b := NewBoxAlone(parent, name, bin, ip)
	b.Gossip = ports[0]
	b.Mesh = ports[1]
	b.Page = ports[2]
	return b, nil
}

// NewBoxAlone is like NewBox for a node that has ip to itself, and so uses the default ports.
func NewBoxAlone(parent, name, bin, ip string) *Box {
	b := &Box{Name: name, Dir: filepath.Join(parent, name), Bin: bin, IP: ip, Gossip: 7410, Mesh: 7411, Page: 7480}
	b.API = b.Client()
	return b
}

// Client returns a new client for the node's socket, on which nobody is logged in.
func (b *Box) Client() *Client {
	if b.host != nil {
		return newClient(b.Socket(), b.host.Dial)
	}
	return NewClient(b.Socket())
}

// Socket returns the path of the node's API socket.
func (b *Box) Socket() string { return filepath.Join(b.Dir, "outrider.sock") }

// GossipAddr returns the host:port at which other nodes discover this one.
func (b *Box) GossipAddr() string { return fmt.Sprintf("%s:%d", b.IP, b.Gossip) }

// PageURL returns the loopback URL of the node's web app.
func (b *Box) PageURL() string { return fmt.Sprintf("http://127.0.0.1:%d/", b.Page) }

// Configure writes the node's outrider.toml. extra is appended unchanged, after the [page] table.
func (b *Box) Configure(profile, extra string) error {
	toml := fmt.Sprintf("profile = %q\n\n[gossip]\nlisten = \"%s:%d\"\n\n[mesh]\nlisten = [\"%s:%d\"]\n\n[page]\nlisten = [\"127.0.0.1:%d\"]\n%s",
		profile, b.IP, b.Gossip, b.IP, b.Mesh, b.Page, extra)
	if b.Broadcast != "" {
		toml = strings.Replace(toml, "[mesh]\n", fmt.Sprintf("[mesh]\nbroadcast = %q\n", b.Broadcast), 1)
	}
	return os.WriteFile(filepath.Join(b.Dir, "outrider.toml"), []byte(toml), 0o640)
}

// Append adds text to the node's outrider.toml. It takes effect at the next start.
func (b *Box) Append(toml string) error {
	f, err := os.OpenFile(filepath.Join(b.Dir, "outrider.toml"), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString("\n" + toml)
	return errors.Join(err, f.Close())
}

// CLI runs one outrider command on the node's data directory and returns its standard output.
// An error includes the command's standard error.
func (b *Box) CLI(ctx context.Context, stdin string, args ...string) (string, error) {
	var out, errOut bytes.Buffer
	if err := b.run(ctx, args, strings.NewReader(stdin), &out, &errOut); err != nil {
		return out.String(), fmt.Errorf("scenario: %s: outrider %s: %w: %s", b.Name, strings.Join(args, " "), err, strings.TrimSpace(errOut.String()))
	}
	return out.String(), nil
}

func (b *Box) run(ctx context.Context, args []string, in io.Reader, out, errw io.Writer) error {
	if b.host != nil {
		return b.onHost(ctx, args, in, out, errw)
	}
	cmd := b.command(ctx, args...)
	cmd.Stdin = in
	cmd.Stdout = out
	cmd.Stderr = errw
	return cmd.Run()
}

func (b *Box) command(ctx context.Context, args ...string) *exec.Cmd {
	argv := append(append([]string{}, b.Wrap...), b.Bin, "--dir", b.Dir)
	argv = append(argv, args...)
	return exec.CommandContext(ctx, argv[0], argv[1:]...)
}

// Up starts the node and waits until its socket answers.
func (b *Box) Up(ctx context.Context) error {
	log, err := os.OpenFile(b.Log(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o640)
	if err != nil {
		return err
	}
	pid, signal, wait, err := b.start(context.WithoutCancel(ctx), log)
	if err != nil {
		log.Close()
		return fmt.Errorf("scenario: start %s: %w", b.Name, err)
	}
	exited := make(chan struct{})
	b.mu.Lock()
	b.pid = pid
	b.signal = signal
	b.exited = exited
	b.mu.Unlock()
	go func() {
		err := wait()
		log.Close()
		b.mu.Lock()
		b.err = err
		b.mu.Unlock()
		close(exited)
	}()
	return b.awaitUp(ctx, exited)
}

func (b *Box) start(ctx context.Context, log *os.File) (pid int, signal func(syscall.Signal), wait func() error, err error) {
	if b.host != nil {
		ctx, cancel := context.WithCancel(ctx)
		return 0, func(syscall.Signal) { cancel() }, func() error { return b.onHost(ctx, []string{"up"}, strings.NewReader(""), log, log) }, nil
	}
	cmd := b.command(ctx, "up")
	cmd.Stdout, cmd.Stderr = log, log
	// The node must die with this process, but must not receive the terminal's Ctrl-C.
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	launch := b.Launch
	if launch == nil {
		launch = (*exec.Cmd).Start
	}
	if err := launch(cmd); err != nil {
		return 0, nil, nil, err
	}
	pid = cmd.Process.Pid
	// Signal the process group, because the node may be a child of the Wrap command.
	return pid, func(sig syscall.Signal) { _ = syscall.Kill(-pid, sig) }, cmd.Wait, nil
}

func (b *Box) awaitUp(ctx context.Context, exited <-chan struct{}) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	return Poll(ctx, b.Name+" to come up", func() (bool, error) {
		select {
		case <-exited:
			cancel()
			return false, fmt.Errorf("the process ended: %s", b.Tail())
		default:
		}
		_, err := b.API.Status(ctx)
		return err == nil, err
	})
}

// Log returns the path of the file that receives the node's output.
func (b *Box) Log() string { return b.Dir + ".log" }

// Tail returns the last 2,000 bytes of the node's log.
func (b *Box) Tail() string {
	raw, _ := os.ReadFile(b.Log())
	return strings.TrimSpace(string(raw[max(0, len(raw)-2000):]))
}

// Pid returns the node's process ID, or 0 if it has no process.
func (b *Box) Pid() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.pid
}

// Exited returns a channel that is closed when the most recently started node has exited.
func (b *Box) Exited() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.exited
}

// Kill ends the process with SIGKILL and waits for it. As in a power cut, its memory is lost.
func (b *Box) Kill() { _ = b.end(syscall.SIGKILL, time.Minute) }

// Stop ends the node with SIGTERM. It fails if the node exits with an error or takes more than
// a minute.
func (b *Box) Stop() error { return b.end(syscall.SIGTERM, time.Minute) }

func (b *Box) end(sig syscall.Signal, limit time.Duration) error {
	b.mu.Lock()
	signal, exited := b.signal, b.exited
	b.pid, b.signal = 0, nil
	b.mu.Unlock()
	if signal == nil {
		return nil
	}
	signal(sig)
	select {
	case <-exited:
	case <-time.After(limit):
		signal(syscall.SIGKILL)
		<-exited
		return fmt.Errorf("scenario: %s did not end within %v of %v", b.Name, limit, sig)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.err
}
