package mesh_test

import (
	"testing"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
)

// A message that is encrypted again announces the same file under another tag.
func TestFileIsFetchedWhenASecondBundleMakesItWanted(t *testing.T) {
	r := newRig(t)
	sender, reader := r.node(1, nil), r.node(2, nil)
	reader.watch(tagOf(10))
	first := true
	r.connectWatching(sender, reader, cla.LAN, func(kind string) bool { return !first || kind != "CARRY" })
	data, d, b := giveBlob(t, sender, 2<<20)
	if r.advance(time.Minute); reader.hasBlob(d, data) {
		t.Fatal("the file was fetched before it was wanted")
	}
	first = false
	b.Header.Tag = tagOf(10)
	again, err := bundle.New(b.Header, b.Payload, 0)
	if err == nil {
		err = sender.submit(again, mesh.SubmitOptions{})
	}
	if err != nil {
		t.Fatal(err)
	}
	if r.advance(time.Second); !reader.hasBlob(d, data) {
		t.Error("the reader has not fetched the file")
	}
}
