package repo

import (
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	makeRule     = regexp.MustCompile(`(?m)^([a-z][a-z -]*):(.*)\n((?:\t.*\n)*)`)
	stagesCall   = regexp.MustCompile(`\.ci/stages ([^&\n]*)`)
	stageName    = regexp.MustCompile(`[a-z][a-z-]*`)
	namedPackage = regexp.MustCompile(`\./([a-z][a-z0-9/-]*[a-z0-9])(/\.\.\.)?`)
)

// partOf names the stages that no tier calls, or only the gate, and the stages
// whose tests include theirs.
var partOf = map[string][]string{
	"quick":         {"unit"},
	"stories":       {"unit", "processes", "weeks"},
	"demonstration": {"processes"},
	"kills":         {"processes"},
	"arm":           {"artifacts"},
	"fuzz":          {"field"},
	"plain":         {"field"},
}

// makeRecipes returns the recipe of each target in the Makefile.
func makeRecipes(t *testing.T) map[string]string {
	t.Helper()
	recipes := map[string]string{}
	for _, rule := range makeRule.FindAllStringSubmatch(read(t, root(t), "Makefile"), -1) {
		for target := range strings.FieldsSeq(rule[1]) {
			recipes[target] += rule[3]
		}
	}
	return recipes
}

// stagesOf returns the stages that a tier's recipe passes to .ci/stages.
func stagesOf(t *testing.T, recipes map[string]string, tier string) []string {
	t.Helper()
	call := stagesCall.FindStringSubmatch(recipes[tier])
	if call == nil {
		t.Fatalf("make %s calls no stages:\n%s", tier, recipes[tier])
	}
	return stageName.FindAllString(call[1], -1)
}

// completeStages returns the stages of make test-all and make field.
func completeStages(t *testing.T, recipes map[string]string) []string {
	t.Helper()
	if !strings.Contains(recipes["field"], " -k test-all lan\n") {
		t.Fatalf("make field does not begin with test-all and lan:\n%s", recipes["field"])
	}
	return append(stagesOf(t, recipes, "test-all"), "lan", "field", "setup", "programs")
}

func TestEveryStageBelongsToATier(t *testing.T) {
	recipes := makeRecipes(t)
	complete := completeStages(t, recipes)
	for _, stage := range slices.Concat(stagesOf(t, recipes, "test"), stagesOf(t, recipes, "gate"), complete) {
		if !strings.Contains(recipes[stage], "$(STAGE)") {
			t.Errorf("a tier calls %s, which is no stage of the Makefile", stage)
		}
	}
	for target, recipe := range recipes {
		if !strings.Contains(recipe, "$(STAGE)") {
			continue
		}
		wholes := partOf[target]
		if wholes == nil {
			wholes = []string{target}
		}
		for _, whole := range wholes {
			if !slices.Contains(complete, whole) {
				t.Errorf("stage %s: neither make test-all nor make field runs %s", target, whole)
			}
		}
	}
}

// stagesOfPackages maps each folder with tests to the stages that run all its tests.
func stagesOfPackages(t *testing.T, recipes map[string]string, stages []string) map[string][]string {
	t.Helper()
	found := map[string][]string{}
	for _, stage := range stages {
		if !strings.Contains(recipes[stage], "$(SUITE)") {
			continue
		}
		for dir := range strings.FieldsSeq(command(t, root(t), nil, "sh", ".ci/packages", stage)) {
			dir = strings.TrimPrefix(dir, "./")
			found[dir] = append(found[dir], stage)
		}
	}
	return found
}

func TestEveryPackageBelongsToATier(t *testing.T) {
	recipes := makeRecipes(t)
	stages := stagesOfPackages(t, recipes, completeStages(t, recipes))
	// These are too slow for a stage, so make field names them.
	fieldOnly := map[string]bool{"field-tests/install": false, "field-tests/live": false, "field-tests/exercise": false, "field-tests/smallboard": false}
	for _, named := range namedPackage.FindAllStringSubmatch(recipes["field"], -1) {
		if _, ok := fieldOnly[named[1]]; ok {
			fieldOnly[named[1]] = true
		}
	}
	tested := map[string]bool{}
	eachFile(t, func(path string, _ []byte) {
		if strings.HasSuffix(path, "_test.go") && !strings.Contains(path, "testdata/") {
			tested[filepath.Dir(path)] = true
		}
	})
	for _, dir := range slices.Sorted(maps.Keys(tested)) {
		if len(stages[dir]) != 1 && !fieldOnly[dir] {
			t.Errorf("%s is in the stages %q, want exactly one, or a line in make field", dir, stages[dir])
		}
	}
}

// go test passes when -run matches nothing, so a renamed story would leave the gate unnoticed.
func TestStoriesOfTheGateExist(t *testing.T) {
	stages := stagesOfPackages(t, makeRecipes(t), partOf["stories"])
	stories := 0
	for line := range strings.Lines(read(t, root(t), ".ci", "stories")) {
		fields := strings.Fields(line)
		if len(fields) == 0 || fields[0] == "#" {
			continue
		}
		dir, relative := strings.CutPrefix(fields[0], "./")
		if !relative || len(fields) != 2 {
			t.Fatalf("got %q, want ./PACKAGE TEST", line)
		}
		stories++
		if !hasTest(t, filepath.Join(root(t), dir), fields[1]) {
			t.Errorf("%s has no %s", dir, fields[1])
		}
		if len(stages[dir]) == 0 {
			t.Errorf("%s is in none of the stages %q", dir, partOf["stories"])
		}
	}
	if stories == 0 {
		t.Error("the gate has no stories")
	}
}
