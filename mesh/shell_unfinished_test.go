package mesh_test

import (
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/cla/memcla"
	"outrider/mesh/identity"
	"outrider/mesh/meshtest"
)

func TestLinkTellsWhetherItEndedInTheMiddleOfAFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := startNode(t, 1, meshtest.NewStore(1), nil), startNode(t, 2, meshtest.NewStore(2), nil)
		b.Watch([]identity.Tag{tagOf(9)}, nil)
		payload, err := a.store.PutBlob(make([]byte, 500_000)).MarshalBinary()
		if err != nil {
			t.Fatal(err)
		}
		var key bundle.PurgeKey
		msg, err := bundle.New(bundle.Header{Version: 1, Tag: tagOf(9), Lifetime: time.Hour, Commitment: key.Commit(tagOf(9)), Kind: bundle.KindBlob}, payload, 0)
		if err != nil {
			t.Fatal(err)
		}
		submit(t, a, msg)
		for _, c := range []struct {
			lasts time.Duration
			want  bool
		}{{20 * time.Second, true}, {10 * time.Minute, false}} {
			la, lb := memcla.Pipe(a.id, b.id, 1, memcla.Options{Class: cla.Radio, RateBps: 64_000, Delay: 50 * time.Millisecond})
			told := make(chan bool)
			for shell, link := range map[*mesh.Shell]cla.Link{a.Shell: la, b.Shell: lb} {
				go func() {
					unfinished, _ := shell.ServeLink(t.Context(), link)
					told <- unfinished
				}()
			}
			time.Sleep(c.lasts)
			la.Close()
			lb.Close()
			if x, y := <-told, <-told; x != c.want || y != c.want {
				t.Errorf("after %v the ends say %v and %v", c.lasts, x, y)
			}
		}
	})
}
