package main

import (
	"fmt"
	"path/filepath"

	"outrider/node/config"
	"outrider/node/internal/space"
	"outrider/offline/compliance"
)

// diskBudget limits what a command writes to the directory target, if that is on the node's disk.
func diskBudget(a *app, target string) space.Budget {
	dir, err := a.dir()
	if err != nil {
		return space.Budget{}
	}
	c, err := config.Load(filepath.Join(dir, config.FileName))
	if err != nil { // a backup must work with broken settings too
		c = config.Default()
	}
	return space.For(target, dir, withPushed(c, dir, false).FreeFloor())
}

// archiveRoom makes the archiver wait rather than fill the disk on which its messages arrive.
func archiveRoom(a *app, dir string, n int64) error {
	if err := diskBudget(a, dir).Ask(n); err != nil {
		return archiveError(fmt.Errorf("%w: %w", compliance.ErrFull, err))
	}
	return nil
}
