package kdf

// testBuild is set by the linker, for tests and the programs that they start:
//
//	-ldflags '-X outrider/mesh/identity/kdf.testBuild=1'
//
// Such a build protects new secrets with testParams. Parameters are stored with
// the secret, so it opens existing data at that data's own cost, and a release
// refuses what a test build wrote. Nothing sets the variable at run time.
var testBuild string

var testParams = Params{ID: Argon2id, MemoryKiB: 1 << 10, Passes: floorPasses, Lanes: 1}

// isTestCost reports whether this is a test build and p is its cheap cost.
func (p Params) isTestCost() bool { return testBuild != "" && p == testParams }

// unlessTestBuild returns p, or testParams in a test build.
func unlessTestBuild(p Params) Params {
	if testBuild != "" {
		return testParams
	}
	return p
}
