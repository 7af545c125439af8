package feed

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"outrider/atak/stream"
	"outrider/mesh/wake"
)

type notifyingGroup struct {
	Group
	wake.Signal
}

func (g *notifyingGroup) Changed() <-chan struct{} { return g.Next() }

func TestGroupIsCheckedAfterAChangeOrAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithTimeout(t.Context(), time.Hour)
		defer stop()
		g, began := new(notifyingGroup), time.Now()
		time.AfterFunc(61*time.Second, g.Notify)
		var got []float64
		follow(ctx, g, func() error {
			got = append(got, time.Since(began).Seconds())
			if len(got) < 4 {
				return errNotClear
			}
			return nil
		})
		if want := []float64{0, 2, 6, 14, 62}; !slices.Equal(got, want) {
			t.Errorf("got checks at %v s, want %v", got, want)
		}
	})
}

func TestAlertWakesItsRepetition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithTimeout(t.Context(), 72*time.Second)
		defer stop()
		o := (&Feed{Spec: Spec{Rate: 1}, Node: &node{room: new(room)}}).newOutlet()
		began := time.Now()
		time.AfterFunc(61*time.Second, func() { o.prepareExport(Word{Event: stream.Now("sos", "b-a-o-tbl", time.Minute)}) })
		var got []float64
		o.repeatAlerts(ctx, func([]job) { got = append(got, time.Since(began).Seconds()) })
		if want := []float64{65, 70}; !slices.Equal(got, want) {
			t.Errorf("got repetitions at %v s, want %v", got, want)
		}
	})
}
