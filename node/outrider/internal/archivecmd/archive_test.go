package archivecmd

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

// TestK01StatusOfAReaderToCome: right after a push the moment from which the
// reader binds everybody lies ahead, and is not told as past.
func TestK01StatusOfAReaderToCome(t *testing.T) {
	status := func(since time.Time, self, keys bool) string {
		var out bytes.Buffer
		var v wire.Archive
		v.Readers = []wire.ArchiveReader{{User: wire.Person{Name: "keeper"}, Since: wire.At(since), HasKeys: keys, Self: self}}
		showArchive(&cli.App{Out: &out}, v, wire.ArchiveQueue{})
		return strings.TrimSpace(out.String())
	}
	past, ahead := time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	const to = "for everybody from "
	for _, c := range []struct{ got, want string }{
		{status(past, false, true), "archived by keeper, since " + cli.When(past)},
		{status(past, true, true), "this user archives, since " + cli.When(past)},
		{status(ahead, false, true), "archived by keeper, " + to + cli.When(ahead) + " on"},
		{status(ahead, true, true), "this user archives, " + to + cli.When(ahead) + " on"},
		{status(ahead, false, false), "archived by keeper, " + to + cli.When(ahead) + " on; its keys have not arrived here: nothing is sent until they have"},
	} {
		if c.got != c.want {
			t.Errorf("got  %s\nwant %s", c.got, c.want)
		}
	}
}
