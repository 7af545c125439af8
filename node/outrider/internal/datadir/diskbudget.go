package datadir

import (
	"outrider/node/config"
	"outrider/node/internal/base/layout"
	"outrider/node/internal/base/space"
	"outrider/node/outrider/internal/cli"
)

// DiskBudget limits what a command writes to the directory target, if that is on the node's disk.
func DiskBudget(a *cli.App, target string) space.Budget {
	dir, err := a.Dir()
	if err != nil {
		return space.Budget{}
	}
	c, err := config.Load(layout.Path(dir, config.FileName))
	if err != nil { // a backup must work with broken settings too
		c = config.Default()
	}
	return space.For(target, dir, WithPushed(c, dir, false).FreeFloor())
}
