package repo

import (
	"slices"
	"strings"
	"testing"
)

// layers are listed from the bottom up. A package may depend on its own layer and those
// below it. It belongs to the layer with the longest pattern that matches its path.
var layers = []struct {
	name     string
	patterns []string
}{
	{"libraries", []string{"mesh/...", "store/...", "media/...", "atak/...", "offline/..."}},
	{"base", []string{"node/internal/base/*", "node/chat/...", "node/home/...", "node/board", "node/config/...", "node/lang", "node/warden"}},
	{"HTTP", []string{"node/internal/httpapi/*", "node/api/wire", "node/api/listen", "node/api/squeeze"}},
	{"features", []string{"node/*"}},
	{"wiring", []string{"node", "node/outrider/..."}},
}

// matches knows two wildcards: dir/... is a folder and all below it, dir/* only what is below it.
func matches(pattern, path string) bool {
	if dir, ok := strings.CutSuffix(pattern, "/..."); ok {
		return inTree(path, dir)
	}
	if dir, ok := strings.CutSuffix(pattern, "*"); ok {
		return strings.HasPrefix(path, dir)
	}
	return path == pattern
}

// layerOf returns an index into layers, or -1, and the pattern that decided it.
func layerOf(path string) (layer int, pattern string) {
	layer = -1
	for i, l := range layers {
		for _, p := range l.patterns {
			if matches(p, path) && len(p) > len(pattern) {
				layer, pattern = i, p
			}
		}
	}
	return layer, pattern
}

// mayReach reports whether who may depend on dep, directly or not.
func mayReach(who, dep string) bool {
	own, _ := layerOf(who)
	other, _ := layerOf(dep)
	return other <= own
}

// testHelper says whether a package exists for tests only (storetest, clatest), by its name.
func testHelper(path string) bool {
	return strings.HasSuffix(path, "test") || strings.HasPrefix(path, "field-tests/")
}

func TestLayers(t *testing.T) {
	var used []string
	for _, p := range packages(t) {
		who := short(p.ImportPath)
		if testHelper(who) {
			continue
		}
		layer, pattern := layerOf(who)
		if layer < 0 {
			t.Errorf("%s is in no layer", who)
			continue
		}
		used = append(used, pattern)
		for _, path := range p.Deps {
			switch dep := short(path); {
			case dep == "":
			case testHelper(dep):
				t.Errorf("%s reaches %s%s, which is for tests", who, dep, through(p, path))
			case !mayReach(who, dep):
				t.Errorf("%s reaches %s%s, which is above the layer %q: declare an interface, and let package node pass it in",
					who, dep, through(p, path), layers[layer].name)
			}
		}
	}
	for _, l := range layers {
		for _, pattern := range l.patterns {
			if !slices.Contains(used, pattern) {
				t.Errorf("no package matches %s", pattern)
			}
		}
	}
}

func TestLayerRules(t *testing.T) {
	for _, c := range []struct {
		who, dep string
		allowed  bool
	}{
		{"store/internal/new", "mesh/identity", true},
		{"mesh/internal/new", "node/lang", false},
		{"mesh", "node/internal/base/new", false},
		{"node/chat/users", "node/internal/base/new", true},
		{"node/chat/users", "node/internal/transport/new", false},
		{"node/internal/base/new", "node/api/wire", false},
		{"node/internal/httpapi/new", "node/internal/admin/new", false},
		{"node/chat/users", "node/internal/httpapi/httpd", false},
		{"node/chatter", "node/internal/httpapi/httpd", true},
		{"node/internal/httpapi/httpd", "node/api", false},
		{"node/internal/admin/new", "node/admin", true},
		{"node/internal/admin/new", "node", false},
		{"node/outrider/internal/new", "node", true},
	} {
		if got := mayReach(c.who, c.dep); got != c.allowed {
			t.Errorf("%s may reach %s: %v", c.who, c.dep, got)
		}
	}
}

func TestInternalPackagesHaveASubject(t *testing.T) {
	subjects := []string{"admin", "base", "httpapi", "identity", "messaging", "transport"}
	// These features each connect several subjects for package node.
	acrossSubjects := []string{"directory", "joining", "listeners", "monitor", "timekeeper"}
	for _, p := range packages(t) {
		path, internal := strings.CutPrefix(short(p.ImportPath), "node/internal/")
		subject, _, nested := strings.Cut(path, "/")
		sorted := nested && slices.Contains(subjects, subject)
		if internal && !sorted && !slices.Contains(acrossSubjects, path) {
			t.Errorf("node/internal/%s has no subject, want it below one of %v", path, subjects)
		}
	}
}
