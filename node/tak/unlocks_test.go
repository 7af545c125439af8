package tak

import (
	"context"
	"testing"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/internal/httpapi/httpd"
)

// hookedChat calls opened where a login has opened the keys.
type hookedChat struct {
	httpd.Chat
	httpd.User
	opened func()
}

func (c hookedChat) Self() chat.Person { return guest }

func (c hookedChat) Login(context.Context, string, []byte) (httpd.User, error) {
	c.opened()
	return c, nil
}

func TestLoginSurvivesADepartingClient(t *testing.T) {
	open := false
	u := NewUnlocks(func(identity.UserID) { open = false })
	_, err := u.Chat(hookedChat{opened: func() {
		open = true
		_, _ = u.acquire(guest.ID, func() (*users.Session, error) { return nil, nil })
		u.release(guest.ID)
	}}).Login(t.Context(), "", nil)
	if err != nil || !open {
		t.Errorf("after the login: keys open %v, error %v", open, err)
	}
}

func TestAHoldLeavesOtherHoldersBarred(t *testing.T) {
	user, open := identity.UserID{1}, false
	u := NewUnlocks(func(identity.UserID) { open = false })
	unlock := func() (*users.Session, error) { open = true; return nil, nil }
	wantBarred := func(when string) {
		t.Helper()
		if _, err := u.acquire(user, unlock); err == nil {
			t.Errorf("%s, a TAK client unlocks the keys", when)
		}
		if _, err := u.ForAPI(user, unlock); err == nil {
			t.Errorf("%s, a token unlocks the keys", when)
		}
	}
	u.Shut(user)
	_, release, err := u.Hold(user, unlock)
	if err != nil || !open {
		t.Fatalf("Hold after Shut: open = %v, err = %v", open, err)
	}
	wantBarred("during the hold")
	release()
	wantBarred("after the hold")
	if open {
		t.Error("the keys stay open after the hold")
	}
}
