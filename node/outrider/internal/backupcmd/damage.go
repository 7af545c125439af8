package backupcmd

import (
	"outrider/node/board"
	"outrider/node/outrider/internal/cli"
)

// PrintDamage tells what was wrong with a backup, if anything.
func PrintDamage(a *cli.App, d *board.Damage) {
	switch {
	case d == nil:
	case d.Incomplete:
		a.Printf("INCOMPLETE: the backup is damaged, and these parts cannot be restored:\n")
		for _, line := range d.Lines() {
			a.Printf("%s\n", cli.Clean(line))
		}
	default:
		a.Printf("The backup is damaged, but nothing in it is lost. Make a new one on another drive.\n")
	}
}

// Incomplete returns the failure with which a restore ends that lacks something, or nil.
func Incomplete(a *cli.App, d *board.Damage) error {
	if d == nil || !d.Incomplete || a.WriteErr != nil {
		return a.WriteErr
	}
	return &cli.Failure{
		Exit: cli.ExitFault, Code: "restore_incomplete", Message: "the node was restored, but without the parts that are listed",
		Hint: "the node can be started as it is; if you have a better copy or another backup, restore that with --replace",
	}
}

// failedCheck returns the failure with which the check of a damaged backup ends, or nil.
func failedCheck(a *cli.App, file string, d *board.Damage) error {
	if d == nil || a.WriteErr != nil {
		return a.WriteErr
	}
	hint := "all of it can still be restored; replace it with a backup on another drive"
	if d.Incomplete {
		hint = "copy the file again, or use another backup; a restore from this one lacks the parts that are listed"
	}
	code := "backup_damaged"
	if d.Cut {
		code = "backup_cut"
	}
	return &cli.Failure{Exit: cli.ExitSetup, Code: code, Message: file + ": " + d.Err().Error(), Hint: hint}
}
