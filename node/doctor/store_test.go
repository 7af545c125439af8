package doctor

import (
	"slices"
	"strings"
	"testing"

	"outrider/node/api/wire"
)

// TestA20StoreFull: each share of the store that is full is named with the
// setting that gives it more room.
func TestA20StoreFull(t *testing.T) {
	for kind, want := range map[string][2]string{
		"bundles": {"Messages take 7 MB of the 8 MB allowed: what does not fit is refused.", "Raise store.limit_mb, or bring the node in range of its messages' recipients."},
		"relayed": {"Messages that came from other nodes take 7 MB of the 8 MB allowed: what does not fit is refused.", "Raise store.limit_mb, or bring the node in range of its messages' recipients."},
		"files":   {"Files take 7 MB of the 8 MB allowed: what does not fit is refused.", "Raise store.files_limit_mb, or bring the node in range of its messages' recipients."},
	} {
		e := quiet(t)
		e.Running.Shares = []Share{{Kind: kind, Used: 7_900_000, Limit: 8_000_000}}
		list := Examine(t.Context(), e)
		i := slices.IndexFunc(list, func(f Finding) bool { return f.ID == "store-full" })
		if i < 0 || list[i].Sentence != want[0] || list[i].Cure != want[1] {
			t.Errorf("%s: %+v", kind, list)
		}
	}
	if slices.Contains(examine(t, quiet(t)), "store-full") {
		t.Error("a store that is not full is found full")
	}
}

func TestFilesThatWaitForSpace(t *testing.T) {
	for code, want := range map[string]string{
		wire.FilesWaitDisk:      "Files wait for 40 MB of space on the disk of ",
		wire.FilesWaitLimit:     "Files wait for 40 MB of space on this node, whose limit for files is reached.",
		wire.FilesWaitElsewhere: "A file from this node waits for 40 MB of space on its recipient's node.",
		wire.FileFailed:         "A file for a user of this node has failed",
	} {
		e := quiet(t)
		e.Running.Warnings = []wire.Warning{{Code: "clock_unconfirmed"}, wire.FilesWait(code, 39_200_000, "Bravo")}
		got := checkFileSpace(t.Context(), e)
		if len(got) != 1 || !strings.HasPrefix(got[0].Sentence, want) {
			t.Errorf("%s: findings = %+v, want one that begins %q", code, got, want)
		}
	}
}
