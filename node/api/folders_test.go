package api

import (
	"archive/tar"
	"bytes"
	"io/fs"
	"strings"
	"testing"
	"testing/fstest"

	"outrider/node/folder"
)

func TestFolderByCall(t *testing.T) {
	var archive bytes.Buffer
	tw := tar.NewWriter(&archive)
	if err := tw.AddFS(fstest.MapFS{"f/a": {Data: make([]byte, 3000)}, "f/b": {Data: make([]byte, 3000)}, "f/keys": {Mode: fs.ModeSymlink, Data: []byte("../secret")}}); err != nil {
		t.Fatal(err)
	}
	b := newBench(t)
	token, u := b.login("Alice"), b.alice
	w := b.socket("POST", "/v1/files?to=Bob&name=maps&whole=1", archive.String()).with("Content-Type", folder.MediaType).bearer(token).want(201, "")
	if want := `"folder":{"files":2,"bytes":6000,"left_out":[{"path":"keys","why":"leads_out"}]}`; !strings.Contains(w.Body.String(), want) {
		t.Errorf("answer %s", w.Body)
	}
	if u.file.Name != "maps.tar" || !u.file.Whole || !bytes.HasPrefix(u.body, []byte("maps/")) || bytes.Contains(u.body, []byte("secret")) {
		t.Errorf("sent %+v", u.file)
	}
	b.socket("POST", "/v1/files?to=Bob&name=maps", archive.String()[:2000]).with("Content-Type", folder.MediaType).bearer(token).want(400, "bad_folder")
	b.socket("POST", "/v1/files?to=Bob&name=maps&whole=yes", "x").bearer(token).want(400, "bad_request")
	b.socket("GET", "/v1/files/"+msg7+"?as=zip", "").bearer(token).want(409, "not_a_folder")
	b.socket("GET", "/v1/files/"+msg7+"?as=rar", "").bearer(token).want(400, "bad_request")

	// The limit counts the whole, also where the node has to add the folders above a file.
	archive.Reset()
	tw = tar.NewWriter(&archive)
	if err := tw.WriteHeader(&tar.Header{Name: strings.Repeat("d/", 20) + "x"}); err != nil {
		t.Fatal(err)
	}
	b = newBench(t, func(c *Config) { c.MaxFile = 4000 })
	b.socket("POST", "/v1/files?to=Bob&name=maps", archive.String()).with("Content-Type", folder.MediaType).bearer(b.login("Alice")).want(413, "too_large")
}
