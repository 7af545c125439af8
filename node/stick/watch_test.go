package stick

import (
	"testing"
	"time"

	"outrider/mesh"
)

func TestAContactEndsWhenNothingIsUnderWay(t *testing.T) {
	level := Progress{InSync: true}
	for name, c := range map[string]struct {
		sight
		after time.Duration // the last bytes; 0: not while it stands so
	}{
		"all is level":                {sight{Progress: level}, carryQuiet},
		"the sets differ":             {sight{}, carryStuck},
		"a file is on the stick":      {sight{Progress: level, wrote: true}, leavesQuiet},
		"a file has gone to the node": {sight{Progress: level, wrote: true, gave: true}, carryQuiet},
		"the node pauses in a file":   {sight{Progress: level, gave: true, giving: true}, carryStuck},
		"leaves are asked for":        {sight{Progress: level, wrote: true, LeafWork: mesh.LeafWork{Asked: true}}, carryStuck},
		"the stick syncs":             {sight{Progress: level, wrote: true, LeafWork: mesh.LeafWork{Writing: true}}, 0},
	} {
		start := time.Unix(1000, 0)
		l := lull{bundles: start.Add(-time.Minute)}
		c.BytesTaken = 1 << 20
		var after time.Duration
		for d := time.Duration(0); d < time.Minute && after == 0; d += carryLook {
			if _, over := l.over(start.Add(d), c.sight); over {
				after = d
			}
		}
		if after != c.after {
			t.Errorf("%s: over after %v, want %v", name, after, c.after)
		}
	}
}

func TestABundleKeepsAContactOpen(t *testing.T) {
	var l lull
	start, s := time.Unix(1000, 0), sight{Progress: Progress{InSync: true, Took: 1}, wrote: true}
	l.over(start, s)
	if _, over := l.over(start.Add(carryQuiet-carryLook), s); over {
		t.Error("over right after a bundle")
	}
}
