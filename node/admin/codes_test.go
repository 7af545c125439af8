package admin

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"outrider/node/chat"
	"outrider/node/internal/httpapi/apierr"
)

func TestCodesEndAndAreFew(t *testing.T) {
	a := &Accounts{}
	add := func(i int, ttl time.Duration) (string, error) {
		text := newCodeText()
		c := &setupCode{digest: hashCode(text), user: newUserID(), name: fmt.Sprint("user", i), expires: time.Now().Add(ttl)}
		return text, a.addCode(c)
	}
	if text, err := add(0, -time.Second); err != nil {
		t.Fatal(err)
	} else if _, err := a.findCode(text); !errors.Is(err, apierr.ErrCode) {
		t.Errorf("an expired code: %v", err)
	}
	for i := range maxCodes {
		if text, err := add(i, time.Hour); err != nil {
			t.Fatal(err)
		} else if c, err := a.findCode(text); err != nil || !a.removeCode(c) || a.removeCode(c) {
			t.Fatalf("%v", err)
		} else if err := a.addCode(c); err != nil {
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
