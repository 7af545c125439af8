package setup

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"outrider/node"
	"outrider/node/api/listen"
	"outrider/node/internal/admin/hosthelper"
)

type recordedClock struct{ set time.Time }

func (*recordedClock) Available() bool { return true }

func (c *recordedClock) SetClock(_ context.Context, now time.Time) error {
	c.set = now
	return nil
}

func TestWhenSetupSetsTheClock(t *testing.T) {
	const phone = "2027-06-01T12:00:00Z"
	initInShell := func(s *server) {
		h, err := node.Init(s.device.Dir)
		must(t, err)
		must(t, h.Close())
	}
	for name, c := range map[string]struct {
		change  func(*server)
		now     string
		offered bool
		refusal string
	}{
		"new node":          {nil, phone, true, ""},
		"phone in 1970":     {nil, "1970-01-01T00:00:00Z", true, "the year must be"},
		"phone in 2100":     {nil, "2100-01-01T00:00:00Z", true, "the year must be"},
		"not a time":        {nil, "noon", true, "bad_request"},
		"wrong device code": {func(s *server) { s.device, _ = boxed(t) }, phone, true, "device_code"},
		"setup in progress": {func(s *server) { s.busy.Store(true) }, phone, true, "setup_busy"},
		"set up in a shell": {initInShell, phone, true, "setup_done"},
		"NTP":               {func(s *server) { s.synchronised = func() bool { return true } }, phone, false, "NTP or GPS"},
		"no helper":         {func(s *server) { s.helper = hosthelper.Socket("") }, phone, false, "needs the helper"},
	} {
		d, label := boxed(t)
		clock := new(recordedClock)
		s := &server{device: d, guesses: listen.NewGuesses(time.Now), log: slog.New(slog.DiscardHandler), helper: clock, synchronised: func() bool { return false }}
		if c.change != nil {
			c.change(s)
		}
		request := func(method, path, body string) string {
			w := httptest.NewRecorder()
			r := httptest.NewRequest(method, "https://localhost/v1/setup"+path, strings.NewReader(body))
			r.Header.Set("X-Outrider", "1")
			s.handler(listen.NewGate(nil, nil), http.NotFoundHandler()).ServeHTTP(w, r)
			return w.Body.String()
		}
		if got := request("GET", "", ""); !strings.Contains(got, fmt.Sprintf(`"can_set_clock":%t`, c.offered)) {
			t.Errorf("%s: got %s, want can_set_clock %t", name, got, c.offered)
		}
		got := request("POST", "/clock", fmt.Sprintf(`{"code":%q,"now":%q}`, label.Code, c.now))
		switch {
		case c.refusal == "" && (got != "" || clock.set.Format(time.RFC3339) != phone):
			t.Errorf("%s: got %q and the time %v, want no error and %s", name, got, clock.set, phone)
		case c.refusal != "" && (!strings.Contains(got, c.refusal) || !clock.set.IsZero()):
			t.Errorf("%s: got %q and the time %v, want %q and no change", name, got, clock.set, c.refusal)
		case c.refusal != "bad_request" && strings.Contains(got, "bad_request") || strings.Contains(got, "wrong_state"):
			t.Errorf("%s: got %q, want a code for which the page shows the cause", name, got)
		}
	}
}
