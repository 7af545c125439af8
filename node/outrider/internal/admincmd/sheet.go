package admincmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/admin"
	"outrider/node/api/wire"
	"outrider/node/home"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/provision"
	"outrider/store/keep"
)

func adminSheetCmd(a *cli.App) *cobra.Command {
	var out, wordsFile, passwordFile string
	var confirm bool
	c := &cobra.Command{
		Use:   "sheet",
		Short: "Move the root key to a recovery sheet",
		Long: `Sheet shows the network's root key as a recovery phrase of 24 words. Once you
type it back, now or later with --confirm, the key is erased from the node, so
capturing the node no longer gives control of the network. Daily work does not
need the phrase.

With --out the sheet is written to a new file, and the key is erased after the
file has been read back. Print the file, then delete it. Earlier backups still
contain the key.`,
		Example:     "  outrider admin sheet\n  outrider admin sheet --confirm\n  outrider admin sheet --out /media/usb/sheet.txt",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, _ []string) error {
			confirm = confirm || wordsFile != ""
			if confirm && out != "" {
				return cli.UsageError("--out cannot be combined with --confirm or --words-file")
			}
			ctx := cmd.Context()
			dir, err := a.Dir()
			if err != nil {
				return err
			}
			password, err := a.Password(ctx, passwordFile, "Admin password")
			if err != nil {
				return err
			}
			s := networkSheet{a: a, dir: dir, password: password}
			switch {
			case out != "":
				err = s.save(ctx, out)
			case confirm:
				err = s.confirm(ctx, wordsFile)
			default:
				err = s.show(ctx, passwordFile == "" && cli.OnScreen(a))
			}
			if err == nil && a.JSON {
				return a.Emit(s)
			}
			return errors.Join(err, a.WriteErr)
		},
	}
	c.Flags().StringVar(&out, "out", "", "write the recovery sheet to this new file, and erase the root key")
	c.Flags().BoolVar(&confirm, "confirm", false, "ask for the recovery phrase, and erase the root key if it is correct")
	wordsFlag(c, &wordsFile)
	cli.PasswordFlag(c, &passwordFile, "admin-password-file", "the admin password")
	return c
}

// A networkSheet moves the network's root key from a node to a recovery sheet: it fetches the
// key as a 24-word phrase, and has the node erase the key once the phrase is confirmed. Its
// exported fields are the command's JSON output.
type networkSheet struct {
	a        *cli.App
	dir      string // the data directory
	password []byte // the admin password

	Words  string `json:"words,omitempty"`
	File   string `json:"file,omitempty"`
	Erased bool   `json:"erased"`
}

// call posts the recovery phrase and the admin password to path on the running node. If no node
// runs, it calls the function withoutNode with the data directory's keys instead. It returns
// the phrase in the response, if any.
func (s *networkSheet) call(ctx context.Context, path, words string, withoutNode func(admin.Keys) (string, error)) (string, error) {
	var out wire.NetworkSheet
	if !cli.Running(ctx, s.dir) {
		err := provision.WithHome(s.dir, func(h *home.Home) (err error) {
			out.Words, err = withoutNode(admin.Of(h))
			return err
		})
		return out.Words, err
	}
	c, err := s.a.Client()
	if err == nil {
		_, err = c.Call(ctx, http.MethodPost, path, wire.NetworkSheet{Words: words, AdminPassword: string(s.password)}, &out)
	}
	return out.Words, err
}

// fetchPage returns the recovery phrase, and the printable sheet that contains it.
func (s *networkSheet) fetchPage(ctx context.Context) (words, page string, err error) {
	words, err = s.call(ctx, "/v1/network/sheet", "", func(k admin.Keys) (string, error) { return k.Sheet(ctx, s.password) })
	_, network := home.NameOf(s.dir)
	page = "Recovery sheet of the Outrider network " + cli.Clean(network) + "\n\n"
	for i, w := range strings.Fields(words) {
		page += fmt.Sprintf("%4d %-9s", i+1, cli.Clean(w))
		if i%4 == 3 {
			page = strings.TrimRight(page, " ") + "\n"
		}
	}
	return words, page + "\nAnyone with these words owns the network. Keep them on paper, away from every node.\n", err
}

// say prints text unless the output is JSON.
func (s *networkSheet) say(format string, args ...any) {
	if !s.a.JSON {
		s.a.Printf(format, args...)
	}
}

// show prints the sheet. If confirmNow is set, it then has the user type the phrase back.
func (s *networkSheet) show(ctx context.Context, confirmNow bool) error {
	words, page, err := s.fetchPage(ctx)
	if err != nil {
		return err
	}
	s.Words = words
	s.say("\n%s\n", page)
	if !confirmNow {
		s.say("The root key is erased from this node once you type the words back: %s\n", s.a.InDir("outrider admin sheet --confirm"))
		return nil
	}
	s.say("Write them down, then type them from your paper. Ctrl-C leaves the root key here.\n")
	return s.confirm(ctx, "")
}

// confirm reads the phrase from file, or from a prompt if file is empty. The node erases the
// root key if the phrase is correct.
func (s *networkSheet) confirm(ctx context.Context, file string) error {
	words, err := s.a.SheetWords(ctx, file)
	if err != nil {
		return err
	}
	_, err = s.call(ctx, "/v1/network/sheet/confirm", words, func(k admin.Keys) (string, error) { return "", k.ConfirmSheet(ctx, s.password, words) })
	s.Erased = err == nil
	if s.Erased {
		s.say("the recovery phrase is correct, and the root key is no longer on this node\n")
	}
	return err
}

// save writes the sheet to a new file, and then has the node erase the root key.
func (s *networkSheet) save(ctx context.Context, file string) error {
	f, err := newSheetFile(file)
	if err != nil {
		return err
	}
	return s.saveTo(ctx, f)
}

// newSheetFile creates the file for a sheet. It never overwrites a file, which might be another
// network's only sheet.
func newSheetFile(file string) (*os.File, error) {
	f, err := cli.CreateSheet(file)
	if err != nil {
		return nil, &cli.Failure{Exit: cli.ExitSetup, Code: "no_file", Message: err.Error() + "; nothing was changed", Hint: "choose a new file for the recovery sheet"}
	}
	return f, nil
}

// saveTo writes the sheet to f, syncs and closes it, and confirms the phrase by reading the
// file back.
func (s *networkSheet) saveTo(ctx context.Context, f *os.File) error {
	_, page, err := s.fetchPage(ctx)
	if err == nil {
		_, err = f.WriteString(page)
	}
	if err == nil {
		err = f.Sync()
	}
	_ = keep.SyncDir(filepath.Dir(f.Name())) // the directory may not be readable
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		_ = os.Remove(f.Name()) // the key is still on the node
		return err
	}
	s.File = f.Name()
	s.say("the network's recovery sheet is in %s: print it, then delete the file\n", cli.Clean(s.File))
	return s.confirm(ctx, filepath.Clean(s.File))
}

// sheetOfNewNetwork is the last step of "network create". If file is not nil, it saves the
// sheet there. Otherwise it shows the sheet, but only on a terminal. It never prompts.
func sheetOfNewNetwork(ctx context.Context, a *cli.App, dir string, password []byte, file *os.File) error {
	s := networkSheet{a: a, dir: dir, password: password}
	if file != nil {
		return s.saveTo(ctx, file)
	}
	if cli.OnScreen(a) && s.show(ctx, false) == nil { // a failure here does not undo the new network
		return nil
	}
	s.say("the root key stays on this node until you make its recovery sheet: %s\n", a.InDir("outrider admin sheet"))
	return nil
}
