package pki

import (
	"errors"
	"testing"
)

func TestOnlyTestBuildsShareKeys(t *testing.T) {
	defer func(linked string) { testBuild = linked }(testBuild)
	for _, testBuild = range []string{"", "1"} {
		next := keySource()
		a, errA := next()
		b, errB := next()
		if err := errors.Join(errA, errB); err != nil {
			t.Fatal(err)
		}
		if shared := a.Equal(b); shared != (testBuild != "") {
			t.Errorf("testBuild=%q: shared=%v", testBuild, shared)
		}
	}
}
