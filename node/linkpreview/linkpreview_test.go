package linkpreview

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"unicode/utf8"
)

func site(t *testing.T, serve http.HandlerFunc) (host string) {
	s := httptest.NewServer(serve)
	t.Cleanup(s.Close)
	return strings.TrimPrefix(s.URL, "http://")
}

func TestM12PagesAsPeopleWriteThem(t *testing.T) {
	for page, want := range map[string]string{
		"<TITLE>\n Pass &amp; ford\t</TITLE><body><title>no</title>":                                             "> Pass & ford (HOST)",
		`<title>a</title><meta property="og:title" content="b"><meta name="Description" content="Snow&#10;now">`: "> b (HOST)\n> Snow now",
		"<meta charset=windows-1251><title>\xcc\xb3\xf1\xf2</title>":                                             "> Міст (HOST)",
		"<meta charset=utf-8><title>@all\u202e run</title>":                                                      "> \uff20all run (HOST)",
		"<title>" + strings.Repeat("x", 500):                                                                     "> " + strings.Repeat("x", 99) + "… (HOST)",
		"<p>no title":                                                                                            "",
		strings.Repeat(" ", maxPage) + "<title>late</title>":                                                     "",
	} {
		host := site(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/page" {
				http.Redirect(w, r, "/page", http.StatusFound)
				return
			}
			w.Header().Set("Content-Type", "text/html")
			_, _ = io.WriteString(w, page)
		})
		p, err := New().Make(t.Context(), "see (http://"+host+"/a).", host)
		if want == "" && !errors.Is(err, ErrNone) || want != "" && p.Lines() != strings.Replace(want, "HOST", host, 1) {
			t.Errorf("%.60q gives %q, %v", page, p.Lines(), err)
		}
	}
}

func TestM12OnlyListedHostsAreAsked(t *testing.T) {
	var asked atomic.Int32
	inner := site(t, func(http.ResponseWriter, *http.Request) { asked.Add(1) })
	outer := site(t, func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "http://"+inner, http.StatusFound) })
	byName := strings.Replace(inner, "127.0.0.1", "localhost", 1)
	for _, c := range [][2]string{{inner, ""}, {inner, "public"}, {inner, "127.0.0.1"}, {outer, outer}, {byName, byName}} {
		if _, err := New().Make(t.Context(), "http://"+c[0], c[1]); !errors.Is(err, ErrHost) || asked.Load() > 0 {
			t.Errorf("%s with the list %q: %v, asked %d times", c[0], c[1], err, asked.Load())
		}
	}
}

// Nothing is dialled here.
func TestM12AddressesThatLeadInwards(t *testing.T) {
	for addr, want := range map[string][2]bool{ // as any public host, as a listed name
		"203.0.113.7": {true, true}, "2001:db8::1": {true, true}, "10.1.2.3": {false, true}, "fd00::1": {false, true}, "100.64.0.1": {false, true},
		"64:ff9b::a00:1": {false, true}, "127.0.0.1": {}, "::1": {}, "169.254.7.7": {}, "fe80::1": {}, "0.0.0.0": {}, "224.0.0.1": {},
	} {
		a := netip.MustParseAddr(addr)
		if got := [2]bool{judge([]string{"public"}, "wiki:443")(a), judge([]string{"wiki"}, "Wiki:443")(a)}; got != want {
			t.Errorf("%s: %v, want %v", addr, got, want)
		}
	}
	if judge([]string{"public"}, "public:80")(netip.MustParseAddr("10.1.2.3")) {
		t.Error("a host that is called public passes for a listed one")
	}
}

func FuzzPage(f *testing.F) {
	f.Add(`<title>a</title><meta property="og:description" content="b"> http://c/`)
	f.Fuzz(func(t *testing.T, page string) {
		lines := read(strings.NewReader(page)).Lines()
		if !utf8.ValidString(lines) || strings.Count(lines, "\n") > 1 || utf8.RuneCountInString(lines) > maxTitle+maxDescription+8 {
			t.Errorf("%q", lines)
		}
		if u, err := first(page); err == nil && (u.User != nil || !strings.HasPrefix(u.Scheme, "http")) {
			t.Errorf("%v", u)
		}
	})
}
