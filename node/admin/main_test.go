package admin

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/node/home"
	"outrider/node/internal/base/hometest"
	"outrider/offline/deeplink"
)

func TestMain(m *testing.M) {
	home.SealAtFloor()
	code := m.Run()
	template.Remove()
	os.Exit(code)
}

// Passwords of these tests. They are long enough to be searched for.
const (
	adminPassword = "admin-password-of-this-test"
	alicePassword = "password-of-alice-in-this-test"
	bobPassword   = "password-of-bob-in-this-test"

	networkName = "eagle"
	aliceName   = "Alice Liddell-Hargreaves"
	bobName     = "Bob Cratchit-Fezziwig"
	carolName   = "Carol"
)

func newHome(t *testing.T) *home.Home {
	t.Helper()
	h, err := home.Init(filepath.Join(t.TempDir(), "node"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { h.Close() })
	return h
}

// template is the data directory of a node that founded a network, hosts alice, and has issued
// a link for bob. Preparing it sets templateAlice and templateBob.
var (
	template      = hometest.Template{Init: home.Init, Prepare: prepareTemplate}
	templateAlice identity.UserID
	templateBob   UserLink
)

func prepareTemplate(h *home.Home) error {
	ctx, keys := context.Background(), Keys{Home: h}
	_, err := keys.CreateNetwork(ctx, networkName, identity.PresetLean, []byte(adminPassword))
	if err != nil {
		return err
	}
	templateAlice, err = keys.HostUser(ctx, UserRequest{Name: aliceName, AdminPassword: []byte(adminPassword)}, []byte(alicePassword))
	if err != nil {
		return err
	}
	templateBob, err = keys.InviteUser(ctx, UserRequest{Name: bobName, AdminPassword: []byte(adminPassword), Addrs: []string{"127.0.0.1:9"}})
	return err
}

// founded returns a node that founded a network and hosts alice, in a folder
// of its own, and the link it has issued for bob.
func founded(t *testing.T) (h *home.Home, alice identity.UserID, bob UserLink) {
	t.Helper()
	dir := template.Copy(t)
	return reopen(t, dir), templateAlice, templateBob
}

func reopen(t *testing.T, dir string) *home.Home {
	t.Helper()
	h, err := home.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { h.Close() })
	return h
}

func joinRequest(l UserLink) home.JoinRequest {
	return home.JoinRequest{Link: deeplink.Link(l.Frame), LinkPassword: []byte(l.Password), Password: []byte(bobPassword)}
}

// A fixedClock is always right.
type fixedClock time.Time

func (c fixedClock) Now() time.Time { return time.Time(c) }
func (c fixedClock) Trusted() bool  { return true }

func today() identity.Clock { return fixedClock(time.Now()) }

// wantError fails unless err is not nil, wraps want if that is not nil, and
// says all the given words.
func wantError(t *testing.T, err, want error, words ...string) {
	t.Helper()
	if err == nil {
		t.Fatal("no error")
	}
	if want != nil && !errors.Is(err, want) {
		t.Errorf("error %q is not %q", err, want)
	}
	for _, w := range words {
		if !strings.Contains(err.Error(), w) {
			t.Errorf("error %q does not say %q", err, w)
		}
	}
}

func readState(t *testing.T, dir string) []byte { return readFile(t, filepath.Join(dir, "state")) }
