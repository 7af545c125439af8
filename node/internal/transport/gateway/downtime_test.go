package gateway

import (
	"testing"
	"time"

	"outrider/mesh/identity"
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
	r.made = r.made.Add(-r.assumedAge(time.Now()))
	if again := h.offers([]*record{r}, secrets); len(again) != 1 {
		t.Errorf("%d offers after the downtime, want 1", len(again))
	}
}
