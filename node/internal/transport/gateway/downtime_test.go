package gateway

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh"
	"outrider/mesh/identity"
	"outrider/mesh/memstore"
)

func TestAnOfferIsRenewedAfterAnUnknownDowntime(t *testing.T) {
	var secrets []identity.NetworkSecret
	for _, generation := range []uint32{2, 1} {
		secret, err := identity.NewNetworkSecret(generation)
		if err != nil {
			t.Fatal(err)
		}
		secrets = append(secrets, secret)
	}
	var h handover
	sent := h.offers(nil, secrets)[0]
	r := &record{note: sent.note, address: address{offerTag(secrets[1]), secrets[1]}, life: handoverLife, made: time.Now()}
	if again := h.offers([]*record{r}, secrets); len(again) != 0 {
		t.Errorf("%d offers beside a fresh one, want none", len(again))
	}
	r.made = r.made.Add(-r.assumedAge(r.signer))
	if again := h.offers([]*record{r}, secrets); len(again) != 1 {
		t.Errorf("%d offers after the downtime, want 1", len(again))
	}
}

func TestAStatusIsNotRecentUntilTheDowntimeIsKnown(t *testing.T) {
	for _, off := range []time.Duration{time.Minute, 5 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			gateway, n, store := newNode(t, true), newNode(t, false), memstore.New(1)
			stopAgent := func() {}
			reboot := func() {
				n.stop()
				stopAgent()
				d := n.d
				unknown := func(time.Time) (time.Duration, bool) { return 0, false }
				d.Agent = mesh.NewShell(mesh.ShellConfig{Self: n.self, Store: store, Judge: noJudge{}, Log: d.Log, TimeOff: unknown})
				stopAgent = background(t, func(ctx context.Context) { _ = d.Agent.Run(ctx) })
				synctest.Wait()
				n.start(d, false)
			}
			wantUp := func(when string, want bool) Gateway {
				t.Helper()
				pass(time.Minute)
				got := n.Plan().Gateways
				if len(got) != 1 || got[0].Up != want {
					t.Fatalf("off for %v, %s: gateways %+v, want one with Up = %v", off, when, got, want)
				}
				return got[0]
			}
			reboot()
			cut := join(gateway, n)
			wantUp("in contact", true)
			cut()
			reboot()
			wantUp("not counted", false)
			if counted, err := n.d.Agent.CountOff(t.Context(), off); !counted {
				t.Fatalf("the downtime was not counted: %v", err)
			}
			n.change(func() {})
			if age := time.Since(wantUp("counted", off < recentFor).Heard); age < off {
				t.Errorf("heard %v ago, want at least %v", age, off)
			}
		})
	}
}
