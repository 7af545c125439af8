package bulk

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"testing/iotest"
)

func noise(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(b)
	return b
}

func create(t *testing.T, flags int) *os.File {
	t.Helper()
	f, err := os.OpenFile(filepath.Join(t.TempDir(), "f"), os.O_CREATE|flags, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

func TestSaveAtEveryEdge(t *testing.T) {
	all := noise(2*blockSize + 1)
	for _, size := range []int{0, 1, blockSize - 1, blockSize, 2*blockSize + 1} {
		for _, reader := range []func(io.Reader) io.Reader{iotest.HalfReader, iotest.DataErrReader} {
			f := create(t, os.O_RDWR)
			n, err := Save(f, reader(bytes.NewReader(all[:size])))
			got, rerr := os.ReadFile(f.Name())
			if err != nil || rerr != nil || n != int64(size) || !bytes.Equal(got, all[:size]) {
				t.Fatalf("%d bytes: %d said, %d there, %v, %v", size, n, len(got), err, rerr)
			}
		}
	}
}

func TestSaveTellsFaults(t *testing.T) {
	for _, size := range []int{10, blockSize + 10} {
		cut := io.MultiReader(bytes.NewReader(noise(size)), iotest.ErrReader(io.ErrUnexpectedEOF))
		if _, err := Save(create(t, os.O_RDWR), cut); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("an answer cut after %d bytes: %v", size, err)
		}
		if _, err := Save(create(t, os.O_RDONLY), bytes.NewReader(noise(size))); err == nil {
			t.Errorf("%d bytes were saved in a file that takes none", size)
		}
	}
}

func TestConnSendsFilesAndAllElse(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	ln, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	server := http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, _ = w.Write(body)
	})}
	go server.Serve(ln)
	defer server.Close()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) {
		return Conn(net.Dial("unix", path))
	}}}
	echo := func(body io.Reader, size int) ([]byte, error) {
		req, _ := http.NewRequest("POST", "http://node/", io.NopCloser(body))
		req.ContentLength = int64(size)
		resp, err := client.Do(req)
		if err != nil {
			return nil, err
		}
		defer resp.Body.Close()
		return io.ReadAll(resp.Body)
	}
	want := noise(3*socketBuffer + 5)
	file := func() *os.File {
		f := create(t, os.O_RDWR)
		if _, err := f.WriteAt(want, 0); err != nil {
			t.Fatal(err)
		}
		return f
	}
	for _, body := range []io.Reader{file(), bytes.NewReader(want)} {
		if got, err := echo(body, len(want)); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%T: %d bytes of %d, %v", body, len(got), len(want), err)
		}
	}
	if _, err := echo(file(), len(want)+1); err == nil {
		t.Error("a file that has shrunk was sent as whole")
	}
}
