package admin

import (
	"image"
	"image/png"
	"strings"
	"testing"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/idp"
)

func TestA11SuspendByPageCommandAndList(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	d, phone, list := enter(alice, wide), bob.Phone(), file(t, "Name\nbob\n")
	d.Tap(".row", "bob")
	d.press("#suspend")
	d.finish("confirm")
	d.Shows(".row", "Suspended")
	phone.Shows("#login .notice", "suspended")
	bob.Refused("suspended", "inbox", "list")

	has(t, alice.Run("user", "resume", "--list", list, "--dry-run"), "would be resumed: bob")
	has(t, alice.Run("user", "invited"), "suspended")
	has(t, alice.Admin("user", "resume", "--list", list), "resumed: bob")
	d.Lacks(".row", "Suspended")
	d.press("#suspend-list")
	d.Must(d.Choose("#suspend-file", list))
	d.finish("confirm")
	d.Shows(".row", "Suspended")
	d.Tap(".row", "bob")
	d.press("#resume")
	d.finish("confirm")
	d.Lacks(".row", "Suspended")
	has(t, alice.Run("admin", "audit"), "admin/suspend", "admin/resume")
}

func TestA15A17A18TheLoginScreen(t *testing.T) {
	t.Parallel()
	const password = "ridge lantern oboe seventeen"
	alice, _ := rig.Two(t)
	provider, _ := idp.Start(t, "../../..")
	logo := func(width int) string {
		var raw strings.Builder
		rig.Must(t, png.Encode(&raw, image.NewGray(image.Rect(0, 0, width, 40))))
		return file(t, raw.String())
	}
	alice.Refused("PNG", "policy", "set", "default", "--login-logo", file(t, "<svg/>"))
	alice.Refused("group default", "policy", "set", "convoy", "--login-text", "Convoy", "--dry-run")
	alice.Admin("policy", "set", "default", "--login-logo", logo(90), "--login-text", "<b>3rd Signals</b>", "--sso-provider", provider)
	alice.Admin("admit", "auto", "on")

	p := desk{rig.Window(t, wide), alice}
	p.Must(p.Open(alice.PageURL()))
	p.Shows("#login-notice", "<b>3rd Signals</b>")
	p.Must(p.Wait("the logo", `document.querySelector('#login-notice img')?.naturalWidth === 90`))
	p.Judge("login")
	p.press("#login-sso", "#sso-check-submit")
	p.Shows(".error", "not confirmed")
	p.Judge("sso")
	idp.SignIn(t, p.text("#sso-url"), "dana")
	p.press("#sso-check-submit")
	p.fill("#door-password", password)
	p.fill("#door-again", password)
	p.press("#door-form-submit")
	p.Shows("#app nav", "")
	has(t, alice.Run("admin", "audit"), "dana")

	leave := func() {
		rig.Eval[bool](p.Screen, `document.dispatchEvent(new Event('visibilitychange'))`)
	}
	leave()
	p.Shows("#app nav", "")

	d := enter(alice, wide)
	d.open("groups", "#group-0")
	d.press("#group-0", "#section-logins summary", "#switch-reauthenticate")
	d.Must(d.Choose("#switch-login-logo", logo(70)))
	d.Shows("#logo-state", "PNG")
	d.press("#policy-submit")
	d.finish("confirm")

	p.Reload()
	p.Must(p.Wait("the new logo", `document.querySelector('#login-notice img')?.naturalWidth === 70`))
	p.Must(p.Login("dana", password))
	leave()
	p.Shows("#login .notice", "each return")
	p.Must(p.Wait("an empty app and a locked session", `fetch('/v1/session').then((r) => { window.answer = r.status; }) && window.answer === 401 && !document.querySelector('#app *')`))
}
