package cli

import (
	"github.com/spf13/cobra"

	"outrider/node/internal/base/layout"
	"outrider/node/internal/base/storagekey"
)

// CodeStorageLocked is the error code of a node whose storage is locked.
const CodeStorageLocked = "storage_locked"

// Dir returns the directory that holds the node's data, which with a storage lock is the
// encrypted one. While that is locked it fails, unless the command is marked by AlsoLocked.
func (a *App) Dir() (string, error) {
	dir, err := a.namedDir()
	if err != nil {
		return "", err
	}
	if !a.alsoLocked && storagekey.Locked(dir) {
		f := &Failure{Exit: ExitRefused, Code: CodeStorageLocked, Message: storagekey.ErrLocked.Error(), Next: "outrider storage unlock"}
		if storagekey.PartlyOpen(dir) {
			f.Message = "this node's storage is closed, but some of its files are still readable; `outrider storage close` completes that"
		}
		return "", f
	}
	return layout.Data(dir), nil
}

// AlsoLocked marks a command and its subcommands as working while the storage is locked.
func (a *App) AlsoLocked(c *cobra.Command) {
	if run := c.RunE; run != nil {
		c.RunE = func(cmd *cobra.Command, args []string) error {
			a.alsoLocked = true
			return run(cmd, args)
		}
	}
	for _, sub := range c.Commands() {
		a.AlsoLocked(sub)
	}
}
