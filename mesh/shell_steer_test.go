package mesh_test

import (
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/meshtest"
	"outrider/mesh/steer"
)

func TestScheduledFileStartsOnTheMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opens := time.Now().Add(5 * time.Minute) // the bubble begins at midnight UTC
		time.Sleep(50 * time.Second)
		a, b := startNode(t, 1, meshtest.NewStore(1), nil), startNode(t, 2, meshtest.NewStore(2), nil)
		b.Watch([]identity.Tag{tagOf(9)}, nil)
		d := a.store.PutBlob(make([]byte, 50_000))
		if err := a.Steer(t.Context(), d.Root, steer.Change{Hours: &steer.Hours{From: 5, To: 60}}); err != nil {
			t.Fatal(err)
		}
		submit(t, a, blobBundle(t, d))
		join(t, a, b, 1, lan)
		time.Sleep(time.Until(opens) - time.Second)
		if b.Transfer(d.Root).Coming.Bytes > 0 {
			t.Fatal("the file moves before its hours")
		}
		time.Sleep(4 * time.Second)
		if !complete(b, d)() {
			t.Fatal("the file has not arrived 3 s after its hours began")
		}
	})
}
