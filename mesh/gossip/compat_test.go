package gossip

import (
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
)

func TestRelease1PushPullInterval(t *testing.T) {
	for _, want := range []time.Duration{0, time.Minute} {
		c := memberlist.DefaultLANConfig()
		Profile{PushPullInterval: want}.apply(c)
		if c.PushPullInterval != want {
			t.Errorf("%v, want %v", c.PushPullInterval, want)
		}
	}
}
