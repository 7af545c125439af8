package doctor

import (
	"context"
	"fmt"
	"slices"
)

// lookAtDisk is how a person learns what a disk says of itself.
const lookAtDisk = "`dmesg`, and `smartctl -a` where it has that"

func checkDamage(_ context.Context, e Env) (out []Finding) {
	if e.Running.Disk != "" {
		out = append(out, found("disk-failing", "why", e.Running.Disk))
	}
	if list := e.Folder.Damaged; len(list) > 0 {
		out = append(out, found("files-damaged", "dir", e.Dir, "files", filesOf(list), "disk", lookAtDisk))
	}
	if list := slices.DeleteFunc(slices.Clone(e.Folder.Repaired), func(d Damage) bool { return !d.InBackup }); len(list) > 0 {
		out = append(out, found("restore-incomplete", "files", filesOf(list)))
	}
	if list := slices.DeleteFunc(slices.Clone(e.Folder.Repaired), func(d Damage) bool { return d.InBackup }); len(list) > 0 {
		copies, lost := 0, "nothing of them was lost"
		for _, d := range list {
			if d.Kept {
				copies++
			}
			if d.Lost {
				lost = "not all of them could be saved (missing messages are requested from neighbours)"
			}
		}
		out = append(out, found("files-repaired", "dir", e.Dir, "files", filesOf(list), "when", list[len(list)-1].When.Local().Format("2006-01-02 15:04"),
			"lost", lost, "disk", lookAtDisk, "copies", fmt.Sprintf("%d copies", copies)))
	}
	return out
}

// filesMax is how many files a sentence names.
const filesMax = 5

func filesOf(list []Damage) string {
	var names []string
	for _, d := range slices.Backward(list) {
		if !slices.Contains(names, d.File) {
			names = append(names, d.File)
		}
	}
	if more := len(names) - filesMax; more > 0 {
		names = append(names[:filesMax], fmt.Sprintf("and %d more", more))
	}
	return join(names)
}
