package archive

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/compliance"
)

// sameKeys renews nothing.
type sameKeys struct{}

func (sameKeys) RenewDevice(_ context.Context, _ identity.UserID, _ []byte, k chat.Keys) (chat.Keys, error) {
	return k, nil
}

// TestArchiveIsSignedWhileItsReaderIsLoggedIn, and by nobody else's login.
func TestArchiveIsSignedWhileItsReaderIsLoggedIn(t *testing.T) {
	keeper, mora := identity.UserID{1}, identity.UserID{2}
	open := map[identity.UserID]bool{mora: true}
	n := &Notaries{
		clock:    func() (time.Time, chat.ClockSource) { return said, chat.ClockTime },
		unlocked: func(id identity.UserID) bool { return open[id] },
	}
	at := compliance.Statement{N: 3, Hash: strings.Repeat("ab", 32), At: said.Add(time.Hour), Clock: "gnss"}
	for _, id := range []identity.UserID{mora, keeper} {
		if _, err := n.Sign(id, at); !errors.Is(err, chat.ErrLocked) {
			t.Errorf("before a login: %v", err)
		}
	}
	key := identity.PrivateKeyFromSeed([32]byte{1})
	if _, err := n.Attend(sameKeys{}).RenewDevice(t.Context(), keeper, nil, chat.Keys{User: key}); err != nil {
		t.Fatal(err)
	}
	if _, err := n.Sign(keeper, at); !errors.Is(err, chat.ErrLocked) {
		t.Errorf("before the session is open: %v", err)
	}
	open[keeper] = true
	line, err := n.Sign(keeper, at)
	if err != nil || !strings.Contains(string(line), `"at":"`+said.UTC().Format(time.RFC3339)+`","clock":"ntp","n":3`) {
		t.Errorf("the node's clock counts, not the program's: %s %v", line, err)
	}
	if _, err := n.Sign(mora, at); !errors.Is(err, chat.ErrLocked) {
		t.Errorf("somebody else: %v", err)
	}
	open[keeper] = false
	if _, err := n.Sign(keeper, at); !errors.Is(err, chat.ErrLocked) {
		t.Errorf("after the logout: %v", err)
	}
}
