package setup

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"outrider/node"
	"outrider/node/admin"
	"outrider/node/api/listen"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/page"
	"outrider/offline/deeplink"
)

var founding = plan{Action: "create", Network: "eagle", Name: "alice", Password: "correct horse battery", AdminPassword: "staple of the admin", ATAK: true}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func boxed(t *testing.T) (Device, Label) {
	t.Helper()
	d := Device{t.TempDir()}
	l, err := d.Label(t.Context())
	must(t, err)
	return d, l
}

func TestPowerCutAtEachStepOfTheCommit(t *testing.T) {
	errCut := errors.New("power cut")
	for steps, cut := 0, true; cut; steps++ {
		d, before := boxed(t)
		_, err := d.build(t.Context(), founding, nil)
		must(t, err)
		left := steps
		cut = errors.Is(d.commit(func(from, to string) error {
			if left--; left < 0 {
				return errCut
			}
			return os.Rename(from, to)
		}), errCut)
		if _, err := os.Stat(filepath.Join(d.Dir, stateFile)); cut == (err == nil) {
			t.Fatalf("after %d steps systemd would start the wrong unit", steps)
		}
		after, err := d.Label(t.Context())
		if steps == 0 {
			if _, work := os.Stat(d.path("work")); err != nil || work == nil || after.Code != before.Code || after.Fingerprint != before.Fingerprint {
				t.Fatalf("not fresh after a cut before the commit: %v", err)
			}
			continue
		}
		if _, left := os.Stat(d.path()); !errors.Is(err, ErrDone) || left == nil {
			t.Fatalf("after %d steps the setup is not over: %v", steps, err)
		}
		h, err := node.OpenHome(d.Dir)
		must(t, err)
		_, err = admin.Of(h).Sheet(t.Context(), []byte(founding.AdminPassword))
		must(t, errors.Join(err, h.Close()))
		c, err := config.Load(filepath.Join(d.Dir, config.FileName))
		if keys, _ := filepath.Glob(filepath.Join(d.Dir, "users", "*", home.Keystore)); err != nil || !c.ATAK.Enabled || len(keys) != 1 {
			t.Fatalf("after %d steps settings or keys are missing: %v", steps, err)
		}
	}
}

func TestSetupNeverReplacesANode(t *testing.T) {
	d, _ := boxed(t)
	_, err := d.build(t.Context(), founding, nil)
	must(t, err)
	h, err := node.Init(d.Dir) // in a shell, meanwhile
	must(t, err)
	must(t, h.Close())
	if err := d.commit(os.Rename); !errors.Is(err, ErrDone) {
		t.Errorf("commit: %v", err)
	}
	lost := Device{t.TempDir()} // a node without its state file
	must(t, os.Mkdir(filepath.Join(lost.Dir, "users"), 0o700))
	for _, d := range []Device{d, lost} {
		if err := d.Serve(t.Context(), nil, nil, false, func() { t.Fatal("the page is served") }); !errors.Is(err, ErrDone) {
			t.Errorf("serve: %v", err)
		}
	}
}

func TestClonesShareNeitherCodeNorKeys(t *testing.T) {
	d, original := boxed(t)
	clone := Device{t.TempDir()}
	must(t, os.CopyFS(clone.Dir, os.DirFS(d.Dir)))
	must(t, os.WriteFile(d.path("machine"), []byte("another"), 0o600))
	for _, d := range []Device{d, clone} {
		if l, err := d.Label(t.Context()); err != nil || l.Code == original.Code || l.Fingerprint == original.Fingerprint {
			t.Errorf("the clone has the original's label: %v", err)
		}
	}
}

// The server and the label each have a Page, and would write the same temporary file at once.
func TestFirstCARecordIsWrittenUnderTheLock(t *testing.T) {
	d := Device{t.TempDir()}
	var p *page.Page
	must(t, d.fresh(func() (err error) {
		p, _, err = d.page(t.Context(), nil, false)
		return err
	}))
	record := d.path("blank", page.FileName)
	must(t, os.Remove(record))
	_, err := p.Page(t.Context())
	must(t, err)
	if _, err := os.Stat(record); err == nil {
		t.Error("the CA's record was written after the lock was released")
	}
}

func TestDeviceCodeGuardsSetup(t *testing.T) {
	d, label := boxed(t)
	_, other := boxed(t)
	now := time.Now()
	s := &server{device: d, guesses: listen.NewGuesses(func() time.Time { return now }), log: slog.New(slog.DiscardHandler)}
	h := s.handler(listen.NewGate(nil, nil), http.NotFoundHandler())
	post := func(code, password, origin string, want int) {
		t.Helper()
		body := fmt.Sprintf(`{"code":%q,"action":"create","network":"eagle","name":"alice","password":%q,"admin_password":%q}`, code, password, founding.AdminPassword)
		w, r := httptest.NewRecorder(), httptest.NewRequest("POST", "https://localhost/v1/setup", strings.NewReader(body))
		r.Header = http.Header{"X-Outrider": {"1"}, "Origin": {"https://" + origin}}
		if h.ServeHTTP(w, r); w.Code != want {
			t.Fatalf("%d %s, want %d", w.Code, w.Body, want)
		}
	}
	post(label.Code, founding.Password, "elsewhere.invalid", 403)
	for _, wrong := range []string{"", other.Code, label.Code[:13], label.Code + "0", "-"} {
		post(wrong, founding.Password, "localhost", 401)
	}
	post(label.Code, founding.Password, "localhost", 429)
	now = now.Add(time.Second)
	post(label.Code, "short", "localhost", 400)
	must(t, d.vacant())
	post(strings.ToLower(label.Code), founding.Password, "localhost", 200)
	post(label.Code, founding.Password, "localhost", 401)
	checkHardened(t, d, true)
}

func TestOneDriveSetsUpSeveralNodes(t *testing.T) {
	drive := t.TempDir()
	folder := filepath.Join(drive, DriveFolder)
	must(t, os.Mkdir(folder, 0o700))
	write := func(name, format string, args ...any) {
		must(t, os.WriteFile(filepath.Join(folder, name), fmt.Appendf(nil, format, args...), 0o600))
	}
	plug := func(d Device, name, want string) {
		t.Helper()
		r, err := d.FromDrive(t.Context(), drive)
		said, _ := os.ReadFile(filepath.Join(folder, name+".txt"))
		left, _ := filepath.Glob(filepath.Join(folder, name+".toml*"))
		done := want == "Done"
		if !strings.Contains(string(said), want) || done != (err == nil) || done != (len(left) == 0) || done != (d.vacant() != nil) || r.Words != "" {
			t.Fatalf("%s: %v; the report says %q; left %v", name, err, said, left)
		}
	}
	first, _ := boxed(t)
	write("a.toml", "action = \"create\"\npasword = \"x\"\n")
	plug(first, "a", "line 2")
	write("a.toml", "\ufeffaction = \"create\"\r\nnetwork = \"eagle\"\r\nname = \"alice\"\r\npassword = %q\r\nadmin_password = %q\r\n", founding.Password, founding.AdminPassword)
	plug(first, "a", "Done")

	h, err := node.OpenHome(first.Dir)
	must(t, err)
	defer h.Close()
	invite := func(file, more string) {
		l, err := admin.Of(h).InviteUser(t.Context(), admin.UserRequest{Name: file[:1], AdminPassword: []byte(founding.AdminPassword), Addrs: []string{"127.0.0.1:7410"}})
		must(t, err)
		write(file, "action = \"join\"\nlink = %q\nlink_password = %q\npassword = %q\n%s", deeplink.Link(l.Frame), l.Password, founding.Password, more)
	}
	labelled, label := boxed(t)
	interrupted, _ := boxed(t)
	id, _ := home.NameOf(interrupted.path("blank"))
	invite("b.toml", fmt.Sprintf("code = %q", label.Code))
	invite("c.toml."+id[:8], "")
	invite("d.toml", "")
	plug(Device{t.TempDir()}, "d", "Done")
	if _, err := (Device{t.TempDir()}).FromDrive(t.Context(), drive); !errors.Is(err, ErrNoPlan) {
		t.Fatalf("a node took another's file: %v", err)
	}
	write("a.toml", "action = \"restore\"\nbackup = \"d.txt\"\nbackup_password = \"x\"\n")
	plug(labelled, "b", "Done")
	plug(interrupted, "c", "Done")
	plug(Device{t.TempDir()}, "a", "not a complete backup")
	if _, err := first.FromDrive(t.Context(), drive); !errors.Is(err, ErrDone) {
		t.Fatalf("at an existing node: %v", err)
	}
}

func FuzzSetupFile(f *testing.F) {
	f.Add("action = \"join\"\npassword = hunter2\n")
	f.Add("code = \"7kq2-m4xt-rbo1\"\natak = true\n")
	f.Fuzz(func(t *testing.T, text string) {
		if p, err := parsePlan([]byte(text)); err != nil && (p != plan{} || strings.Contains(err.Error(), "hunter2")) {
			t.Errorf("%+v, %v", p, err)
		}
	})
}

func FuzzDeviceCode(f *testing.F) {
	f.Add("7kq2 m4xt-rbo1\n")
	f.Fuzz(func(t *testing.T, text string) {
		code, err := parseCode(text)
		if again, _ := parseCode(code); again != code || (err == nil) != (len(code) == 14) {
			t.Errorf("%q, then %q: %v", code, again, err)
		}
	})
}
