package way

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEntriesAsPeopleTypeThem(t *testing.T) {
	for entry, want := range map[string]string{
		" Direct ": "direct", "SOCKS5://proxy:1080/": "socks5://proxy:1080", "socks5h://[::1]:9050  a file": "socks5://[::1]:9050", "http://10.0.0.1:3128": "http://10.0.0.1:3128",
		"": "", "proxy:1080": "", "http://proxy": "", "http://proxy:0": "", "https://proxy:443": "", "http://proxy:1/x": "", "direct file": "", "http://me:hush@proxy:1": "",
	} {
		w, err := Parse(entry)
		if (err != nil) != (want == "") || err == nil && w.String() != want || err != nil && strings.Contains(err.Error(), "hush") {
			t.Errorf("%q is %v, %v; want %q", entry, w, err, want)
		}
	}
}

func TestLogins(t *testing.T) {
	long := "url=https://front/;" + strings.Repeat("x", 300)
	for text, want := range map[string][2]string{
		"\ufeffme:a:b\r\n": {"me", "a:b"}, "cert=AB;iat-mode=0\n": {"cert=AB;iat-mode=0", "\x00"}, long: {long[:255], long[255:]},
		"": {}, "me:a\nb": {}, ":hush": {}, "me:" + strings.Repeat("x", 256): {},
	} {
		w := Way{LoginFile: filepath.Join(t.TempDir(), "login")}
		if err := os.WriteFile(w.LoginFile, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := w.Load(); (err != nil) != (want[0] == "") || err == nil && [2]string{w.auth().User, w.auth().Password} != want {
			t.Errorf("%.30q: %v, %+v", text, err, w.auth())
		}
		if err := os.Chmod(w.LoginFile, 0o644); err != nil || w.Load() == nil {
			t.Errorf("a login that all can read is taken (%v)", err)
		}
	}
}

func answered(answer []byte) ([]byte, error) {
	return Way{}.tunnel(struct {
		io.Reader
		io.Writer
	}{bytes.NewReader(answer), io.Discard}, "core:4222")
}

func TestWhatComesWithTheAnswerIsKept(t *testing.T) {
	if rest, err := answered([]byte("HTTP/1.0 200 Connection established\r\n\r\nINFO {}")); string(rest) != "INFO {}" || err != nil {
		t.Errorf("%q, %v", rest, err)
	}
	if _, err := answered([]byte("HTTP/1.1 200 OK\r\nX: " + strings.Repeat("x", maxAnswer) + "\r\n\r\n")); err == nil {
		t.Error("an answer without bounds is taken")
	}
}

func FuzzWay(f *testing.F) {
	f.Add("socks5://proxy:1080 login", []byte("HTTP/1.1 200 OK\r\n\r\nINFO"))
	f.Fuzz(func(t *testing.T, entry string, answer []byte) {
		if w, err := Parse(entry); err == nil && w.Proxied() == (w.String() == Direct) {
			t.Errorf("%q is %v", entry, w)
		}
		if rest, err := answered(answer); err == nil && !bytes.Contains(answer, rest) {
			t.Errorf("%q was not sent", rest)
		}
	})
}
