package fleet

import (
	"bufio"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/node/api"
	"outrider/node/api/wire"
	"outrider/node/stick"
	"outrider/offline/carry"
)

// carryWhile is a contact of a new stick with a box, and does something in the middle of it.
func (u *unit) carryWhile(b *scenario.Box, do func()) stick.Result {
	u.Helper()
	var told wire.CarryTerms
	u.Must(b.API.Do(u.ctx, "GET", "/v1/carry", nil, &told))
	terms, err := api.ReadCarryTerms(told)
	u.Must(err)
	m, err := carry.Open(u.TempDir(), terms.Network)
	u.Must(err)
	defer m.Close()
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: b.Socket()})
	u.Must(err)
	defer conn.Close()
	req, err := http.NewRequestWithContext(u.ctx, http.MethodPost, "http://outrider/v1/carry", nil)
	u.Must(err)
	req.Header = http.Header{"X-Outrider": {"1"}, "Connection": {"Upgrade"}, "Upgrade": {wire.CarryProtocol}, "Outrider-Medium": {m.ID().String()}}
	u.Must(req.Write(conn))
	in := bufio.NewReader(conn)
	resp, err := http.ReadResponse(in, req)
	u.Must(err)
	if resp.StatusCode != http.StatusSwitchingProtocols {
		u.Fatal(resp.Status)
	}

	var result stick.Result
	done := make(chan struct{})
	release := sync.OnceFunc(func() { close(done) })
	var contact sync.WaitGroup
	defer contact.Wait()
	defer release()
	contact.Go(func() {
		result, err = stick.Contact(u.ctx, m, terms, conn, in, slog.New(slog.DiscardHandler), func(stick.Progress) { <-done })
	})
	do()
	release()
	contact.Wait()
	u.Must(err)
	return result
}

// A stick can bring an order itself, and is then still at the node.
func TestATrialWaitsForAStick(t *testing.T) {
	u := found(t)
	bravo := u.join("bravo", u.program(installed))
	result := u.carryWhile(bravo, func() {
		u.admin("nodes", "set", "bravo", "page.lock_after=30m", "--watch", "1s")
		u.Await("the order to be due", func() (bool, error) {
			return len(u.trials(bravo)) > 0 || strings.Contains(bravo.Tail(), "the trial period is delayed until the USB sync ends"), nil
		})
	})
	if !result.Complete {
		t.Fatalf("the contact was cut: %+v", result)
	}
	u.Await("the trial", func() (bool, error) { return len(u.trials(bravo)) == 2, nil })
}
