package mesh_test

import (
	"strings"
	"testing"
	"time"

	"outrider/mesh/bundle"
)

func TestRelease1Explanation(t *testing.T) {
	w := newWire(t, 200)
	w.locked = true
	id := w.bundle.ID()
	if x := w.author.Explain(w.now, id); x.Why != "No such bundle is known here." {
		t.Errorf("before it is sent: %+v", x)
	}
	if err := w.author.submit(w.bundle, w.near()); err != nil {
		t.Fatal(err)
	}
	w.live(10 * time.Second)
	if x := w.author.Explain(w.now, id); x.Way != "flood" || !strings.Contains(x.Why, "receipt") {
		t.Errorf("at the reader's node: %+v", x)
	}
	found := false
	w.author.Entries(func(e bundle.ID, state string, own bool) { found = found || e == id && state == "held" && own })
	if !found {
		t.Error("Entries does not list it as held and own")
	}
}
