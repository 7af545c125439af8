package stick

import (
	"testing"
	"time"

	"outrider/mesh"
)

func TestAContactEndsWhenNothingIsUnderWay(t *testing.T) {
	level := Progress{InSync: true}
	for name, c := range map[string]struct {
		syncSample
		after time.Duration // the last bytes; 0: not while it stands so
	}{
		"all is level":                {syncSample{Progress: level}, idleWhenSynced},
		"the sets differ":             {syncSample{}, idleWhenStuck},
		"a file is on the stick":      {syncSample{Progress: level, wrote: true}, leavesQuiet},
		"a file has gone to the node": {syncSample{Progress: level, wrote: true, gave: true}, idleWhenSynced},
		"the node pauses in a file":   {syncSample{Progress: level, gave: true, giving: true}, idleWhenStuck},
		"leaves are asked for":        {syncSample{Progress: level, wrote: true, LeafWork: mesh.LeafWork{Asked: true}}, idleWhenStuck},
		"the stick syncs":             {syncSample{Progress: level, wrote: true, LeafWork: mesh.LeafWork{Writing: true}}, 0},
	} {
		start := time.Unix(1000, 0)
		l := idleDetector{bundles: start.Add(-time.Minute)}
		c.BytesTaken = 1 << 20
		var after time.Duration
		for d := time.Duration(0); d < time.Minute && after == 0; d += syncPollInterval {
			if _, over := l.observe(start.Add(d), c.syncSample); over {
				after = d
			}
		}
		if after != c.after {
			t.Errorf("%s: over after %v, want %v", name, after, c.after)
		}
	}
}

func TestABundleKeepsAContactOpen(t *testing.T) {
	var l idleDetector
	start, s := time.Unix(1000, 0), syncSample{Progress: Progress{InSync: true, Took: 1}, wrote: true}
	l.observe(start, s)
	if _, over := l.observe(start.Add(idleWhenSynced-syncPollInterval), s); over {
		t.Error("over right after a bundle")
	}
}
