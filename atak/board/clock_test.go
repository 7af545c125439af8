package board

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"outrider/atak/object"
)

// oneItem is a Session without clients.
type oneItem struct {
	Session
	item Item
}

func (s *oneItem) Screens() []Screen                             { return nil }
func (s *oneItem) Items(context.Context, string) ([]Item, error) { return []Item{s.item}, nil }

func TestAnAlertOutlastsAStepOfTheClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var step time.Duration
		voice := Voice{Tag: "node", Now: func() time.Time { return time.Now().Add(step) }}
		body, err := object.Pack(voice.Event("sos", "b-a-o-tbl", "h-e", time.Minute))
		if err != nil {
			t.Fatal(err)
		}
		session := &oneItem{item: Item{Key: "sos", Body: body, Personal: true, Expires: time.Now().Add(time.Hour)}}
		o := NewObjects(Config{Voice: voice, Desk: session})
		o.Changed(t.Context(), session.item)
		step = 60 * time.Hour
		session.item.Expires = session.item.Expires.Add(step)
		for _, want := range []bool{true, false} {
			time.Sleep(40 * time.Minute)
			o.Tick(t.Context())
			if got := !o.NextRepeat().IsZero(); got != want {
				t.Errorf("active = %v, want %v", got, want)
			}
		}
	})
}
