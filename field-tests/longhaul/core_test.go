//go:build field

package longhaul

import (
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"outrider/field-tests/core"
	"outrider/field-tests/scenario"
)

// toCore puts alice's node at the near end. A JetStream server, its mailbox service and bob's node are beyond the far end.
func toCore(s *stage) []direction {
	bin := scenario.Binary(s)
	u, err := core.Apart(s.Step(), bin, s.Dir)
	s.Cleanup(func() { _ = u.Close() })
	s.Must(err)
	server, err := u.ConnectSingle(s.Step(), bin, bin, filepath.Join(s.Dir, "core"))
	s.Cleanup(server.Close)
	s.Must(err)

	file := filepath.Join(u.Alpha.Dir, "outrider.toml")
	settings, err := os.ReadFile(file)
	s.Must(err)
	moved := strings.Replace(string(settings), u.AlphaWay.Addrs[0], s.forward(server.Addr), 1)
	moved = regexp.MustCompile(`ca_file = .*\n`).ReplaceAllString(moved, "") // the certificate names another address, and the pin suffices
	s.Must(os.WriteFile(file, []byte(moved), 0o640))
	u.Alpha.Launch = func(cmd *exec.Cmd) error { return s.world.Node("near").Do(cmd.Start) }
	s.Must(u.Raise(s.Step()))
	alice, bob := user{u.Alpha, "alice"}, user{u.Bravo, "bob"}
	download := s.between("download", "far", bob, alice)
	download.polled = true
	return []direction{s.between("upload", "near", alice, bob), download}
}

// forward returns an address at the far end that leads to one outside the emulated world.
func (s *stage) forward(to string) string {
	ln, err := s.world.Node("far").Listen("tcp", s.addr("far")+":0")
	s.Must(err)
	s.Cleanup(func() { ln.Close() })
	pass := func(dst, src net.Conn) {
		defer dst.Close()
		_, _ = io.Copy(dst, src) // the node sees any failure
	}
	go func() {
		for {
			outer, err := ln.Accept()
			if err != nil {
				return
			}
			inner, err := net.Dial("tcp", to)
			if err != nil {
				outer.Close()
				continue
			}
			go pass(inner, outer)
			go pass(outer, inner)
		}
	}()
	return ln.Addr().String()
}
