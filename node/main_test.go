package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
	"outrider/node/admin"
	"outrider/node/home"
	"outrider/node/internal/base/hometest"
	"outrider/offline/deeplink"
)

func TestMain(m *testing.M) {
	if home.KeyCost() != kdf.Default() {
		fmt.Fprintln(os.Stderr, "passwords are not sealed at the default cost")
		os.Exit(1)
	}
	home.SealAtFloor()
	code := m.Run()
	template.Remove()
	if code == 0 {
		if err := goleak.Find(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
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
)

func newHome(t *testing.T) *Home {
	t.Helper()
	h, err := Init(filepath.Join(t.TempDir(), "node"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { h.Close() })
	return h
}

// template is the data directory of a node that founded a network, hosts alice, and has issued
// a link for bob. Preparing it sets templateAlice and templateBob.
var (
	template      = hometest.Template{Init: Init, Prepare: prepareTemplate}
	templateAlice identity.UserID
	templateBob   admin.UserLink
)

func prepareTemplate(h *home.Home) error {
	ctx, keys := context.Background(), admin.Keys{Home: h}
	_, err := keys.CreateNetwork(ctx, networkName, identity.PresetLean, []byte(adminPassword))
	if err != nil {
		return err
	}
	templateAlice, err = keys.HostUser(ctx, admin.UserRequest{Name: aliceName, AdminPassword: []byte(adminPassword)}, []byte(alicePassword))
	if err != nil {
		return err
	}
	templateBob, err = keys.InviteUser(ctx, admin.UserRequest{Name: bobName, AdminPassword: []byte(adminPassword), Addrs: []string{"127.0.0.1:9"}})
	return err
}

// founded returns a node that founded a network and hosts alice, in a folder
// of its own, and the link it has issued for bob.
func founded(t *testing.T) (h *Home, alice identity.UserID, bob admin.UserLink) {
	t.Helper()
	dir := template.Copy(t)
	return reopen(t, dir), templateAlice, templateBob
}

func reopen(t *testing.T, dir string) *Home {
	t.Helper()
	h, err := OpenHome(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { h.Close() })
	return h
}

func joinRequest(l admin.UserLink) home.JoinRequest {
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
		if !contains(err.Error(), w) {
			t.Errorf("error %q does not say %q", err, w)
		}
	}
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	rand.Read(b)
	return b
}

func readState(t *testing.T, dir string) []byte { return readFile(t, filepath.Join(dir, "state")) }

func contains(s, part string) bool { return strings.Contains(s, part) }
