package core

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"outrider/field-tests/scenario"
)

// TestCoreProvisioned does what `outrider core provision` prints: three servers
// with a desk each and two nodes are started from the written files alone. Mail
// crosses, also when a server has died with its desk. A lost node is then refused.
func TestCoreProvisioned(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	server, err := Server()
	must(t, err)
	bin, dir := scenario.Binary(t), t.TempDir()
	u, err := Apart(ctx, bin, dir)
	t.Cleanup(func() { must(t, u.Close()) })
	must(t, err)
	written := filepath.Join(dir, "written")
	args := []string{"core", "provision", "--dir", written, "--json", "--box-gb", "1", "--files-gb", "1", "--node", "unit-a", "--node", "unit-b"}
	port := 30_000 + 10*rand.IntN(70) // between those of scenario.FreePorts and the system's; the servers' own are 2,000 above
	for i := range 3 {
		args = append(args, fmt.Sprintf("127.0.0.1:%d", port+i))
	}
	out, err := exec.CommandContext(ctx, bin, args...).Output()
	must(t, err)
	var told struct{ Servers, Nodes, Next []string }
	if err := json.Unmarshal(out, &told); err != nil || len(told.Servers) != 3 || len(told.Nodes) != 2 || len(told.Next) != 5 {
		t.Fatalf("%s %v", out, err)
	}
	var running [3][2]*exec.Cmd
	for i := range running {
		home := filepath.Join(written, fmt.Sprintf("server%d", i+1))
		running[i][0] = service(t, home, server, "-c", "nats-server.conf")
		running[i][1] = service(t, home, "sh", "-c", `until "$0" core desk --dir .; do sleep 0.2; done`, bin) // as its unit does
	}
	for name, b := range map[string]*scenario.Box{"unit-a": u.Alpha, "unit-b": u.Bravo} {
		_, err := b.CLI(ctx, "", "core", "use", filepath.Join(written, "nodes", name))
		must(t, err)
	}
	if err := u.Raise(ctx); err != nil {
		t.Fatalf("%v\n%s", err, u.Alpha.Tail())
	}
	say := func(text string) {
		t.Helper()
		m, err := u.Alpha.API.Send(ctx, "bob", text)
		must(t, err)
		state(t, ctx, u.Alpha, m.ID, "delivered")
	}
	say("all servers are there")
	for _, cmd := range running[1] {
		end(cmd)
	}
	say("one is gone")

	_, err = u.Alpha.CLI(ctx, scenario.AdminPassword+"\n", "node", "lost", "bob", "--yes", "--admin-password-file", "-")
	must(t, err)
	must(t, scenario.Poll(ctx, "the core to refuse the lost node", func() (bool, error) {
		_, _ = u.Bravo.CLI(ctx, "", "core", "sync", "--wait", "1s") // makes a request
		status, err := u.Bravo.CLI(ctx, "", "core", "status")
		return strings.Contains(string(status), "revoked node"), err
	}))
}

// service runs a program in a folder until the test ends.
func service(t *testing.T, home, name string, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.Command(name, args...)
	log, err := os.Create(home + "-" + filepath.Base(name) + ".log")
	must(t, err)
	defer log.Close()
	cmd.Dir, cmd.Stdout, cmd.Stderr = home, log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	must(t, cmd.Start())
	t.Cleanup(func() {
		end(cmd)
		if t.Failed() {
			raw, _ := os.ReadFile(log.Name())
			t.Logf("%s: %s", log.Name(), raw[max(0, len(raw)-2000):])
		}
	})
	return cmd
}

// end kills a program with its children.
func end(cmd *exec.Cmd) {
	if cmd.ProcessState == nil {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait()
	}
}
