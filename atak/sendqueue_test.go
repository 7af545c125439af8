package atak

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"outrider/atak/cot"
)

func TestEventsPassOffersAndARestartLosesNone(t *testing.T) {
	a, b, c := three(t)
	data, _ := zipped(t, "x")
	a.user.stall.Store(true)
	a.offerTo(data, cot.E("dest", "callsign", "bravo"))
	a.offerTo(data, cot.E("dest", "callsign", "carol"))
	a.send(thing("ANDROID-aa-9-1-1", "b-a-o-tbl", "alpha-Alert"))
	a.send(a.chat(b.user.self.ID, "1", "behind the offers"))
	a.done()
	b.waitType("b-a-o-tbl")
	b.waitText("behind the offers")
	b.quiet("an offer", isOffer)

	a.stop()
	a.user.stall.Store(false)
	a.start()
	a = a.back()
	for _, d := range []*device{b, c} {
		if got := d.takeOffer(); got != string(data) {
			t.Errorf("%s got %q, want the package", d.callsign, got)
		}
		if got := new(a.waitType("b-f-t-a")).Find("ackresponse").Attr("success"); got != "true" {
			t.Errorf("success = %q, want true", got)
		}
	}
}

func TestTheSendQueueIsBounded(t *testing.T) {
	q := openSendQueue(t.TempDir(), nil, slog.Default())
	if err := q.add(make([]queuedOffer, maxQueuedOffers)); err != nil {
		t.Fatal(err)
	}
	if err := q.add(make([]queuedOffer, 1)); !errors.Is(err, ErrFull) {
		t.Errorf("one more offer: got %v, want ErrFull", err)
	}
}

func FuzzQueuedOffers(f *testing.F) {
	f.Add([]byte(`[{"Device":"a","To":{"ID":"b"},"Size":1}]`))
	f.Fuzz(func(t *testing.T, plain []byte) {
		if got := len(parseOffers(plain)); got > maxQueuedOffers {
			t.Errorf("got %d offers, want at most %d", got, maxQueuedOffers)
		}
	})
}

func TestAFailedDownloadIsOfferedAgainWithGrowingPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var o *offers
		var got []time.Duration
		last := time.Now()
		o = newOffers(func(_ context.Context, m Message) bool {
			got = append(got, time.Since(last))
			last = time.Now()
			o.failed(m.ID)
			o.failed(m.ID) // a repeated answer counts once
			return true
		})
		o.add(Message{ID: "1"})
		ctx, cancel := context.WithTimeout(t.Context(), 24*time.Hour)
		defer cancel()
		o.run(ctx)
		if want := append([]time.Duration{0}, retryPauses[:]...); !slices.Equal(got, want) {
			t.Errorf("pauses = %v, want %v", got, want)
		}
	})
}

// The fake users, like releases 2 and 3, neither mark nor recall the message of a listed file.
func TestAFileThatAnEarlierReleaseHasWithdrawnIsNotOffered(t *testing.T) {
	a, b, _ := three(t)
	b.leave()
	wrong, hash := zipped(t, "wrong")
	a.want("POST /sync/missionupload?filename=wrong.zip&tool=public", wrong, 200, hash)
	a.want("DELETE /sync/delete?hash="+hash, nil, 200, "")
	right, _ := zipped(t, "right")
	a.offerTo(right)
	if got := b.back().takeOffer(); got != string(right) {
		t.Errorf("the first offer is %q, want the later package", got)
	}
}
