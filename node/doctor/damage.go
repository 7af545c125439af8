package doctor

import (
	"context"
	"fmt"
	"slices"
)

// diskCheckHint tells the operator how to read a disk's own error reports.
const diskCheckHint = "`dmesg`, and `smartctl -a` where it has that"

// checkDamage reports a failing disk, and files that are corrupt, were repaired, or were
// missing from a restored backup.
func checkDamage(_ context.Context, e Env) (out []Finding) {
	if e.Running.Disk != "" {
		out = append(out, found("disk-failing", "why", e.Running.Disk))
	}
	if list := e.Folder.Damaged; len(list) > 0 {
		out = append(out, found("files-damaged", "dir", e.Dir, "files", damagedFileNames(list), "disk", diskCheckHint))
	}
	if list := slices.DeleteFunc(slices.Clone(e.Folder.Repaired), func(d Damage) bool { return !d.InBackup }); len(list) > 0 {
		out = append(out, found("restore-incomplete", "files", damagedFileNames(list)))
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
		out = append(out, found("files-repaired", "dir", e.Dir, "files", damagedFileNames(list), "when", list[len(list)-1].When.Local().Format("2006-01-02 15:04"),
			"lost", lost, "disk", diskCheckHint, "copies", fmt.Sprintf("%d copies", copies)))
	}
	return out
}

// maxNamedFiles is the most file names that one finding lists.
const maxNamedFiles = 5

// damagedFileNames lists the distinct files in list, newest first.
func damagedFileNames(list []Damage) string {
	var names []string
	for _, d := range slices.Backward(list) {
		if !slices.Contains(names, d.File) {
			names = append(names, d.File)
		}
	}
	if more := len(names) - maxNamedFiles; more > 0 {
		names = append(names[:maxNamedFiles], fmt.Sprintf("and %d more", more))
	}
	return join(names)
}
