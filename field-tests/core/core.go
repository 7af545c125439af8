package core

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// A Core is a child process that runs `outrider core dev`: three local NATS servers that relay
// bundles between sites.
type Core struct {
	Bin, Dir string
	Servers  []string // the servers' addresses

	cmd    *exec.Cmd
	exited chan struct{}
	err    error
}

// Start runs a development core in dir, on free ports, and returns when it is ready for nodes.
func Start(ctx context.Context, bin, dir string) (*Core, error) {
	server, err := Server()
	if err != nil {
		return nil, err
	}
	c := &Core{Bin: bin, Dir: dir, exited: make(chan struct{})}
	log, err := os.OpenFile(dir+".log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	c.cmd = exec.Command(bin, "core", "dev", "--dir", dir, "--nats-server", server, "--port", "0", "--json")
	c.cmd.Stderr = log
	c.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	out, err := c.cmd.StdoutPipe()
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	if err := c.cmd.Start(); err != nil {
		return nil, errors.Join(err, log.Close())
	}
	line := make(chan string, 1)
	go func() {
		defer close(c.exited)
		r := bufio.NewReader(out)
		s, _ := r.ReadString('\n')
		line <- s
		_, _ = r.Discard(1 << 20) // no further output is expected
		c.err = errors.Join(c.cmd.Wait(), log.Close())
	}()
	select {
	case s := <-line:
		var ready struct {
			Ready   bool
			Servers []string
		}
		if err := json.Unmarshal([]byte(s), &ready); err != nil || !ready.Ready {
			c.Kill()
			raw, _ := os.ReadFile(dir + ".log")
			return nil, fmt.Errorf("core dev did not start: %q %s", s, raw)
		}
		c.Servers = ready.Servers
		return c, nil
	case <-ctx.Done():
		c.Kill()
		return nil, ctx.Err()
	}
}

// Stop ends the core with SIGTERM. It kills the core and fails if that takes more than a minute.
func (c *Core) Stop() error {
	_ = c.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-c.exited:
		return c.err
	case <-time.After(time.Minute):
		c.Kill()
		return errors.New("core dev did not end")
	}
}

// Kill ends the core with SIGKILL and waits for it.
func (c *Core) Kill() {
	_ = c.cmd.Process.Kill()
	<-c.exited
}

// Pid returns the process ID of server 1, 2 or 3.
func (c *Core) Pid(server int) (int, error) {
	raw, err := os.ReadFile(filepath.Join(c.Dir, fmt.Sprintf("core-n%d.pid", server)))
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(strings.TrimSpace(string(raw)))
}

// Settings are the addresses and credentials with which a node connects to the core, as
// `outrider core dev add` prints them.
type Settings struct {
	Servers  []string `json:"servers"`
	SeedFile string   `json:"seed_file"`
	CertFile string   `json:"cert_file"`
	KeyFile  string   `json:"key_file"`
	CAFile   string   `json:"ca_file"`
	Pins     []string `json:"pins"`
}

// Add makes a node's credentials.
func (c *Core) Add(ctx context.Context, name string) (s Settings, err error) {
	out, err := exec.CommandContext(ctx, c.Bin, "core", "dev", "add", name, "--dir", c.Dir, "--json").Output()
	if err != nil {
		return s, fmt.Errorf("core dev add %s: %w", name, err)
	}
	return s, json.Unmarshal(out, &s)
}

// TOML returns the [core] table for the node's outrider.toml.
func (s Settings) TOML() string {
	quoted := func(list []string) string {
		out := make([]string, len(list))
		for i, v := range list {
			out[i] = strconv.Quote(v)
		}
		return strings.Join(out, ", ")
	}
	return fmt.Sprintf("\n[core]\nservers = [%s]\nseed_file = %q\ncert_file = %q\nkey_file = %q\nca_file = %q\npins = [%s]\n",
		quoted(s.Servers), s.SeedFile, s.CertFile, s.KeyFile, s.CAFile, quoted(s.Pins))
}
