//go:build field

package calls

import (
	"testing"

	"outrider/field-tests/browser/engines"
	"outrider/field-tests/wait"
)

// A call between Firefox and Chromium, both at the node's own machine.
func TestC01Firefox(t *testing.T) {
	alice, _ := pair(t, options{}) // bob is at two pages
	f := engines.Firefox(t)
	f.Login(shared.box.PageURL(), "bob")

	alice.must(alice.Click("#call-start"))
	f.Until("the ringing", `((e) => e && (e.click(), true))(document.querySelector('#call-accept'))`)
	report := `((r) => r && r.opened > 100 && r.speaking && !r.silent && r.energy > 1e-4)(` + call("call.mjs") + `.report())`
	f.Until("alice's voice", report)
	heard(t, 100, alice)
	wait.Until(t, "bob's voice", func() bool { r, _ := alice.report(); return r.Energy > 1e-4 })
	steady(t, shared.payloads(t))
	alice.must(alice.Click("#call-end"))
	f.Until("the end", call("call.mjs")+`.report() === null`)
}
