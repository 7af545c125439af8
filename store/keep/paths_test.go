package keep_test

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"outrider/store/keep"
)

// Read repairs a file whose copy differs, which is also the state in the middle of a Write.
func TestReadersDoNotUndoAWrite(t *testing.T) {
	writers := map[string]func(path string, data []byte) error{
		"Write":     keep.Write,
		"Supersede": func(path string, data []byte) error { return keep.Supersede(path, data, nil) },
	}
	for name, write := range writers {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "file")
			must(t, write(path, []byte("text 0")))
			done := make(chan struct{})
			var readers sync.WaitGroup
			defer readers.Wait()
			defer close(done)
			readers.Go(func() {
				for {
					select {
					case <-done:
						return
					default:
					}
					if _, verdict, err := keep.Read(path, isText, nil); err != nil || verdict != keep.Sound {
						t.Errorf("Read beside a writer: verdict %v, %v; want a sound file", verdict, err)
						return
					}
				}
			})
			for i := 1; i <= 30; i++ {
				want := fmt.Sprint("text ", i)
				must(t, write(path, []byte(want)))
				if got, _, err := keep.Look(path, isText); err != nil || string(got) != want {
					t.Fatalf("the file holds %q, %v; want %q", got, err, want)
				}
			}
		})
	}
}

func TestOverlappingReplacementsLeaveOneWholeFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	contents := map[string]bool{"short": true, "a longer text": true, "the longest of the three texts": true}
	var writers sync.WaitGroup
	for text := range contents {
		writers.Go(func() {
			for range 10 {
				if err := keep.Replace(path, []byte(text)); err != nil {
					t.Errorf("Replace beside other writers: %v; want no error", err)
				}
			}
		})
	}
	writers.Wait()
	if got, err := os.ReadFile(path); err != nil || !contents[string(got)] {
		t.Errorf("the file holds %q, %v; want one of the texts", got, err)
	}
}
