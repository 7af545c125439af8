package keep

import (
	"testing"

	"outrider/field-tests/browser/rig"
	"outrider/node/lang"
)

// The service worker holds the chosen language, also of parts that were never opened, and no other.
func TestLanguageIsHeldWithTheNodeAway(t *testing.T) {
	t.Parallel()
	alice, _ := rig.Two(t)
	net := newWiFi(alice)
	s := rig.Window(t, small)
	s.Must(s.Open(net.URL + "/?lang=uk"))
	login(s, alice)
	pageIsHeld(s)
	hasStore(alice, s, true)
	net.leave()
	stored(s)
	rig.Eval[bool](s, `setTimeout(() => location.reload()), true`)
	words := lang.Of("uk").Page
	s.Shows("#banner", words.Plain("banner.down"))
	title := func(code string) string {
		return rig.Eval[string](s, `import(`+module("map/lang/"+code+".mjs")+`).then((m) => m.default['map.title'], () => 'not held')`)
	}
	if uk, fr := title("uk"), title("fr"); uk != words.Plain("map.title") || fr != "not held" {
		t.Errorf("the map is %q in Ukrainian and %q in French", uk, fr)
	}
}
