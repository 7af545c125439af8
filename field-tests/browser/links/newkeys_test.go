package links

import (
	"encoding/json"
	"strings"
	"testing"

	"outrider/field-tests/browser/rig"
	"outrider/node/api/wire"
)

// A sender who had verified the old key releases all waiting messages in one step.
func TestUnfetchedMailGoesToANewKeyOnConsent(t *testing.T) {
	for name, consent := range map[string]func(sender rig.Person){
		"web app": func(sender rig.Person) {
			page := sender.Phone()
			page.Tap("#failures-bar", "2 messages")
			page.Shows("dialog", "Send all 2 to the new keys")
			page.Judge("new-keys")
			page.Tap("dialog button", "Send all 2 to the new keys")
			page.Shows("dialog", "All messages are on their way.")
		},
		"command": func(sender rig.Person) { sender.Run("message", "retry", "--new-keys") },
	} {
		t.Run(name, func(t *testing.T) {
			alice, bob := rig.Two(t)
			var old wire.User
			rig.Must(t, json.Unmarshal([]byte(alice.Until("fingerprint", "--json", "user", "key", "bob")), &old))
			alice.Run("user", "key", "bob", old.Fingerprint)
			alice.Run("send", "bob", "already read")
			bob.Has("alice", "already read")
			bob.Run("inbox", "list", "alice", "--read")
			alice.Until(`"state":"read"`, "--json", "inbox", "list", "bob")
			bob.Run("logout")
			orders := []string{"move at dawn", "bring water"}
			for _, text := range orders {
				alice.Run("send", "bob", text)
			}

			resetAndLogIn(t, alice, bob)
			alice.Poll("two messages that wait for consent", func() (bool, error) {
				out, err := alice.CLI(alice.Ctx, "", "--json", "message", "failures")
				return strings.Count(out, `"reason_code":"key_changed"`) >= len(orders), err
			})
			bob.Refused("no conversation", "inbox", "list", "alice")

			consent(alice)
			for _, text := range orders {
				bob.Has("alice", text)
			}
			if out := bob.Run("--json", "inbox", "list", "alice"); strings.Contains(out, "already read") {
				t.Errorf("the new key got what the person had: %s", out)
			}
		})
	}
}

// resetAndLogIn gives user a new key, by a link from the admin page of adminNode.
func resetAndLogIn(t *testing.T, adminNode, user rig.Person) {
	t.Helper()
	const password = "seven herons cross the weir"
	admin := newPhone(t).admin(adminNode)
	admin.Must(admin.Go("#people"))
	admin.Tap(".row", user.User)
	admin.press("#reset-password")
	admin.fill("#invite-address", adminNode.GossipAddr())
	admin.press("#reset-submit")

	p := newPhone(t)
	p.follow(at(user, admin.Scan("dialog .qr")))
	p.fill("#invitation-password", admin.text("#link-password"))
	p.fill("#door-password", password)
	p.fill("#door-again", password)
	p.press("#door-form-submit", "#door-agree", "#door-form-submit")
	p.Shows("#shell", "")
	_, err := user.CLI(user.Ctx, password+"\n", "login", user.User, "--password-file", "-")
	rig.Must(t, err)
}
