package admin

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
	"outrider/node/warden/wardentest"
)

func TestA02A03A04A05TheWayIn(t *testing.T) {
	t.Parallel()
	alice, _ := rig.Two(t)
	// withCode runs a command that has no terminal to ask on.
	withCode := func(code string, args ...string) error {
		alice.Wrap = []string{"setsid", "--wait", "env", "OUTRIDER_ADMIN_CODE=" + code}
		defer func() { alice.Wrap = nil }()
		_, err := alice.CLI(alice.Ctx, scenario.AdminPassword+"\n", append(args, "--admin-password-file", "-")...)
		return err
	}
	refused := func(want string, err error) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}

	// Who chats is no admin, and loads nothing of that page.
	chats := alice.Phone()
	if status := rig.Eval[int](chats, `fetch('/v1/network/people').then((r) => r.status)`); status != http.StatusForbidden {
		t.Errorf("a user asks for the admin's list: %d", status)
	}
	for _, r := range chats.Requests() {
		if strings.Contains(r.URL, "/admin") {
			t.Errorf("the chats load %s", r.URL)
		}
	}

	first := enter(alice, wide)
	first.open("access", "#second-begin")
	first.press("#second-begin")
	first.Must(first.Press(scenario.AdminPassword + "\r"))
	secret := strings.ReplaceAll(first.text("#second-secret"), " ", "")
	first.Judge("second")
	now := time.Now()
	first.Must(first.Press(wardentest.Code(secret, now) + "\r"))
	first.Shows(".codes", "-")
	paper := rig.Eval[[]string](first.Screen, `[...document.querySelectorAll('dialog .codes li')].map((e) => e.textContent)`)
	first.press("#paper-noted")
	first.Shows("#second-state", "Backup codes left: 10")

	// It holds for commands, and one code does for all calls of one.
	refused("2FA code is required", withCode("", "admit", "renew"))
	refused("used already", withCode(wardentest.Code(secret, now), "admit", "renew"))
	list := file(t, "anna,convoy\nben,convoy\n")
	rig.Must(t, withCode(wardentest.Code(secret, now.Add(30*time.Second)), "user", "invite", list, "--out", list+".html", "--address", alice.GossipAddr()))

	// Guesses lock the page, and the owner ends that.
	second := visit(alice, phone)
	for _, guess := range []string{"admin", "password", "outrider", "session", scenario.UserPassword} {
		second.fill("#login-password", guess)
		second.press("#login-submit")
		second.Shows("#login:not(:has([aria-disabled])) .error", "password is wrong")
	}
	second.fill("#login-password", scenario.AdminPassword)
	second.press("#login-submit")
	second.Shows(".error", "Locked for an hour")
	second.Judge("locked")
	first.Shows("#locks", "locked out")
	first.press("#token-new")
	first.Must(first.Press("wallboard\r"))
	token := first.text("#token-text")
	first.closeSheet()
	first.Shows("#tokens", "wallboard")
	first.Judge("access")
	rig.Must(t, withCode(paper[0], "admin", "locks", "--end"))
	alice.Poll("the question for the code", func() (bool, error) {
		second.press("#login-submit")
		second.Shows("#login:not(:has([aria-disabled])) .error", "")
		return strings.Contains(second.text(".error"), "Type the code"), nil
	})
	second.Must(second.Press(paper[1] + "\r"))
	second.Shows("#people-count", "")
	first.Shows(".notice", "The session has ended")
	first.Lacks("*", "wallboard")
	second.press("#logout")
	second.Shows("#login-submit", "")

	ask, _ := http.NewRequestWithContext(alice.Ctx, http.MethodGet, alice.PageURL()+"v1/network/people", nil)
	ask.Header.Set("Authorization", "Bearer "+token)
	answer, err := http.DefaultClient.Do(ask)
	rig.Must(t, err)
	defer answer.Body.Close()
	people, _ := io.ReadAll(answer.Body)
	has(t, string(people), `"anna"`)

	// With no node running too.
	rig.Must(t, alice.Stop())
	refused("2FA code is required", withCode("", "config", "push", "convoy", "--files", "off"))
	refused("used already", withCode(paper[1], "user", "add", "carl", "--address", alice.GossipAddr()))
	rig.Must(t, withCode(paper[2], "user", "add", "carl", "--address", alice.GossipAddr()))
	rig.Must(t, alice.Up(alice.Ctx))
	rig.Must(t, withCode(paper[3], "admin", "second", "--off"))
	alice.Admin("admit", "renew")

	// A command sets it up as well.
	on := exec.CommandContext(alice.Ctx, alice.Bin, "--dir", alice.Dir, "--json", "admin", "second", "--on", "--admin-password-file", "-")
	in, _ := on.StdinPipe()
	out, _ := on.StdoutPipe()
	rig.Must(t, on.Start())
	var told wire.NewSecond
	lines := json.NewDecoder(out)
	io.WriteString(in, scenario.AdminPassword+"\n")
	rig.Must(t, lines.Decode(&told))
	io.WriteString(in, wardentest.Code(told.Secret, time.Now())+"\n")
	rig.Must(t, errors.Join(lines.Decode(&told), on.Wait()))
	has(t, alice.Run("admin", "second"), "10 backup codes are left")
	rig.Must(t, withCode(told.Paper[0], "admit", "renew"))
}
