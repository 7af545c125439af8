package tak

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"io"
	"io/fs"
	"testing"
	"testing/fstest"

	"outrider/atak/datapkg"
	"outrider/node/chat"
)

func TestFolderIsOfferedAsAPackage(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var archive bytes.Buffer
	tw := tar.NewWriter(&archive)
	must(tw.AddFS(fstest.MapFS{"f/north/route.kml": {Data: []byte("<kml/>")}, "f/newest": {Mode: fs.ModeSymlink, Data: []byte("north")}}))
	must(tw.Close())
	r := packaged(chat.MessageID{1}, "maps.tar", io.NopCloser(&archive))
	defer r.Close()
	b, err := io.ReadAll(r)
	must(err)
	m, err := datapkg.Check(bytes.NewReader(b), int64(len(b)))
	if err != nil || m.Name != "maps" || len(m.Entries) != 1 {
		t.Fatalf("%+v, %v", m, err)
	}
	for _, name := range []string{m.Entries[0].Path, "maps/north/route.kml"} {
		z, err := zip.NewReader(bytes.NewReader(b), int64(len(b)))
		must(err)
		b, err = fs.ReadFile(z, name)
		must(err)
	}
	if string(b) != "<kml/>" {
		t.Errorf("%q", b)
	}
}
