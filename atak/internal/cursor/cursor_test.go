package cursor

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"outrider/atak/depot"
	"outrider/field-tests/wait"
)

func open(path string) *Store { return Open(path, new(depot.Spool), time.Now, nil) }

func fresh(t *testing.T) *Store { return open(filepath.Join(t.TempDir(), "cursors")) }

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func TestDamageLosesOnlyLaterRecords(t *testing.T) {
	for want, damage := range map[string]func([]byte) []byte{
		"map[a:1 b:2 c:3]": func(b []byte) []byte { return append(b, 0, 0) },
		"map[a:1 c:3]":     func(b []byte) []byte { return b[:len(b)-1] },
		"map[c:3]":         func(b []byte) []byte { b[20] ^= 1; return b },
	} {
		s := fresh(t)
		must(t, s.Set("t", "a", "1"), s.Set("t", "b", "2"))
		b, err := os.ReadFile(s.path)
		must(t, err, os.WriteFile(s.path, damage(b), 0o600), open(s.path).Set("t", "c", "3"))
		if got := fmt.Sprint(open(s.path).All("t")); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

func TestAFullDiskOnlyDelaysWrites(t *testing.T) {
	s := fresh(t)
	must(t, s.Set("t", "a", "1"))
	s.room = func(int64) error { return depot.ErrFull }
	if err := s.Set("t", "b", "2"); !errors.Is(err, depot.ErrFull) {
		t.Fatal(err)
	}
	s.room = nil
	if must(t, s.Set("t", "c", "3")); len(open(s.path).All("t")) != 3 {
		t.Error("the refused change is lost")
	}
}

func TestOnlyALaterSignOfLifeConfirmsAndOnlyUnusedKeysExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := fresh(t)
		tr := s.Track(nil, "")
		tr.Bind("t")
		tr.Queue("a", "y")()
		tr.Queue("b", "y")()
		tr.Queue("never written", "y")
		for _, want := range []int{0, 2} {
			if must(t, tr.Heard()); len(s.All("t")) != want {
				t.Errorf("confirmed: %v", s.All("t"))
			}
			time.Sleep(2 * retention)
		}
		tr.Get("a")
		if s.Prune("t"); fmt.Sprint(s.All("t")) != "map[a:y]" {
			t.Errorf("left: %v", s.All("t"))
		}
	})
}

func TestAClientThatClosesWithUnreadDataConfirmsNothing(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer l.Close()
	for read, want := range map[int]string{1: "", 2: "y"} {
		client, err := net.Dial("tcp", l.Addr().String())
		must(t, err)
		conn, err := l.Accept()
		must(t, err)
		s := fresh(t)
		tr := s.Track(conn, "")
		tr.Bind("t")
		_, err = conn.Write([]byte("ab"))
		must(t, err)
		tr.Queue("text", "y")()
		wait.Within(t, time.Minute, "TCP to acknowledge", func() (bool, error) { return tr.Poll() && tr.written[0].end <= tr.acked, nil })
		_, err = client.Read(make([]byte, read))
		must(t, err, client.Close())
		_, _ = conn.Read(make([]byte, 1)) // the end, or the reset
		if must(t, tr.Closed(), conn.Close()); s.Get("t", "text") != want {
			t.Errorf("after reading %d of 2 bytes: %v", read, s.All("t"))
		}
	}
}

type noKeys struct{}

func (noKeys) Seal(_ string, b []byte) []byte           { return b }
func (noKeys) Unseal(_ string, b []byte) ([]byte, bool) { return b, false }

func FuzzLoad(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x15" + `{"t":{"a":{"v":"1"}}}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		s, again := &Store{keys: noKeys{}, tables: tables{}}, &Store{keys: noKeys{}, tables: tables{}}
		s.load(b)
		if b, err := s.encode(s.tables); err != nil || !again.load(b) || fmt.Sprint(again.tables) != fmt.Sprint(s.tables) {
			t.Errorf("%v became %v, %v", s.tables, again.tables, err)
		}
	})
}
