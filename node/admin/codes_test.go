package admin

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"outrider/node/chat"
	"outrider/node/internal/apierr"
)

func TestCodesEndAndAreFew(t *testing.T) {
	a := &Accounts{}
	add := func(i int, ttl time.Duration) (string, error) {
		text := newCodeText()
		c := &code{digest: digestOf(text), user: newUserID(), name: fmt.Sprint("user", i), expires: time.Now().Add(ttl)}
		return text, a.keep(c)
	}
	if text, err := add(0, -time.Second); err != nil {
		t.Fatal(err)
	} else if _, err := a.find(text); !errors.Is(err, apierr.ErrCode) {
		t.Errorf("an expired code: %v", err)
	}
	for i := range maxCodes {
		if text, err := add(i, time.Hour); err != nil {
			t.Fatal(err)
		} else if c, err := a.find(text); err != nil || !a.take(c) || a.take(c) {
			t.Fatalf("%v", err)
		} else if err := a.keep(c); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := add(maxCodes, time.Hour); !errors.Is(err, chat.ErrBusy) {
		t.Errorf("one past the limit: %v", err)
	}
	if _, err := add(3, time.Hour); err != nil {
		t.Errorf("a user's second code does not replace the first: %v", err)
	}
}
