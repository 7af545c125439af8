package talk

import (
	"testing"

	"outrider/field-tests/browser/rig"
)

func TestM20HandshakeOnThePage(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	alice.Until("not verified", "user", "key", "bob")
	alice.Run("user", "verify", "bob", "request")
	s := bob.Phone()
	s.Tap("a", "Please compare key fingerprints")
	s.Shows("#messages", "Let’s compare keys")
	s.Tap("#messages button", "Verify")
	s.Tap("dialog button", "Your key matches")
	s.Shows("dialog", "You have verified this key.")
	s.Fits("key-handshake")
	alice.Until("I have verified your key.", "inbox", "list", "bob")
}
