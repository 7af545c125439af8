package main

import (
	"github.com/spf13/cobra"

	"outrider/node/stick"
)

func localFlag(c *cobra.Command, local *bool) {
	c.Flags().BoolVar(local, "local", false, "write to a mount point even if no drive is mounted there")
}

// checkDrive refuses a mount point without a drive, and tells whether target is on the machine's own disk.
func checkDrive(target, dataDir string, local bool) (ownDisk bool, err error) {
	at := stick.Locate(target, dataDir)
	if at == stick.NoDrive && !local {
		err = &failure{exit: exitMissing, code: "no_drive", message: "no drive is mounted at " + target, hint: "nothing was written; mount the drive, or add --local to use this machine's disk"}
	}
	return at != stick.OnDrive, err
}
