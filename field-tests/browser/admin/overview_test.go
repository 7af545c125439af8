package admin

import (
	"testing"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
)

func TestOverviewShowsTheMeshAndWhatNeedsAttention(t *testing.T) {
	t.Parallel()
	alice, bob, carol := rig.Three(t)
	d := visit(alice, wide)
	d.Must(d.Press(scenario.AdminPassword + "\r"))
	d.Shows("#mesh-picture .wire.live", "")
	rig.Must(t, carol.Append("misspelt = 1\n"))
	d.press("#ask-submit")
	d.Shows("#mesh-picture .wire.reported", "") // between bob and carol
	d.Lacks("#mesh-picture .apart", "")
	d.Shows("#attention .problem", "config error")
	d.Judge("overview")
	d.Tap("#attention button", "carol")
	d.Shows("dialog .points", "config-error")
	d.closeSheet()

	rig.Must(t, bob.Stop())
	rig.Must(t, carol.Stop())
	d.Must(d.Resize(phone.Width, phone.Height, true))
	d.Shows("#mesh-picture .apart", "bob")
	d.Judge("overview-phone")

	d.open("groups/default", "#switch-files")
	d.press("#section-messages summary", "#section-advanced summary")
	d.Shows("label:has(#switch-tcp-only)", "forbid UDP")
	d.fill("#switch-tag", "EXERCISE")
	d.press(`#tag-colour [value="blue"]`, "#policy-submit")
	d.Shows("#preview", "blue:EXERCISE")
}
