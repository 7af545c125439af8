package policy

import (
	"testing"
	"time"
)

func TestTracksAreKeptForTheShortestTimeNamed(t *testing.T) {
	keep := func(name string, d time.Duration) Config {
		c := group(1, Allowed, user(1))
		c.Group, c.KeepTracks = name, d
		return c
	}
	week := version(t, FromMesh, adminA, keep("convoy", 168*time.Hour))
	for name, c := range map[string]struct {
		state State
		want  time.Duration
	}{
		"no policy":          {Judge(nil), 0},
		"named":              {Judge([]Version{week}), 168 * time.Hour},
		"two groups":         {Judge([]Version{week, version(t, FromMesh, adminA, keep("medics", time.Hour))}), time.Hour},
		"one names none":     {Judge([]Version{week, version(t, FromMesh, adminA, keep("aid", 0))}), 0},
		"one number for two": {Judge([]Version{week, version(t, FromMesh, adminB, keep("convoy", time.Hour))}), time.Hour},
		"lost":               {State{Groups: Judge([]Version{week}).Groups, Lost: true}, 0},
	} {
		if got := c.state.Policy(user(1)).KeepTracks; got != c.want || c.state.Policy(user(2)).KeepTracks != 0 || week.Later {
			t.Errorf("%s: %v", name, got)
		}
	}
	for _, d := range []time.Duration{-time.Hour, time.Minute, MaxKeepTracks + time.Hour} {
		if keep("convoy", d).check() == nil {
			t.Errorf("%v is taken", d)
		}
	}
}
