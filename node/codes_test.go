package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/field-tests/wait"
	"outrider/mesh/identity"
	"outrider/node/page"
	"outrider/offline/deeplink"
)

const carolName, carolPassword = "Carol", "password-of-carol-in-this-test"

// ask is do with an answer that may be empty.
func (r *running) ask(method, path string, body, out any) error {
	var raw json.RawMessage
	err := r.do(method, path, body, &raw)
	if _, empty := errors.AsType[*json.SyntaxError](err); empty && out == nil {
		return nil
	}
	if err != nil || out == nil {
		return err
	}
	return json.Unmarshal(raw, out)
}

func (r *running) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// code asks for a code on the operator's socket.
func (r *running) code(name string) (c struct {
	Code   string
	Name   string
	NewKey bool `json:"new_key"`
}) {
	r.t.Helper()
	r.must(r.ask("POST", "/v1/codes", map[string]any{"name": name, "admin_password": adminPassword}, &c))
	return c
}

// redeem spends a code and returns the user and the session.
func (r *running) redeem(code, password string, newKey bool) (identity.UserID, error) {
	var s struct {
		Token  string
		UserID identity.UserID `json:"user_id"`
	}
	err := r.ask("POST", "/v1/codes/redeem", map[string]any{"code": code, "password": password, "new_key": newKey}, &s)
	if err == nil {
		r.token = s.Token
	}
	return s.UserID, err
}

func wantCode(t *testing.T, err error, code string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), `"`+code+`"`) {
		t.Errorf("got %v, want %s", err, code)
	}
}

// await waits until the user has read exactly these texts.
func (r *running) await(want ...string) {
	r.t.Helper()
	wait.NoError(r.t, fmt.Sprintf("the texts %q", want), func() error {
		if got := r.texts(); !slices.Equal(got, want) {
			return fmt.Errorf("%q", got)
		}
		return nil
	})
}

func TestCodeIsGoodOnce(t *testing.T) {
	h, alice, _ := founded(t)
	r := up(t, h, onLoopback(t))
	c := r.code(carolName)
	if c.NewKey || c.Name != carolName || len(c.Code) != 10+1 {
		t.Errorf("%+v", c)
	}
	var about struct{ Name, Network, Words string }
	typed := strings.ToLower(strings.ReplaceAll(c.Code, "0", "o"))
	r.must(r.ask("POST", "/v1/codes/check", map[string]string{"code": " " + typed + " "}, &about))
	if about.Name != carolName || about.Network != networkName || len(strings.Split(about.Words, "-")) != deeplink.PasswordWords {
		t.Errorf("%+v", about)
	}
	wantCode(t, r.ask("POST", "/v1/codes/check", map[string]string{"code": "00000-00000"}, nil), "bad_code")
	if _, err := r.redeem(c.Code, "eleven char", false); err == nil || !strings.Contains(err.Error(), "weak_password") {
		t.Errorf("a password of eleven characters: %v", err)
	}
	carol, err := r.redeem(c.Code, carolPassword, false)
	r.must(err)
	r.send(alice, "I am here")
	if _, err := r.redeem(c.Code, carolPassword, false); err == nil {
		t.Error("the code was good twice")
	}
	r.login(alice, alicePassword)
	r.await("I am here")
	r.must(r.down())

	again := up(t, h, r.cfg)
	again.login(carol, carolPassword)
	again.must(again.down())
}

func TestCodeByLink(t *testing.T) {
	h, _, bob := founded(t)
	r := up(t, h, onLoopback(t))
	var c struct{ Code, Name string }
	r.must(r.ask("POST", "/v1/codes", map[string]any{"link": deeplink.Link(bob.Frame), "link_password": bob.Password}, &c))
	if c.Name != bobName {
		t.Errorf("%+v", c)
	}
	id, err := r.redeem(c.Code, bobPassword, false)
	r.must(err)
	if id != bob.User {
		t.Errorf("%s is not the link's user", id)
	}
	r.must(r.down())
}

// readLatest marks the last message of each chat as read. Mail that no client has confirmed follows a reset.
func (r *running) readLatest() {
	r.t.Helper()
	var list struct{ Conversations []struct{ Last sentMessage } }
	r.must(r.do("GET", "/v1/conversations", nil, &list))
	for _, c := range list.Conversations {
		r.must(r.do("POST", "/v1/messages/"+c.Last.ID+"/read", nil, new(sentMessage)))
	}
}

// TestNewKeyAfterForgottenPassword: nothing happens without consent; then
// contacts see a later generation, old content stays sealed, new content comes.
func TestNewKeyAfterForgottenPassword(t *testing.T) {
	t.Parallel()
	h, alice, _ := founded(t)
	r := up(t, h, onLoopback(t))
	carol, err := r.redeem(r.code(carolName).Code, carolPassword, false)
	r.must(err)
	carolToken := r.token
	old := r.send(alice, "the old secret")
	r.login(alice, alicePassword)
	r.await("the old secret")
	r.readLatest()
	oldToken := r.token
	r.token = carolToken
	r.awaitState(old.ID, "read")
	r.token = oldToken

	c := r.code(aliceName)
	if !c.NewKey {
		t.Fatal("the code does not say that it makes a new key")
	}
	_, err = r.redeem(c.Code, "the-new-password-of-alice", false)
	wantCode(t, err, "new_key")
	r.token = oldToken
	r.await("the old secret") // nothing has happened

	id, err := r.redeem(c.Code, "the-new-password-of-alice", true)
	r.must(err)
	if id != alice {
		t.Errorf("another user, %s", id)
	}
	if got := r.texts(); len(got) != 0 {
		t.Errorf("the new key reads %q", got)
	}
	aliceToken := r.token
	r.token = oldToken
	wantCode(t, r.ask("GET", "/v1/session", nil, nil), "no_session")
	r.token = ""
	wantCode(t, r.ask("POST", "/v1/session", map[string]string{"user": alice.String(), "password": alicePassword}, nil), "bad_password")

	r.token = carolToken
	r.awaitChangedKey(alice)
	r.awaitState(r.send(alice, "the new secret").ID, "delivered")
	r.token = aliceToken
	r.await("the new secret")
	r.must(r.down())

	if _, err := os.Stat(h.Path("users", alice.String(), "aside-1", "keystore")); err != nil {
		t.Errorf("the old keystore is not kept: %v", err)
	}
	again := up(t, h, r.cfg)
	again.login(alice, "the-new-password-of-alice")
	again.await("the new secret")
	again.login(carol, carolPassword)
	again.must(again.down())
}

func TestANewKeyLosesNoUnopenedMail(t *testing.T) {
	t.Parallel()
	h, alice, _ := founded(t)
	r := up(t, h, onLoopback(t))
	carol, err := r.redeem(r.code(carolName).Code, carolPassword, false)
	r.must(err)
	r.login(alice, alicePassword)
	r.awaitState(r.send(carol, "first").ID, "delivered")
	r.must(r.down())

	r = up(t, h, r.cfg) // Carol is logged out
	r.login(alice, alicePassword)
	r.awaitState(r.send(carol, "last report").ID, "at-node")
	_, err = r.redeem(r.code(aliceName).Code, "the-new-password-of-alice", true)
	r.must(err)
	r.login(carol, carolPassword)
	r.await("first", "last report")
	r.must(r.down())
}

// awaitChangedKey waits until a user's contact has learned of their next key.
func (r *running) awaitChangedKey(of identity.UserID) {
	r.t.Helper()
	wait.NoError(r.t, "the changed key at a contact", func() error {
		var people struct {
			Users []struct {
				ID         identity.UserID
				KeyChanged bool `json:"key_changed"`
			}
		}
		if err := r.ask("GET", "/v1/users", nil, &people); err != nil {
			return err
		}
		for _, p := range people.Users {
			if p.ID == of && p.KeyChanged {
				return nil
			}
		}
		return fmt.Errorf("%+v", people)
	})
}

func TestPasswordChange(t *testing.T) {
	h, alice, _ := founded(t)
	r := up(t, h, onLoopback(t))
	r.login(alice, alicePassword)
	other := r.token
	r.login(alice, alicePassword)
	change := func(old, password string) error {
		return r.ask("POST", "/v1/password", map[string]string{"old": old, "password": password}, nil)
	}
	wantCode(t, change("not the password", "a new long password"), "bad_password")
	wantCode(t, change(alicePassword, "eleven char"), "weak_password")
	r.must(change(alicePassword, "a new long password"))
	r.must(r.ask("GET", "/v1/session", nil, nil))
	r.token = other
	wantCode(t, r.ask("GET", "/v1/session", nil, nil), "no_session")
	r.login(alice, "a new long password")
	wantCode(t, r.ask("POST", "/v1/session", map[string]string{"user": alice.String(), "password": alicePassword}, nil), "bad_password")
	r.must(r.down())
}

func TestRecoverySheetBringsEverythingBack(t *testing.T) {
	h, alice, _ := founded(t)
	r := up(t, h, onLoopback(t))
	_, err := r.redeem(r.code(carolName).Code, carolPassword, false)
	r.must(err)
	r.send(alice, "from before")
	r.login(alice, alicePassword)
	r.await("from before")
	var sheet struct{ Words, Network string }
	wantCode(t, r.ask("POST", "/v1/recovery", map[string]string{"password": "wrong"}, nil), "bad_password")
	r.must(r.ask("POST", "/v1/recovery", map[string]string{"password": alicePassword}, &sheet))
	words := strings.Fields(sheet.Words)
	if len(words) != deeplink.SheetWords || sheet.Network != networkName {
		t.Fatalf("%d words, network %q", len(words), sheet.Network)
	}
	r.must(r.down())

	again := up(t, h, r.cfg)
	restore := func(words string) error {
		var s struct{ Token string }
		err := again.ask("POST", "/v1/recovery/restore", map[string]string{"words": words, "password": "found again, twelve"}, &s)
		again.token = s.Token
		return err
	}
	wantCode(t, restore(deeplink.SheetFrom([32]byte{1})), "bad_words")
	wantCode(t, restore(strings.Join(words[1:], " ")), "bad_words")
	again.must(restore(sheet.Words))
	again.await("from before")
	again.login(alice, "found again, twelve")
	again.must(again.down())
}

func TestCodeNeedsTheAdmin(t *testing.T) {
	h, _, _ := founded(t)
	r := up(t, h, onLoopback(t))
	err := r.ask("POST", "/v1/codes", map[string]any{"name": carolName, "admin_password": "wrong"}, nil)
	wantCode(t, err, "bad_password")
	r.must(r.down())
}

// TestRecoverySheetOnAnotherNode: the user's identity without the messages,
// and nobody sees a changed key.
func TestRecoverySheetOnAnotherNode(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	adminHome, alice, link := founded(t)
	ca, cb := onLoopback(t), onLoopback(t)
	cb.Gossip.Seeds = []string{ca.Gossip.Listen}
	joined := newHome(t)
	if _, _, err := joined.Join(t.Context(), joinRequest(link), today()); err != nil {
		t.Fatal(err)
	}
	a, b := up(t, adminHome, ca), up(t, joined, cb)
	a.login(alice, alicePassword)
	var sheet struct{ Words string }
	a.must(a.ask("POST", "/v1/recovery", map[string]string{"password": alicePassword}, &sheet))
	var s struct {
		Token  string
		UserID identity.UserID `json:"user_id"`
	}
	wait.NoError(t, "the certificate to cross", func() error {
		return b.ask("POST", "/v1/recovery/restore", map[string]string{"words": sheet.Words, "password": "found on another node"}, &s)
	})
	if s.UserID != alice {
		t.Fatalf("restored %s", s.UserID)
	}
	b.token = s.Token
	m := b.send(link.User, "I am on your node now")
	b.login(link.User, bobPassword)
	b.await("I am on your node now")
	var people struct {
		Users []struct {
			ID         identity.UserID
			KeyChanged bool `json:"key_changed"`
		}
	}
	b.must(b.ask("GET", "/v1/users", nil, &people))
	for _, p := range people.Users {
		if p.ID == alice && p.KeyChanged {
			t.Error("the same key is told as changed")
		}
	}
	b.token = s.Token
	b.awaitState(m.ID, "delivered")
	a.must(a.down())
	b.must(b.down())
}

// TestForgottenFarFromTheAdmin: the user's node has no admin key. A link for
// the user there is brings new keys, once; whoever had the old link gets
// nothing by it.
func TestForgottenFarFromTheAdmin(t *testing.T) {
	t.Parallel()
	h, alice, bob := founded(t)
	away := newHome(t)
	_, _, err := away.Join(t.Context(), joinRequest(bob), today())
	if err != nil {
		t.Fatal(err)
	}
	ca, cb := onLoopback(t), onLoopback(t)
	cb.Gossip.Seeds = []string{ca.Gossip.Listen}
	a, b := up(t, h, ca), up(t, away, cb)
	b.login(bob.User, bobPassword)
	a.login(alice, alicePassword)
	before := a.send(bob.User, "before")
	b.await("before")
	b.readLatest()
	a.awaitState(before.ID, "read")

	again := map[string]any{"name": bobName, "again": true, "admin_password": adminPassword, "addrs": []string{"127.0.0.1:9"}}
	wantCode(t, b.ask("POST", "/v1/network/users", again, nil), "not_admin")
	var link struct {
		User           identity.UserID `json:"user_id"`
		Link, Password string
	}
	again["name"] = "nobody of that name"
	wantCode(t, a.ask("POST", "/v1/network/users", again, nil), "not_found")
	again["name"] = bobName
	a.must(a.ask("POST", "/v1/network/users", again, &link))
	if link.User != bob.User {
		t.Fatalf("the link is for %s", link.User)
	}
	wantCode(t, b.ask("POST", "/v1/codes", map[string]any{"link": deeplink.Link(bob.Frame), "link_password": bob.Password}, nil), "exists")
	var c struct {
		Code   string
		NewKey bool `json:"new_key"`
	}
	byLink := map[string]any{"link": link.Link, "link_password": link.Password}
	b.must(b.ask("POST", "/v1/codes", byLink, &c))
	if !c.NewKey {
		t.Error("the code does not say that it makes a new key")
	}
	_, err = b.redeem(c.Code, "the-new-password-of-bob", false)
	wantCode(t, err, "new_key")
	_, err = b.redeem(c.Code, "the-new-password-of-bob", true)
	b.must(err)
	if got := b.texts(); len(got) != 0 {
		t.Errorf("the new key reads %q", got)
	}
	a.awaitChangedKey(bob.User) // what is sealed to the old keys nobody opens any more
	a.awaitState(a.send(bob.User, "after").ID, "delivered")
	b.await("after")
	wantCode(t, b.ask("POST", "/v1/codes", byLink, nil), "exists")
	a.must(a.down())
	b.must(b.down())
}

// TestCodeNamesThePageThatIs: the address is the node's own, whatever its
// settings, or none where the page is off.
func TestCodeNamesThePageThatIs(t *testing.T) {
	h, _, _ := founded(t)
	c := onLoopback(t)
	r := up(t, h, c)
	var out struct {
		Code, URL string
		Local     string `json:"local_url"`
	}
	r.must(r.ask("POST", "/v1/codes", map[string]any{"name": carolName, "admin_password": adminPassword}, &out))
	if want := "http://" + c.Page.Listen[0] + "/c/#CODE-" + out.Code; out.URL != "" || out.Local != want {
		t.Errorf("%q and %q, want %q for this machine alone", out.URL, out.Local, want)
	}
	r.must(r.down())
	c.Page.Listen = []string{}
	if p := page.New(page.Deps{Folder: h.Place(), Shelf: h.Shelf(), Key: h.Key(), Network: h.PageSecret, Settings: c, Now: time.Now}); len(p.LocalURLs())+len(p.SecureURLs()) != 0 {
		t.Errorf("the page is off: %v %v", p.LocalURLs(), p.SecureURLs())
	}
}
