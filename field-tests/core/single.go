package core

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"outrider/field-tests/scenario"
)

// A Single is a provisioned core of one server. Its server and its mailbox service are
// processes that a test stops and starts separately, and whose data it can replace.
type Single struct {
	Dir  string // of the server
	Addr string

	serviceBin      string
	pins            []string
	server, service *exec.Cmd
}

// ConnectSingle provisions a core below dir for both units, with the program bin, and starts it
// with the mailbox service of serviceBin. Close ends it, also after an error.
func (u *Units) ConnectSingle(ctx context.Context, bin, serviceBin, dir string) (*Single, error) {
	s := &Single{Dir: filepath.Join(dir, "server1"), serviceBin: serviceBin}
	ports, err := scenario.FreePorts("127.0.0.1", 1)
	if err != nil {
		return s, err
	}
	s.Addr = fmt.Sprint("127.0.0.1:", ports[0])
	if out, err := exec.CommandContext(ctx, bin, "core", "provision", s.Addr, "--node", "a", "--node", "b", "--box-gb", "1", "--files-gb", "1", "--dir", dir).CombinedOutput(); err != nil {
		return s, fmt.Errorf("core provision: %w: %s", err, out)
	}
	var service struct{ Pins []string }
	raw, err := os.ReadFile(filepath.Join(s.Dir, "desk.json"))
	if err := errors.Join(err, json.Unmarshal(raw, &service)); err != nil {
		return s, err
	}
	s.pins = service.Pins
	if u.AlphaWay, err = s.connect(u.Alpha, filepath.Join(dir, "nodes", "a", "core")); err != nil {
		return s, err
	}
	if u.BravoWay, err = s.connect(u.Bravo, filepath.Join(dir, "nodes", "b", "core")); err != nil {
		return s, err
	}
	return s, errors.Join(s.StartServer(ctx), s.StartService())
}

func (s *Single) connect(b *scenario.Box, credentials string) (*Backhaul, error) {
	way, err := NewBackhaul([]string{s.Addr})
	if err != nil {
		return nil, err
	}
	in := func(file string) string { return filepath.Join(credentials, file) }
	return way, b.Append(Settings{way.Addrs, in("node.seed"), in("node.crt"), in("node.key"), in("ca.crt"), s.pins}.TOML())
}

// start runs a program in the server's directory, with its output in core.log there.
func (s *Single) start(bin string, args ...string) (*exec.Cmd, error) {
	log, err := os.OpenFile(filepath.Join(s.Dir, "core.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd := exec.Command(bin, args...)
	cmd.Dir = s.Dir
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return cmd, nil
}

func stop(cmd *exec.Cmd) {
	if cmd != nil && cmd.ProcessState == nil {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait() // a service of an earlier release may have ended with an error
	}
}

// StartServer returns when the server listens.
func (s *Single) StartServer(ctx context.Context) error {
	bin, err := Server()
	if err != nil {
		return err
	}
	if s.server, err = s.start(bin, "-c", "nats-server.conf"); err != nil {
		return err
	}
	return scenario.Poll(ctx, "the core's server to listen", func() (bool, error) {
		c, err := new(net.Dialer).DialContext(ctx, "tcp", s.Addr)
		if err != nil {
			return false, err
		}
		return true, c.Close()
	})
}

// StartService starts the mailbox service, with flags that every release has.
func (s *Single) StartService() (err error) {
	s.service, err = s.start(s.serviceBin, "core", "desk", "--server", s.Addr, "--seed", "desk.seed", "--cert", "desk.crt", "--key", "desk.key",
		"--ca", "ca.crt", "--replicas", "1", "--box-gb", "1", "--files-gb", "1")
	return err
}

// StopService ends the mailbox service.
func (s *Single) StopService() { stop(s.service) }

// Snapshot copies the server's data, for which it stops the server for a moment.
func (s *Single) Snapshot(ctx context.Context) error {
	stop(s.server)
	return errors.Join(os.CopyFS(filepath.Join(s.Dir, "snapshot"), os.DirFS(filepath.Join(s.Dir, "data"))), s.StartServer(ctx))
}

// Restore restarts the server with the data of Snapshot. The mailbox service is left as it is.
func (s *Single) Restore(ctx context.Context) error {
	stop(s.server)
	data := filepath.Join(s.Dir, "data")
	return errors.Join(os.RemoveAll(data), os.Rename(filepath.Join(s.Dir, "snapshot"), data), s.StartServer(ctx))
}

// Empty restarts the server without any data. The mailbox service is left as it is.
func (s *Single) Empty(ctx context.Context) error {
	stop(s.server)
	return errors.Join(os.RemoveAll(filepath.Join(s.Dir, "data")), s.StartServer(ctx))
}

// Close ends both processes.
func (s *Single) Close() {
	stop(s.service)
	stop(s.server)
}
