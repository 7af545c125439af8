// Package capture tests the storage lock and the ways to erase a node, with the real program on
// the image of a card.
package capture

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"outrider/field-tests/card"
	"outrider/field-tests/scenario"
)

func TestMain(m *testing.M) { scenario.Main(m) }

const (
	passphrase = "seven herons cross the weir 4417"
	duress     = "nine otters leave the bank 9023"
	unlockPath = "/v1/storage/unlock"
)

// A unit is an admin's node, and Bravo's node on a card. Both run.
type unit struct {
	*scenario.Rig
	t         *testing.T
	card      *card.Card
	hq, bravo *scenario.Box
	bravoID   string
}

func newUnit(t *testing.T) *unit {
	u := &unit{t: t, card: card.New(t, "256M"), Rig: scenario.NewRig(t)}
	u.hq, _ = u.Node("hq", "127.0.0.1")
	u.bravo = u.Blank("bravo", u.hq.Bin, "127.0.0.2")
	u.Must(os.RemoveAll(u.bravo.Dir))
	u.Must(os.Mkdir(u.card.Dir+"/node", 0o750))
	u.Must(os.Chown(u.card.Dir+"/node", 65534, 65534))  // as the packaged service, the node has no privilege
	u.Must(os.Symlink(u.card.Dir+"/node", u.bravo.Dir)) // so that its log is not on the card
	for dir := u.Dir; dir != os.TempDir() && strings.HasPrefix(dir, os.TempDir()); dir = dir[:strings.LastIndex(dir, "/")] {
		u.Must(os.Chmod(dir, 0o755))
	}
	u.bravoID = u.Prepare(u.bravo, "\n[store]\nfree_floor_mb = 16\n")
	u.Found(u.hq, "eaglenet", "alice")
	u.Start(u.hq, "alice")
	u.Join(u.hq, u.bravo, "bravo")
	u.Start(u.bravo, "bravo")
	return u
}

func (u *unit) run(b *scenario.Box, stdin string, args ...string) string {
	u.t.Helper()
	out, err := b.CLI(u.Step(), stdin+"\n", args...)
	u.Must(err)
	return out
}

func (u *unit) refused(b *scenario.Box, want, stdin string, args ...string) {
	u.t.Helper()
	if out, err := b.CLI(u.Step(), stdin+"\n", args...); !strings.Contains(fmt.Sprint(err), want) {
		u.t.Errorf("%q: got %q and %v, want an error with %q", args, out, err, want)
	}
}

func (u *unit) admin(args ...string) string {
	u.t.Helper()
	return u.run(u.hq, scenario.AdminPassword, append(args, "--admin-password-file", "-")...)
}

func (u *unit) shows(b *scenario.Box, want string, args ...string) {
	u.t.Helper()
	u.Await(fmt.Sprintf("%q to show %q", args, want), func() (bool, error) {
		out, _ := b.CLI(u.Step(), "", args...) // doctor fails when it finds a fault
		if !strings.Contains(out, want) {
			return false, fmt.Errorf("got %s", out)
		}
		return true, nil
	})
}

func (u *unit) field(text, name string) string {
	u.t.Helper()
	var all map[string]any
	u.Must(json.Unmarshal([]byte(text), &all))
	value, _ := all[name].(string)
	return value
}

// lock gives Bravo's node a passphrase, and starts it again, which needs none.
func (u *unit) lock() {
	u.t.Helper()
	u.Must(u.bravo.Stop())
	u.run(u.bravo, passphrase+"\n"+duress, "storage", "lock", "--passphrase-file", "-", "--duress-file", "-")
	u.Start(u.bravo, "bravo")
}

// reboot starts Bravo's node without the key in the kernel, and waits for its locked page.
func (u *unit) reboot() {
	u.t.Helper()
	u.Must(u.bravo.Stop())
	u.run(u.bravo, "", "storage", "close")
	started, cancel := context.WithCancel(u.t.Context())
	cancel()
	_ = u.bravo.Up(started) // it would wait for the node's status
	u.Await("the locked page", func() (bool, error) { return strings.HasPrefix(u.web("GET", unlockPath, ""), "200"), nil })
}

// web returns the status and the body of a request to Bravo's node.
func (u *unit) web(method, path, body string) string {
	r, err := http.NewRequestWithContext(u.Step(), method, u.bravo.PageURL()+path[1:], strings.NewReader(body))
	u.Must(err)
	r.Close = true
	r.Header.Set("X-Outrider", "1")
	r.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return fmt.Sprintf("%d %s", resp.StatusCode, text)
}

func (u *unit) try(passphrase string) string {
	return u.web("POST", unlockPath, fmt.Sprintf(`{"passphrase":%q}`, passphrase))
}

func (u *unit) wantStatus(what, got, want string) {
	u.t.Helper()
	if !strings.HasPrefix(got, want) {
		u.t.Fatalf("%s: got %s, want %s", what, got, want)
	}
}

func (u *unit) wantIn(output, want string) {
	u.t.Helper()
	if !strings.Contains(output, want) {
		u.t.Errorf("got %q, want %q in it", output, want)
	}
}

func (u *unit) send(text string) {
	u.t.Helper()
	u.Await("sending", func() (bool, error) {
		_, err := u.hq.API.Send(u.Step(), "bravo", text)
		return err == nil, err
	})
	u.has(text)
}

func (u *unit) has(text string) {
	u.t.Helper()
	u.Await("Bravo to have "+text, func() (bool, error) {
		inbox, err := u.bravo.API.Inbox(u.Step())
		for _, m := range inbox {
			if m.Words() == text {
				return true, nil
			}
		}
		return false, err
	})
}

func (u *unit) awaitErased() {
	u.t.Helper()
	u.awaitEmpty(u.bravo.Dir)
}

func (u *unit) awaitEmpty(dir string) {
	u.t.Helper()
	u.Await("an empty "+dir, func() (bool, error) {
		left, err := os.ReadDir(dir)
		if len(left) > 0 {
			err = fmt.Errorf("got %v\n%s", left, u.bravo.Tail())
		}
		return err == nil, err
	})
}
