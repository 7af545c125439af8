package disk

import (
	"bytes"
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"outrider/store"
	"outrider/store/keep"
)

// A disk that goes away is told once, and so is its return.
func TestToldOnce(t *testing.T) {
	s, err := store.Open(t.TempDir(), store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var log bytes.Buffer
	var gone error
	dir := t.TempDir()
	w := New(Deps{Present: func() error { return gone }, Store: s, Shelf: keep.NewShelf(dir, dir), Log: slog.New(slog.NewTextHandler(&log, nil))})
	if w.logChange() != "" || log.Len() > 0 || len(w.Warnings()) > 0 {
		t.Errorf("all is well, and it says %q, %v", log.String(), w.Warnings())
	}
	gone = errors.New("the folder is gone")
	for range 3 {
		if w.logChange() != gone.Error() {
			t.Error("it says the disk is there")
		}
	}
	if !slices.Equal(w.Warnings(), []string{"disk_failing"}) {
		t.Errorf("warnings %v", w.Warnings())
	}
	gone = nil
	w.logChange()
	if text := log.String(); strings.Count(text, "cannot write to the node's disk") != 1 || strings.Count(text, "there again") != 1 {
		t.Errorf("the log says %q", text)
	}
}

func TestRestartsNeedTheDataDirectoryAndAreLimited(t *testing.T) {
	gone, restarts := errors.New("the folder is gone"), 0
	w := New(Deps{
		Present: func() error { return gone }, Log: slog.New(slog.DiscardHandler),
		Restart: func() { restarts++ }, Restarts: keep.NewRestarts(filepath.Join(t.TempDir(), "restarts")),
	})
	w.restartIfDue()
	if restarts != 0 {
		t.Errorf("restarts without the data directory = %d, want 0", restarts)
	}
	gone = nil
	w.restartIfDue()
	w.restartIfDue()
	if restarts != 1 {
		t.Errorf("restarts after two checks = %d, want 1", restarts)
	}
}
