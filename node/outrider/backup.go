package main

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
	"outrider/offline/backup"
	"outrider/offline/deeplink"
)

type backupFlags struct {
	passwordFile        string
	words, check, local bool
}

func backupCmd(a *app) *cobra.Command {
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
		Annotations: exits(exitMissing, exitConflict, exitBusy, exitSetup),
		RunE:        func(cmd *cobra.Command, args []string) error { return writeBackup(cmd.Context(), a, args[0], f) },
	}
	passwordFlag(c, &f.passwordFile, "password-file", "the backup's password")
	c.Flags().BoolVar(&f.words, "words", false, "generate a six-word passphrase and print it")
	c.Flags().BoolVar(&f.check, "check", false, "verify the file after writing it")
	localFlag(c, &f.local)
	c.MarkFlagsMutuallyExclusive("password-file", "words")
	return c
}

// saved is what the verbs say of a backup as JSON.
type saved struct {
	File     string `json:"file,omitempty"`
	Password string `json:"password,omitempty"` // of --words
	backup.Info
	Checked  bool   `json:"checked,omitempty"`
	OwnDisk  bool   `json:"own_disk,omitempty"`
	Dir      string `json:"dir,omitempty"`
	Replaced string `json:"replaced,omitempty"` // where the folder's earlier content is
}

func writeBackup(ctx context.Context, a *app, to string, f backupFlags) error {
	dir, err := a.dir()
	if err != nil {
		return err
	}
	if err := home.Find(dir); err != nil {
		return setupError(fmt.Errorf("node: backup: %w", err))
	}
	id, network := home.NameOf(dir)
	if to, err = backupFile(to, network, id, time.Now()); err != nil {
		return err
	}
	password, out := []byte(nil), saved{File: to}
	if out.OwnDisk, err = checkDrive(filepath.Dir(to), dir, f.local); err != nil {
		return err
	}
	if f.words {
		if out.Password, err = deeplink.Words(); err != nil {
			return err
		}
		password = []byte(out.Password)
	} else if password, err = a.newPassword(ctx, f.passwordFile, "Password of the backup"); err != nil {
		return err
	}
	password = deeplink.CanonicalPassword(password)
	out.Info, err = board.Save(ctx, board.Saving{
		Dir: dir, File: to, Password: password, Cost: kdf.Default(), Progress: bytesProgress(a, "copied"),
		Info: backup.Info{Network: network, Node: id, Program: a.version}, Room: diskBudget(a, filepath.Dir(to)).Ask,
	})
	if err == nil && f.check {
		err, out.Checked = checkBackup(ctx, a, to, password), true
	}
	if err != nil {
		return boardFailure(to, err)
	}
	if a.json {
		return a.emit(out)
	}
	a.printf("%s holds the node as it was at %s: %d files, %s\n", clean(to), when(out.Taken), out.Files, bytesText(out.Bytes))
	if f.words {
		a.printf("its password: %s\nIt is shown this once. Keep it apart from the file.\n", out.Password)
	}
	if out.OwnDisk {
		a.printf("The file is on this machine's own disk: copy it elsewhere, or it is lost with the machine.\n")
	}
	a.next("outrider restore %s, on the replacement machine", oneWord(clean(filepath.Base(to))))
	return a.werr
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
		return "", boardFailure(to, err)
	case !st.IsDir():
		return to, nil
	}
	if network == "" {
		network = "node"
	}
	return filepath.Join(to, fmt.Sprintf("outrider-%s-%s-%s.backup", fileWord(network), short(id), now.UTC().Format("20060102-150405"))), nil
}

// fileWord makes a name fit for every file system a stick may have.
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

func checkBackup(ctx context.Context, a *app, file string, password []byte) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = board.Check(ctx, board.Restoring{File: f, Password: password, Progress: bytesProgress(a, "checked")})
	return err
}

// bytesProgress shows on a terminal how far a copy is.
func bytesProgress(a *app, what string) board.Progress {
	f, ok := a.err.(*os.File)
	if a.json || !ok || !term.IsTerminal(int(f.Fd())) {
		return nil
	}
	last := time.Time{}
	return func(done, total int64) {
		if time.Since(last) < 100*time.Millisecond && done < total {
			return
		}
		last = time.Now()
		fmt.Fprintf(a.err, "\r\x1b[K%s: %s of %s\r", what, bytesText(done), bytesText(total))
	}
}

// boardFailures says what to do about what can go wrong with a backup.
var boardFailures = []struct {
	is   error
	exit exitCode
	code string
	hint string
}{
	{board.ErrBusy, exitBusy, "busy", ""},
	{board.ErrInside, exitUsage, "inside", ""},
	{board.ErrOccupied, exitConflict, "exists", ""},
	{board.ErrInUse, exitConflict, "running", "stop the node first, or choose another directory with --dir"},
	{board.ErrNotEmpty, exitConflict, "not_empty", "--replace moves the existing data aside and keeps it; or choose another directory with --dir"},
	{backup.ErrPassword, exitRefused, "bad_password", "a passphrase can be typed with spaces or hyphens; nothing was changed"},
	{backup.ErrNoBackup, exitUsage, "no_backup", "name the file that outrider backup wrote; nothing was changed"},
	{backup.ErrLater, exitSetup, "later_version", "nothing was changed"},
	{backup.ErrCut, exitSetup, "backup_cut", "copy the file again, or use an earlier backup; nothing was changed"},
	{backup.ErrDamaged, exitSetup, "backup_damaged", "copy the file again, or use an earlier backup; nothing was changed"},
	{syscall.EFBIG, exitSetup, "too_large", "the drive's file system limits files to 4 GiB: format it as exFAT or ext4, or use another"},
	{syscall.ENOSPC, exitBusy, "no_room", "free some space, or use another drive; nothing was changed"},
	{syscall.EROFS, exitSetup, "read_only", "the drive is read-only: mount it for writing, or use another"},
	{fs.ErrPermission, exitSetup, "no_permission", "run this as root, or as the account that runs the node"},
	{fs.ErrNotExist, exitMissing, "no_file", "check the path, and that the drive is mounted"},
}

func boardFailure(what string, err error) error {
	for _, f := range boardFailures {
		if errors.Is(err, f.is) {
			return &failure{exit: f.exit, code: f.code, message: what + ": " + boardText(err, f.is), hint: f.hint}
		}
	}
	return err
}

// boardText is the cause alone where it is one of ours: those are sentences.
func boardText(err, is error) string {
	if _, system := is.(syscall.Errno); system || errors.Is(is, fs.ErrPermission) || errors.Is(is, fs.ErrNotExist) {
		return err.Error()
	}
	return is.Error()
}
