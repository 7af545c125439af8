package install_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The service may write one folder, and systemd takes it for one process all along.
func TestA24UpdateUnderTheService(t *testing.T) {
	const installed, newer = "1.0.0-unit.test", "1.1.0-unit.test"
	b := newBench(t, "alpha")
	m := b.machine("alpha")
	b.install(m, installed)
	b.found(m, "alice")
	raw, err := os.ReadFile(filepath.Join(b.dir, "outrider-"+installed))
	file := filepath.Join(b.dir, "outrider-"+newer)
	if err == nil {
		err = os.WriteFile(file, bytes.ReplaceAll(raw, []byte(installed), []byte(newer)), 0o644)
	}
	if err == nil {
		file, err = m.Put(b.ctx, file)
	}
	if err != nil {
		t.Fatal(err)
	}
	order := func(args ...string) {
		t.Helper()
		b.run(m, adminPassword+"\n", slices.Concat([]string{"outrider"}, args, []string{"--admin-password-file", "-"})...)
	}
	says := func(want string, args ...string) {
		t.Helper()
		b.await(want, func() bool {
			out, err := m.Run(b.ctx, "", append([]string{"outrider", "--json"}, args...)...)
			return err == nil && strings.Contains(out, want)
		})
	}
	guard := b.property(m, "MainPID")
	order("update", "add", newer, file)
	order("update", "start", newer, "--watch", "2m")
	says(newer, "status")
	b.await("the guard to hear the node", func() bool { // before that, its end counts as a failed start
		out, _ := m.Run(b.ctx, "", "journalctl", "--no-pager", "-u", "outrider")
		return strings.Contains(out, "the node answers")
	})
	b.run(m, "", "sh", "-c", "kill -KILL $(grep -l '^PPid:\t"+guard+"$' /proc/[0-9]*/status | cut -d/ -f3)")
	says(`"why":"crashed"`, "update")
	says(installed, "status")

	order("update", "start", newer, "--watch", "1s")
	says(`"update":{"state":"done"}`, "update")
	order("nodes", "set", b.status(m).Node, "store.limit_mb=512", "--watch", "1s")
	says(`"settings":{"state":"done"}`, "nodes")
	if b.property(m, "MainPID") != guard || b.property(m, "NRestarts") != "0" || b.property(m, "ActiveState") != "active" {
		t.Error("systemd had to step in")
	}
	if out := b.run(m, "", "outrider", "nodes"); strings.Contains(out, "port-") || strings.Contains(out, "folder-") || strings.Contains(out, "node-") {
		t.Errorf("doctor takes the service's walls for faults:\n%s", out)
	}

	if err := m.PowerCut(); err != nil {
		t.Fatal(err)
	}
	b.boot(m)
	b.await("the service", func() bool { return b.active(m) })
	says(newer, "status")
	b.login(m, "alice")
	b.run(m, "", "systemctl", "stop", "outrider")
	if got := b.property(m, "Result"); got != "success" {
		t.Errorf("the service has ended with %s", got)
	}
}
