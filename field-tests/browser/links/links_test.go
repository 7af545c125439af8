package links

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/core"
	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// begin starts a link of a kind on the admin page, for a group, node or person.
func (p phone) begin(kind, row string) {
	p.TB.Helper()
	p.Must(p.Go("#links"))
	p.press("#new-" + kind)
	p.Lacks("#new-"+kind, "")
	p.Tap(".row", row)
}

func (p phone) apply(change string) {
	p.TB.Helper()
	p.Shows("#config-signer", "founder, admin of")
	p.Shows("#config-changes", change)
	p.press("#config-apply-submit")
	p.Shows("#config-done", "Applied")
}

func (p phone) scanAt(node rig.Person) {
	p.TB.Helper()
	p.Must(p.Open(node.PageURL()))
	p.press("#login-config")
}

func policies(node rig.Person) string {
	var inForce wire.Policy
	rig.Must(node.TB, json.Unmarshal([]byte(node.Run("--json", "policy", "list")), &inForce))
	return fmt.Sprint(inForce.Configs)
}

func TestPolicyAndRevocationSpreadWithoutTheAdmin(t *testing.T) {
	alice, bob, carol := rig.Three(t)
	admin, courier := newPhone(t).admin(alice), newPhone(t)
	before := policies(alice)
	admin.begin("policy", "")
	admin.press("#switch-files", "#policy-submit")
	admin.Shows("#delivery", "")
	admin.Fits("link-delivery")
	admin.press("#confirm-submit")
	admin.Shows("#link-count", "0 of 3")
	admin.Judge("link-made")
	link := admin.Scan("dialog .qr")
	if link != admin.text("#link-text") || policies(alice) != before {
		t.Fatalf("the code says %s, and before Apply the policies are %s", link, policies(alice))
	}
	t.Logf("a policy link has %d characters", len(link))
	admin.holdUp()
	rig.Must(t, alice.Stop())

	courier.scanAt(carol)
	courier.Shows("#config-changes", "")
	courier.Judge("link-preview")
	courier.apply("on → off")
	courier.Fits("link-applied")
	if n := courier.taps(); n != 2 {
		t.Errorf("%d taps from the login page, want 2", n)
	}
	bob.Poll("the policy", func() (bool, error) { return strings.Contains(policies(bob), "files:off"), nil })
	courier.follow(at(carol, link))
	courier.Shows("#config-done", "already")

	rig.Must(t, alice.Up(alice.Ctx))
	admin = newPhone(t).admin(alice)
	admin.Must(admin.Go("#links"))
	admin.Shows(".row", "3 of 3")
	admin.Judge("links")

	t.Log("a revocation reaches a node that lacks the new network secret")
	rig.Must(t, bob.Stop())
	rig.Must(t, carol.Stop())
	admin.begin("revocation", "carol")
	admin.press("#revoke", "#sure", "#confirm-submit")
	link = admin.Scan("dialog .qr")
	t.Logf("a revocation link has %d characters", len(link))
	admin.Shows("#link-nodes", "bob not confirmed")
	rig.Must(t, alice.Stop())
	rig.Must(t, bob.Up(bob.Ctx))
	rig.Must(t, carol.Up(carol.Ctx))
	carol.Login()
	courier.follow(at(bob, link))
	courier.apply("User revoked permanently carol")
	if n := 1 + courier.taps(); n != 2 { // the first is in the camera app
		t.Errorf("%d taps from the camera app, want 2", n)
	}
	carol.Poll("her revocation", func() (bool, error) {
		_, err := carol.CLI(carol.Ctx, "", "send", "bob", "still here")
		return err != nil && strings.Contains(err.Error(), "revoked"), nil
	})
	rig.Must(t, alice.Up(alice.Ctx))
	admin = newPhone(t).admin(alice)
	admin.Must(admin.Go("#links"))
	admin.Tap(".row", "Revocation: carol")
	admin.Shows("#link-nodes", "bob done")
}

func TestOneLinkForAllGroups(t *testing.T) {
	alice, bob := rig.Two(t)
	alice.Admin("policy", "set", "scouts", "--new", "--member", "bob")
	bob.Until("scouts", "policy", "list")
	admin, courier := newPhone(t).admin(alice), newPhone(t)
	admin.Must(admin.Go("#links"))
	admin.press("#new-policy", "#groups-all", "#switch-files", "#policy-submit")
	admin.Shows("#reached", "scouts")
	admin.press("#confirm-submit")
	admin.Shows("dialog h2", "Rules for all groups")
	link := admin.Scan("dialog .qr")
	rig.Must(t, alice.Stop())

	courier.follow(at(bob, link))
	courier.Shows(".config-summary h2", "Rules for all groups")
	courier.Judge("link-all-groups")
	courier.apply("on → off")
	if got := strings.Count(policies(bob), "files:off"); got != 2 {
		t.Errorf("files are off in %d groups, want 2: %s", got, policies(bob))
	}
	rig.Must(t, alice.Up(alice.Ctx))
	admin = newPhone(t).admin(alice)
	admin.Must(admin.Go("#links"))
	admin.Shows(".row", "2 of 2")
}

func TestSettingsByFileAndCoreAccessByCode(t *testing.T) {
	alice, bob, carol := rig.Three(t)
	admin, courier := newPhone(t).admin(alice), newPhone(t)
	servers := must(core.Start(alice.Ctx, scenario.Binary(t), filepath.Join(t.TempDir(), "core")))
	defer func() { rig.Must(t, servers.Stop()) }()
	access := must(servers.Add(alice.Ctx, "unit"))
	admin.begin("core", "carol")
	admin.press("#node-core")
	admin.Must(admin.Choose("#core-files", file(t, "core.toml", access.TOML())))
	admin.Shows("#core-chosen", "core.toml")
	admin.press("#core-submit")
	admin.Shows("#core .error", "unit.seed")
	admin.Judge("link-core")
	admin.Must(admin.Choose("#core-files", access.SeedFile, access.CertFile, access.KeyFile, access.CAFile))
	admin.Shows("#core-chosen", "ca.crt")
	admin.press("#core-submit")
	t.Logf("a link with core access has %d characters", len(admin.Scan("dialog .qr")))
	admin.holdUp()
	courier.scanAt(bob)
	courier.apply(servers.Servers[0])
	carol.Until(`"up":true`, "--json", "core", "status")
	admin.Shows("#link-count", "1 of 1")
	coverCamera(t)
	if leaked := must(filepath.Glob(filepath.Join(bob.Dir, "core", "link-*"))); len(leaked) > 0 {
		t.Errorf("the node that only passed it on has %v", leaked)
	}

	rig.Eval[bool](admin.Screen, `((create) => { URL.createObjectURL = (blob) => { const url = create(blob); window[url] = blob; return url; }; })(URL.createObjectURL), true`)
	admin.begin("settings", "bob")
	admin.press("#node-settings")
	admin.fill(`[name="log.level"]`, "warn")
	admin.press("#settings-submit")
	admin.Shows("#link-nodes", "bob not confirmed")
	saved := file(t, "settings.orc", rig.Eval[string](admin.Screen, `window[document.querySelector('#link-file[download$=".orc"]').href].text()`))
	bob.Until("-> warn", "policy", "show", saved)
	courier.scanAt(bob)
	courier.Tap("dialog button", "By hand")
	courier.Fits("link-ask")
	courier.Must(courier.Choose("#config-file", saved))
	courier.apply("→ warn")
	bob.Until(`level = "warn"`, "config", "show")
	admin.Shows("#link-count", "1 of 1")
}

// makeLink goes through the admin's session, for what the page does not offer.
func (p phone) makeLink(fields string) string {
	p.TB.Helper()
	return rig.Eval[string](p.Screen, `import(document.querySelector('script[type=module]').src.replace('admin.mjs', 'calls.mjs')).then((m) => m.signed('/admin/links', {`+fields+`})).then((l) => l.link)`)
}

func TestRefusedLinksChangeNothing(t *testing.T) {
	alice, bob := rig.Two(t)
	r := scenario.NewRig(t)
	other := rig.Person{Box: r.Blank("other", scenario.Binary(t), "127.0.0.1")}
	r.Prepare(other.Box, "")
	r.Found(other.Box, "eagle", "olga")
	r.Start(other.Box, "olga")
	const policy = `kind: 'policy', policy: { group: 'default', settings: { 'keep-days': '%d' } }`
	p := newPhone(t).admin(other)
	foreign := p.makeLink(fmt.Sprintf(policy, 1))
	admin := newPhone(t).admin(alice)
	older, current := admin.makeLink(fmt.Sprintf(policy, 2)), admin.makeLink(fmt.Sprintf(policy, 3))
	expired, good := admin.makeLink(fmt.Sprintf(policy+", ttl_s: 1", 4)), admin.makeLink(fmt.Sprintf(policy, 5))
	const settings = `kind: 'settings', node: 'bob', set: { 'log.level': 'warn' }`
	olderSettings, newerSettings := admin.makeLink(settings), admin.makeLink(settings)
	admin.Must(admin.Go("#links"))
	admin.Shows(".row", "Expired")
	rig.Must(t, bob.Stop())
	alice.Run("policy", "apply", current)
	alice.Run("policy", "apply", newerSettings)
	altered := []byte(good)
	altered[200] = map[bool]byte{true: 'B', false: 'A'}[altered[200] == 'A']

	p = newPhone(t)
	before := policies(alice)
	for link, why := range map[string]string{
		expired: "has expired", foreign: "another network", older: "newer change has replaced", olderSettings: "newer change has replaced",
		good[:len(good)-40]: "end of this link is missing", string(altered): "was altered",
	} {
		p.follow(at(alice, link))
		p.Shows("#config-refused", why)
		p.Lacks("#config-apply", "")
		answer := rig.Eval[string](p.Screen, fmt.Sprintf(`fetch('/v1/config-links/apply', { method: 'POST', headers: { 'X-Outrider': '1', 'Content-Type': 'application/json' }, body: JSON.stringify({ link: %q }) }).then((r) => r.text())`, link))
		if !strings.Contains(answer, why) || policies(alice) != before {
			t.Errorf("%s: Apply answers %s, and the policies are %s", why, answer, policies(alice))
		}
	}
	p.Judge("link-refused")
	p.follow(at(alice, good))
	p.apply("3 → 5")

	t.Log("a policy that the command has exported asks for its password")
	var exported wire.IssuedConfig
	rig.Must(t, json.Unmarshal([]byte(alice.Admin("--json", "policy", "export", "convoy", "--member", "bob")), &exported))
	p.follow(at(alice, exported.Link))
	p.fill("#config-password", "not the password")
	p.press("#config-unlock-submit")
	p.Shows("#config-unlock-error", "not the link’s password")
	p.fill("#config-password", exported.Password)
	p.press("#config-unlock-submit")
	p.apply("Added to the group bob")
	p.Shows("#config-done", "this node only")
}
