package stranger

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"testing"
	"time"
)

const userPassword = "password of the strangers' neighbours"

// until repeats a command until it prints something so often.
func (n *real) until(ctx context.Context, want string, times int, args ...string) {
	n.t.Helper()
	for out := n.cli("", args...); bytes.Count(out, []byte(want)) < times; out = n.cli("", args...) {
		select {
		case <-ctx.Done():
			n.t.Fatalf("outrider %v never said %s %d times: %s", args, want, times, out)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// TestStrangerInARoom publishes its keys and is added to a real node's room. Of what that
// node has sealed it opens wraps, news and texts, and finds the members that the node shows.
func TestStrangerInARoom(t *testing.T) {
	t.Setenv("XDG_RUNTIME_DIR", t.TempDir()) // where the command keeps its logins
	real := startReal(t)                     // before the deadline begins: it may have to build the program
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	login := func(name string) { real.cli(userPassword+"\n", "login", name, "--password-file", "-") }
	for _, name := range []string{"bob", "alice"} {
		real.cli(adminPassword+"\n"+userPassword+"\n", "user", "add", name, "--here", "--admin-password-file", "-", "--password-file", "-")
		login(name)
	}
	link, password := real.invite("sam")
	m, err := redeem(link, password, func(id []byte) bool { return bytes.Compare(id, real.id) > 0 })
	if err != nil {
		t.Fatal(err)
	}
	n := newNode(m, t.TempDir())
	contact := func(done func() bool) {
		t.Helper()
		l, err := connect(ctx, real.addr, m, real.id)
		if err == nil {
			err = n.contact(l, done)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	sam, objects, err := m.newUser(time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for i, b := range objects {
		if err := n.store(b); err != nil {
			t.Fatal(err)
		}
		contact(func() bool { _, answered := n.accepted[string(b.id())]; return answered })
		if code := n.accepted[string(b.id())]; code != 0 {
			t.Fatalf("object %d was answered with code %d", i, code)
		}
	}

	real.until(ctx, `"has_keys":true`, 3, "user", "list")
	real.cli("", "room", "create", "Orders", "bob", "sam", "--ttl", "36h")
	login("bob")
	real.until(ctx, "Orders", 1, "room", "list")
	real.cli("", "send", "room:Orders", "bob is here")
	login("alice")
	real.cli("", "room", "remove", "Orders", "bob")
	real.cli("", "room", "set", "Orders", "--title", "Night orders")
	real.cli("", "send", "room:Night orders", "we leave at six")
	var shown struct {
		In, Title string
		TTL       uint32 `json:"ttl_s"`
		Members   []struct{ ID, Role string }
	}
	if err := json.Unmarshal(real.cli("", "room", "show", "Night orders"), &shown); err != nil {
		t.Fatal(err)
	}

	var id ID
	var r *receivedRoom
	contact(func() bool {
		rooms, err := n.readMail(*sam)
		if err != nil || len(rooms) > 1 {
			t.Fatalf("%d rooms: %v", len(rooms), err)
		}
		for id, r = range rooms {
		}
		return r != nil && len(r.posts) == 2 && r.Title == shown.Title
	})
	judged, want := map[string]string{}, map[string]string{}
	for u, role := range r.Members {
		judged[text(u[:])] = []string{roleMember: "member", roleModerator: "moderator", roleOwner: "owner"}[role]
	}
	for _, m := range shown.Members {
		want[m.ID] = m.Role
	}
	if len(want) != 2 || !maps.Equal(judged, want) || "room:"+text(id[:]) != shown.In || r.Lifetime != 36*3600 || shown.TTL != r.Lifetime {
		t.Errorf("the stranger has %s with %v and %+v, the node %+v", text(id[:]), judged, r.Settings, shown)
	}
	bob, alice := r.posts[0], r.posts[1]
	if bob.text != "bob is here" || bob.counts || len(bob.readers) != 3 {
		t.Errorf("of who was removed since: %+v", bob)
	}
	if members := slices.SortedFunc(maps.Keys(r.Members), compareIDs); alice.text != "we leave at six" || !alice.counts ||
		r.Members[alice.author] != roleOwner || !slices.Equal(alice.readers, members) {
		t.Errorf("of the owner: %+v; the members are %v", alice, members)
	}
}
