package core

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"outrider/field-tests/scenario"
)

// A tap passes connections on, and keeps what the far end has said.
type tap struct {
	addr string
	mu   sync.Mutex
	said []byte
}

func newTap(t *testing.T, to string) *tap {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { _ = ln.Close() })
	p := &tap{addr: ln.Addr().String()}
	go func() {
		for near, err := ln.Accept(); err == nil; near, err = ln.Accept() {
			go func() {
				defer near.Close()
				if far, err := net.Dial("tcp", to); err == nil {
					go func() { _, _ = io.Copy(far, near); _ = far.Close() }()
					_, _ = io.Copy(io.MultiWriter(p, near), far)
				}
			}()
		}
	}()
	return p
}

func (p *tap) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.said = append(p.said, b...)
	return len(b), nil
}

func (p *tap) heard() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	return bytes.Clone(p.said)
}

// helper starts a program until the test ends, and returns its first line with some words.
func helper(t *testing.T, words string, env []string, name string, args ...string) string {
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Env, cmd.SysProcAttr = env, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := cmd.StdoutPipe()
	must(t, err)
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v: run make setup", err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // it is killed
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if line := lines.Text(); strings.Contains(line, words) {
			go func() { _, _ = io.Copy(io.Discard, out) }()
			return line
		}
	}
	t.Fatalf("%s ended before it said %q", name, words)
	return ""
}

// obfs4 starts a bridge in front of a server, and a client.
func obfs4(t *testing.T, server string) (socks, bridge, arguments string) {
	env := func(more ...string) []string {
		return append(more, "TOR_PT_MANAGED_TRANSPORT_VER=1", "TOR_PT_STATE_LOCATION="+t.TempDir())
	}
	far := strings.Fields(helper(t, "SMETHOD obfs4", env("TOR_PT_SERVER_TRANSPORTS=obfs4", "TOR_PT_SERVER_BINDADDR=obfs4-127.0.0.1:0", "TOR_PT_ORPORT="+server), "obfs4proxy"))
	near := strings.Fields(helper(t, "CMETHOD obfs4", env("TOR_PT_CLIENT_TRANSPORTS=obfs4"), "obfs4proxy"))
	return near[3], far[2], strings.ReplaceAll(strings.TrimPrefix(far[3], "ARGS:"), ",", ";")
}

// tinyproxy starts an HTTP proxy that wants a login.
func tinyproxy(t *testing.T, name, password string) (addr string) {
	ln, err := net.Listen("tcp", "127.0.0.3:0") // an address on which no other test takes ports
	must(t, err)
	must(t, ln.Close())
	conf := filepath.Join(t.TempDir(), "tinyproxy.conf")
	must(t, os.WriteFile(conf, fmt.Appendf(nil, "Listen 127.0.0.3\nPort %d\nLogLevel Info\nBasicAuth %s %s\n", ln.Addr().(*net.TCPAddr).Port, name, password), 0o600))
	helper(t, "Starting main loop", nil, "tinyproxy", "-d", "-c", conf)
	return ln.Addr().String()
}

func TestN03P08TheCoreThroughProxies(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	u := newUnits(t, ctx)
	settings := u.Settings["unit-a"]
	server := strings.TrimPrefix(settings.Servers[0], "tls://")
	restart := func(server, login string, via ...string) {
		t.Helper()
		must(t, u.Alpha.Stop())
		settings.Servers = []string{server}
		must(t, os.WriteFile(filepath.Join(u.Alpha.Dir, "login"), []byte(login+"\n"), 0o600))
		must(t, u.Alpha.Configure("lan", "\n[store]\nfree_floor_mb = 16\n"+settings.TOML()+`via = ["`+strings.Join(via, `", "`)+"\"]\n"))
		must(t, u.Alpha.Up(ctx))
	}
	fails := func(code, words string) {
		t.Helper()
		var s status
		if err := scenario.Poll(ctx, code, func() (bool, error) {
			s = coreOf(t, ctx, u.Alpha)
			return !s.Up && s.Code == code && strings.Contains(s.Error, words), nil
		}); err != nil || strings.Contains(s.Error, "hush") {
			t.Fatalf("%v: %+v", err, s)
		}
	}
	writes := func() {
		t.Helper()
		login(t, ctx, u.Alpha, "alice")
		m, err := u.Alpha.API.Send(ctx, "bob", "by another way")
		must(t, err)
		state(t, ctx, u.Alpha, m.ID, "delivered")
	}
	const greeting = `INFO {"server_id"` // by which an onlooker knows the server
	u.raise(t, ctx)

	proxy := "http://" + tinyproxy(t, "unit", "hush") + " login"
	open := newTap(t, server)
	restart(open.addr, "unit:hush", "socks5://"+newTap(t, "127.0.0.3:0").addr, proxy) // the first way hangs up
	writes()
	if !bytes.Contains(open.heard(), []byte(greeting)) {
		t.Error("the tap does not hear the server's greeting where nothing hides it")
	}
	restart(server, "unit:hushed", proxy)
	fails("unreachable", "through http://")

	restart(server, "", "direct")
	writes()
	_, err := u.Alpha.CLI(ctx, scenario.AdminPassword+"\n", "config", "push", "hidden", "--add", "alice", "--core-by-proxy", "on", "--admin-password-file", "-")
	must(t, err)
	fails("no_proxy", "core.via")
	shut := newTap(t, server)
	restart(shut.addr, "", "direct")
	fails("no_proxy", "core.via")
	if n := len(shut.heard()); n > 0 {
		t.Errorf("a node that starts with the policy has got %d bytes from the core", n)
	}

	socks, bridge, arguments := obfs4(t, server)
	hidden := newTap(t, bridge)
	restart(hidden.addr, arguments, "direct", "socks5://"+socks+" login")
	writes()
	if heard := hidden.heard(); len(heard) == 0 || bytes.Contains(heard, []byte(greeting)) {
		t.Errorf("the line to the bridge has %d bytes, and must not show the greeting", len(heard))
	}
	settings.Pins = []string{base64.StdEncoding.EncodeToString(make([]byte, 32))}
	restart(hidden.addr, arguments, "socks5://"+socks+" login")
	fails("pin", "it shows")
}
