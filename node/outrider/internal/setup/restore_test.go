package setup

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"outrider/mesh/identity/kdf"
	"outrider/node/api/listen"
	"outrider/node/board"
)

func TestPageRestoresACutOffBackupButNotABrokenUpload(t *testing.T) {
	const password = "a good password"
	old, _ := boxed(t)
	_, err := old.apply(t.Context(), founding, nil)
	must(t, err)
	payload := make([]byte, 1<<20)
	rand.Read(payload)
	must(t, os.MkdirAll(filepath.Join(old.Dir, "db/payload"), 0o700))
	must(t, os.WriteFile(filepath.Join(old.Dir, "db/payload/00000001.seg"), payload, 0o600))
	file := filepath.Join(t.TempDir(), "backup")
	_, err = board.Save(t.Context(), board.Saving{Dir: old.Dir, File: file, Password: []byte(password), Cost: kdf.Floor()})
	must(t, err)
	raw, err := os.ReadFile(file)
	must(t, err)
	raw = raw[:700_000]
	want, err := board.Verify(t.Context(), board.Restoring{File: bytes.NewReader(raw), Password: []byte(password)})
	must(t, err)

	d, label := boxed(t)
	s := &server{device: d, guesses: listen.NewGuesses(time.Now), log: slog.New(slog.DiscardHandler)}
	upload := func(end error) *httptest.ResponseRecorder {
		line := fmt.Sprintf("{\"code\":%q,\"action\":\"restore\",\"backup_password\":%q}\n", label.Code, password)
		body := io.MultiReader(strings.NewReader(line), bytes.NewReader(raw), iotest.ErrReader(end))
		w, r := httptest.NewRecorder(), httptest.NewRequest("POST", "https://localhost/v1/setup", body)
		r.Header = http.Header{"X-Outrider": {"1"}, "Origin": {"https://localhost"}}
		s.handler(listen.NewGate(nil, nil), http.NotFoundHandler()).ServeHTTP(w, r)
		return w
	}
	if w := upload(io.ErrUnexpectedEOF); w.Code == http.StatusOK || d.vacant() != nil {
		t.Fatalf("a broken upload: %d %s, want an error and no node", w.Code, w.Body)
	}
	w := upload(io.EOF)
	var got Result
	must(t, json.Unmarshal(w.Body.Bytes(), &got))
	if w.Code != http.StatusOK || !reflect.DeepEqual(got.Damage, want.Damage) || !got.Damage.Incomplete {
		t.Errorf("a cut-off backup: %d %s, want 200 with the losses %+v", w.Code, w.Body, want.Damage)
	}
}
