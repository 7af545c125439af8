// Package buildversion gives a version to a program from a plain go build, which unlike make
// stamps none. Go does not record the number of commits, so the version sorts below every build
// that make stamps on the way to the same X.Y.Z, and above those of an earlier X.Y.Z.
package buildversion

import (
	"runtime/debug"
	"strings"
	"time"
)

// marker names the release that this source leads to: the newest heading of CHANGES.md.
// It is a variable, so that `update add` finds it in a binary without running that.
var marker = markerPrefix + "0.3.0"

const (
	markerPrefix = "outrider-source-of-release:"
	hashDigits   = 12 // as in .ci/version
)

// Own returns the version of the running program.
func Own() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = &debug.BuildInfo{}
	}
	version, _ := Of(marker, info)
	return version
}

// Of returns the version of a program, given one of its string variables and its build
// information. It reports false unless that variable is the program's marker.
//
// A clean checkout of the tag vX.Y.Z is X.Y.Z. Any other commit is X.Y.Z-dev.0.TIME.gHASH, with
// .dirty for uncommitted changes. Source outside a repository is X.Y.Z-dev.0.
func Of(variable string, info *debug.BuildInfo) (version string, ok bool) {
	release, ok := strings.CutPrefix(variable, markerPrefix)
	if !ok {
		return "", false
	}
	if info.Main.Version == "v"+release {
		return release, true
	}
	version = release + "-dev.0"
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	commit := settings["vcs.revision"]
	committed, err := time.Parse(time.RFC3339, settings["vcs.time"])
	if err != nil || len(commit) < hashDigits {
		return version, true
	}
	version += "." + committed.UTC().Format("20060102150405") + ".g" + commit[:hashDigits]
	if settings["vcs.modified"] == "true" {
		version += ".dirty"
	}
	return version, true
}
