package buildversion

import (
	"os"
	"regexp"
	"runtime/debug"
	"testing"
)

func TestOf(t *testing.T) {
	commit := func(moduleVersion, modified string) *debug.BuildInfo {
		return &debug.BuildInfo{Main: debug.Module{Version: moduleVersion}, Settings: []debug.BuildSetting{
			{Key: "vcs.revision", Value: "0123456789abcdef0123456789abcdef01234567"},
			{Key: "vcs.time", Value: "2027-01-04T19:18:20Z"},
			{Key: "vcs.modified", Value: modified},
		}}
	}
	for want, info := range map[string]*debug.BuildInfo{
		"1.2.0":       commit("v1.2.0", "false"),
		"1.2.0-dev.0": {Main: debug.Module{Version: "(devel)"}},
		"1.2.0-dev.0.20270104191820.g0123456789ab":       commit("v0.0.0-20270104191820-0123456789ab", "false"),
		"1.2.0-dev.0.20270104191820.g0123456789ab.dirty": commit("v1.2.0+dirty", "true"),
	} {
		if got, ok := Of(markerPrefix+"1.2.0", info); !ok || got != want {
			t.Errorf("version of module %s = %q, %v; want %q", info.Main.Version, got, ok, want)
		}
	}
	if got, ok := Of("1.2.0", commit("v1.2.0", "false")); ok {
		t.Errorf("a variable that is no marker gave the version %q, want none", got)
	}
}

func TestMarkerNamesTheNewestRelease(t *testing.T) {
	changes, err := os.ReadFile("../../../../CHANGES.md")
	if err != nil {
		t.Fatal(err)
	}
	heading := regexp.MustCompile(`(?m)^## ([0-9.]+)`).FindSubmatch(changes)
	if want := markerPrefix + string(heading[1]); marker != want {
		t.Errorf("marker = %q, want %q, as in CHANGES.md", marker, want)
	}
}
