package faults

import (
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/field-tests/tier"
)

// failSyncs makes every sync of a node fail with EIO until cure is called. It takes effect shortly
// after it returns.
func (d *duo) failSyncs(b *scenario.Box) (cure func()) {
	tracer := exec.Command("strace", "-f", "-p", fmt.Sprint(b.Pid()), "-e", "trace=fsync,fdatasync", "-e", "inject=fsync,fdatasync:error=EIO")
	d.must(tracer.Start())
	cure = sync.OnceFunc(func() {
		_ = tracer.Process.Signal(syscall.SIGTERM)
		_ = tracer.Wait() // reports the signal
	})
	d.t.Cleanup(cure)
	return cure
}

// prints reports whether a command's output or error has a phrase.
func (d *duo) prints(b *scenario.Box, phrase string, args ...string) (bool, error) {
	out, err := b.CLI(d.ctx, "", args...)
	said := strings.Join(strings.Fields(fmt.Sprint(out, err)), " ")
	if !strings.Contains(said, phrase) {
		return false, fmt.Errorf("%v says %q, want %q", args, said, phrase)
	}
	return true, nil
}

// No service manager runs here: the node restarts within its process.
func TestAPassingDiskErrorIsNamedAndHeals(t *testing.T) {
	tier.Needs(t, "strace")
	t.Parallel()
	d := newDuo(t)
	d.up(d.a, d.b)
	d.login(d.a, "alice")
	d.login(d.b, "bob")
	sent := []string{d.send(d.a, "bob", "before").ID}
	d.await(d.a, sent[0], "delivered")

	cure := d.failSyncs(d.b)
	d.must(scenario.Poll(d.ctx, "bob's node to name its disk", func() (bool, error) {
		sent = append(sent, d.send(d.a, "bob", fmt.Sprint("text ", len(sent))).ID)
		return d.prints(d.b, "cannot write to its disk", "status")
	}))
	refused := d.send(d.a, "bob", "during").ID
	sent = append(sent, refused)
	d.must(scenario.Poll(d.ctx, "alice's node to name it", func() (bool, error) {
		var why any
		err := d.a.API.Do(d.ctx, "GET", "/v1/messages/"+refused+"/why", nil, &why)
		return strings.Contains(fmt.Sprint(why), "could not store it"), err
	}))

	cure()
	d.must(scenario.Poll(d.ctx, "bob's node to restart", func() (bool, error) {
		out, err := d.b.CLI(d.ctx, "", "status")
		return err == nil && !strings.Contains(out, "cannot write"), err
	}))
	d.login(d.b, "bob")
	for _, id := range sent {
		d.await(d.a, id, "delivered")
	}
	if got := len(d.inbox(d.b)); got != len(sent) {
		t.Errorf("bob has %d messages, want %d", got, len(sent))
	}
	d.stop(d.a, d.b)
}
