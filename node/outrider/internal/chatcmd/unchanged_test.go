package chatcmd

import (
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"outrider/node/outrider/internal/cli"
)

func TestAFileThatChangesIsNotSent(t *testing.T) {
	const size = 32 << 20 // more than the socket's buffers
	for name, change := range map[string]func(*os.File) error{
		"untouched": func(*os.File) error { return nil },
		"rewritten": func(f *os.File) error { _, err := f.WriteAt([]byte("x"), 0); return err },
		"shortened": func(f *os.File) error { return f.Truncate(1) },
		"extended":  func(f *os.File) error { return f.Truncate(size + 1) },
	} {
		dir := t.TempDir()
		f, err := os.Create(filepath.Join(dir, "log"))
		l, errListen := net.Listen("unix", filepath.Join(dir, cli.SocketName))
		if err := errors.Join(err, errListen, f.Truncate(size), os.Chtimes(f.Name(), time.Time{}, time.Unix(1e9, 0))); err != nil {
			t.Fatal(err)
		}
		received := make(chan error, 1)
		node := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if err := change(f); err != nil {
				t.Error(err)
			}
			_, err := io.Copy(io.Discard, r.Body)
			received <- err
		})}
		go node.Serve(l)
		src, err := newSource(new(cli.App), f.Name(), "")
		if err != nil {
			t.Fatal(err)
		}
		err = src.read("", func(kind string, body io.Reader, size int64) error {
			_, err := upload(t.Context(), cli.NewClient(dir), "/v1/files", kind, body, size)
			return err
		})
		if whole := <-received == nil; whole != (name == "untouched") || cli.HasCode(err, "file_changed") == whole {
			t.Errorf("%s: arrived whole: %v; %v", name, whole, err)
		}
		src.close()
		node.Close()
		f.Close()
	}
}
