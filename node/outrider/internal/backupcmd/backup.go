// Package backupcmd implements "outrider backup" and "outrider restore".
package backupcmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"outrider/mesh/identity/kdf"
	"outrider/node/board"
	"outrider/node/home"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/datadir"
	"outrider/node/outrider/internal/provision"
	"outrider/offline/backup"
	"outrider/offline/deeplink"
)

type backupFlags struct {
	passwordFile        string
	words, check, local bool
}

func BackupCmd(a *cli.App) *cobra.Command {
	var f backupFlags
	c := &cobra.Command{
		Use:   "backup FILE|FOLDER",
		Short: "Save the node to an encrypted file",
		Long: `Backup saves the whole node to one password-encrypted file: its identity,
network, users and their messages. The node can keep running. Given a directory,
such as a USB drive, it names the file by date. An interrupted backup leaves the
previous file intact.

With --words it generates a six-word passphrase and prints it once. Each user's
messages also stay encrypted with that user's password. Anyone with the file and
its password can run the node; see offline/backup/BACKUP.md.

Use "outrider restore" to restore it.`,
		Example:     "  outrider backup /media/usb\n  outrider backup /media/usb --words --check\n  outrider backup node.backup --password-file backup.pw",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitMissing, cli.ExitConflict, cli.ExitBusy, cli.ExitSetup),
		RunE:        func(cmd *cobra.Command, args []string) error { return writeBackup(cmd.Context(), a, args[0], f) },
	}
	cli.PasswordFlag(c, &f.passwordFile, "password-file", "the backup's password")
	c.Flags().BoolVar(&f.words, "words", false, "generate a six-word passphrase and print it")
	c.Flags().BoolVar(&f.check, "check", false, "verify the file after writing it")
	cli.LocalFlag(c, &f.local)
	c.MarkFlagsMutuallyExclusive("password-file", "words")
	return c
}

// saved is what the verbs say of a backup as JSON.
type saved struct {
	File     string `json:"file,omitempty"`
	Password string `json:"password,omitempty"` // of --words
	backup.Info
	Checked  bool          `json:"checked,omitempty"`
	OwnDisk  bool          `json:"own_disk,omitempty"`
	Dir      string        `json:"dir,omitempty"`
	Replaced string        `json:"replaced,omitempty"` // where the folder's earlier content is
	Damage   *board.Damage `json:"damage,omitempty"`
}

func writeBackup(ctx context.Context, a *cli.App, to string, f backupFlags) error {
	dir, err := a.Dir()
	if err != nil {
		return err
	}
	if err := home.Find(dir); err != nil {
		return provision.Explain(fmt.Errorf("node: backup: %w", err))
	}
	id, network := home.NameOf(dir)
	if to, err = backupFile(to, network, id, time.Now()); err != nil {
		return err
	}
	password, out := []byte(nil), saved{File: to}
	if out.OwnDisk, err = cli.CheckDrive(filepath.Dir(to), dir, f.local); err != nil {
		return err
	}
	if f.words {
		if out.Password, err = deeplink.Words(); err != nil {
			return err
		}
		password = []byte(out.Password)
	} else if password, err = a.NewPassword(ctx, f.passwordFile, "Password of the backup"); err != nil {
		return err
	}
	password = deeplink.CanonicalPassword(password)
	out.Info, err = board.Save(ctx, board.Saving{
		Dir: dir, File: to, Password: password, Cost: kdf.Default(), Progress: bytesProgress(a, "copied"),
		Info: backup.Info{Network: network, Node: id, Program: a.Version}, Room: datadir.DiskBudget(a, filepath.Dir(to)).Ask,
	})
	if err == nil && f.check {
		out.Checked = true
		out.Damage, err = checkBackup(ctx, a, to, password)
	}
	if err != nil {
		return backupFailure(to, err)
	}
	if a.JSON {
		_ = a.Emit(out) // a lost line is kept in a.WriteErr
		return failedCheck(a, to, out.Damage)
	}
	a.Printf("%s holds the node as it was at %s: %d files, %s\n", cli.Clean(to), cli.When(out.Taken), out.Files, cli.BytesText(out.Bytes))
	if f.words {
		a.Printf("its password: %s\nIt is shown this once. Keep it apart from the file.\n", out.Password)
	}
	if out.Damage != nil {
		PrintDamage(a, out.Damage)
		return failedCheck(a, to, out.Damage)
	}
	if out.OwnDisk {
		a.Printf("The file is on this machine's own disk: copy it elsewhere, or it is lost with the machine.\n")
	}
	a.Next("outrider restore %s, on the replacement machine", cli.OneWord(cli.Clean(filepath.Base(to))))
	return a.WriteErr
}

// backupFile names the file of a backup.
func backupFile(to, network, id string, now time.Time) (string, error) {
	to, err := filepath.Abs(to)
	if err != nil {
		return "", err
	}
	st, err := os.Stat(to)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return to, nil
	case err != nil:
		return "", backupFailure(to, err)
	case !st.IsDir():
		return to, nil
	}
	if network == "" {
		network = "node"
	}
	return filepath.Join(to, fmt.Sprintf("outrider-%s-%s-%s.backup", fileWord(network), cli.ShortID(id), now.UTC().Format("20060102-150405"))), nil
}

// fileWord makes a name fit for every file system a drive may have.
func fileWord(s string) string {
	out := []rune{}
	for _, r := range s {
		if r == ' ' || r == '.' || r == '\'' {
			r = '_'
		}
		out = append(out, r)
	}
	return string(out)
}

func checkBackup(ctx context.Context, a *cli.App, file string, password []byte) (*board.Damage, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	res, err := board.Verify(ctx, board.Restoring{File: f, Password: password, Progress: bytesProgress(a, "checked")})
	return res.Damage, err
}

// bytesProgress shows on a terminal how far a copy is.
func bytesProgress(a *cli.App, what string) board.Progress {
	f, ok := a.Err.(*os.File)
	if a.JSON || !ok || !term.IsTerminal(int(f.Fd())) {
		return nil
	}
	last := time.Time{}
	return func(done, total int64) {
		if time.Since(last) < 100*time.Millisecond && done < total {
			return
		}
		last = time.Now()
		fmt.Fprintf(a.Err, "\r\x1b[K%s: %s of %s\r", what, cli.BytesText(done), cli.BytesText(total))
	}
}

// boardFailures says what to do about what can go wrong with a backup.
var boardFailures = []struct {
	is   error
	exit cli.ExitCode
	code string
	hint string
}{
	{board.ErrBusy, cli.ExitBusy, "busy", ""},
	{board.ErrInside, cli.ExitUsage, "inside", ""},
	{board.ErrOccupied, cli.ExitConflict, "exists", ""},
	{board.ErrInUse, cli.ExitConflict, "running", "stop the node first, or choose another directory with --dir"},
	{board.ErrNotEmpty, cli.ExitConflict, "not_empty", "--replace moves the existing data aside and keeps it; or choose another directory with --dir"},
	{backup.ErrPassword, cli.ExitRefused, "bad_password", "a passphrase can be typed with spaces or hyphens; nothing was changed"},
	{backup.ErrNoBackup, cli.ExitUsage, "no_backup", "name the file that outrider backup wrote; nothing was changed"},
	{backup.ErrLater, cli.ExitSetup, "later_version", "nothing was changed"},
	{backup.ErrCut, cli.ExitSetup, "backup_cut", "copy the file again, or use an earlier backup; nothing was changed"},
	{backup.ErrDamaged, cli.ExitSetup, "backup_damaged", "copy the file again, or use an earlier backup; nothing was changed"},
	{syscall.EFBIG, cli.ExitSetup, "too_large", "the drive's file system limits files to 4 GiB: format it as exFAT or ext4, or use another"},
	{syscall.ENOSPC, cli.ExitBusy, "no_room", "free some space, or use another drive; nothing was changed"},
	{syscall.EROFS, cli.ExitSetup, "read_only", "the drive is read-only: mount it for writing, or use another"},
	{fs.ErrPermission, cli.ExitSetup, "no_permission", "run this as root, or as the account that runs the node"},
	{fs.ErrNotExist, cli.ExitMissing, "no_file", "check the path, and that the drive is mounted"},
}

func backupFailure(what string, err error) error {
	for _, f := range boardFailures {
		if errors.Is(err, f.is) {
			return &cli.Failure{Exit: f.exit, Code: f.code, Message: what + ": " + backupText(err, f.is), Hint: f.hint}
		}
	}
	return err
}

// backupText is the cause alone where it is one of ours: those are sentences.
func backupText(err, is error) string {
	if errors.Is(err, board.ErrNodeKeyLost) {
		return is.Error() + "; " + board.ErrNodeKeyLost.Error()
	}
	if _, system := is.(syscall.Errno); system || errors.Is(is, fs.ErrPermission) || errors.Is(is, fs.ErrNotExist) {
		return err.Error()
	}
	return is.Error()
}
