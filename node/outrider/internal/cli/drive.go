package cli

import (
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"outrider/node/stick"
)

func LocalFlag(c *cobra.Command, local *bool) {
	c.Flags().BoolVar(local, "local", false, "write to a mount point even if no drive is mounted there")
}

// CheckDrive refuses a mount point without a drive, and tells whether target is on the machine's own disk.
func CheckDrive(target, dataDir string, local bool) (ownDisk bool, err error) {
	at := stick.Locate(target, dataDir)
	if at == stick.NoDrive && !local {
		err = noDrive(target, "add --local to use this machine's disk")
	}
	return at != stick.OnDrive, err
}

// CreateSheet creates the file of a recovery sheet, which must not stay on the machine unnoticed.
func CreateSheet(file string) (*os.File, error) {
	if dir := filepath.Dir(file); stick.Locate(dir, "/") == stick.NoDrive {
		return nil, noDrive(dir, "choose another directory")
	}
	return os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
}

func noDrive(dir, alternative string) error {
	return &Failure{Exit: ExitMissing, Code: "no_drive", Message: "no drive is mounted at " + dir, Hint: "nothing was written; mount the drive, or " + alternative}
}
