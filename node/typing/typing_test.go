package typing

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/media/cascade"
	"outrider/media/cascade/cascadetest"
	"outrider/mesh/identity"
)

// A board counts the signs that other nodes' users made.
type board struct {
	*Signs
	name  string
	heard atomic.Int32
}

func (b *board) Sign(identity.UserID, identity.Conversation) ([]byte, error) {
	return []byte(b.name), nil
}

func (b *board) Hear(sign []byte, _ Tell) {
	if string(sign) != b.name {
		b.heard.Add(1)
	}
}

func TestM13SignsGoLiveOverQuickWaysOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := cascadetest.New(t)
		buses, boards := map[string]*cascade.Bus{}, map[string]*board{}
		lan := cascadetest.Shape{Rate: 10_000_000, Delay: time.Millisecond}
		for _, name := range []string{"a", "lan", "thin", "slow", "idle"} {
			b := &board{name: name}
			buses[name] = net.Node(name)
			b.Signs, boards[name] = New(buses[name], b, nil), b
			go b.Run(t.Context())
		}
		for name, shape := range map[string]cascadetest.Shape{"lan": lan, "idle": lan, "thin": {Rate: 64_000, Delay: time.Millisecond}, "slow": {Rate: lan.Rate, Delay: 600 * time.Millisecond}} {
			net.Link(buses["a"], buses[name], shape)
		}
		types := func(names ...string) {
			for _, name := range names {
				if err := boards[name].Type(identity.UserID{1}, identity.Conversation{}); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(time.Minute)
		}
		want := func(when string, lan int32) {
			t.Helper()
			for name, n := range map[string]int32{"lan": lan, "thin": 0, "slow": 0, "idle": 0} {
				if got := boards[name].heard.Swap(0); got != n {
					t.Errorf("%s: %s has heard %d, want %d", when, name, got, n)
				}
			}
		}
		types("a", "lan", "thin", "slow")
		boards["lan"].heard.Store(0) // they may have met in time
		types("a", "a", "a")
		want("three keys at once", 1)
		net.Cut(buses["a"], buses["lan"])
		types("a")
		net.Link(buses["a"], buses["lan"], lan)
		time.Sleep(time.Minute)
		want("after a cut", 0)
		time.Sleep(Stay + Stay/6)
		types("a")
		types("a")
		want("when nobody types there any more", 0)
	})
}
