package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"outrider/node/admin"
	"outrider/node/api/wire"
	"outrider/node/home"
)

func adminSheetCmd(a *app) *cobra.Command {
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
		Annotations: exits(exitRefused, exitMissing, exitConflict, exitBusy, exitSetup),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if confirm = confirm || wordsFile != ""; confirm && out != "" {
				return usageError("--out cannot be combined with --confirm or --words-file")
			}
			ctx := cmd.Context()
			dir, err := a.dir()
			if err != nil {
				return err
			}
			password, err := a.password(ctx, passwordFile, "Admin password")
			if err != nil {
				return err
			}
			s := networkSheet{a: a, dir: dir, password: password}
			switch {
			case out != "":
				err = s.save(ctx, out)
			case confirm:
				err = s.ask(ctx, wordsFile)
			default:
				err = s.show(ctx, passwordFile == "" && onScreen(a))
			}
			if err == nil && a.json {
				return a.emit(s)
			}
			return errors.Join(err, a.werr)
		},
	}
	c.Flags().StringVar(&out, "out", "", "write the recovery sheet to this new file, and erase the root key")
	c.Flags().BoolVar(&confirm, "confirm", false, "ask for the recovery phrase, and erase the root key if it is correct")
	wordsFlag(c, &wordsFile)
	passwordFlag(c, &passwordFile, "admin-password-file", "the admin password")
	return c
}

// onScreen reports whether what is printed goes to a person, and into no log.
func onScreen(a *app) bool {
	f, ok := a.out.(*os.File)
	return ok && !a.json && term.IsTerminal(int(f.Fd()))
}

// A networkSheet is one way of the root key from a node to paper.
type networkSheet struct {
	a        *app
	dir      string
	password []byte

	Words  string `json:"words,omitempty"`
	File   string `json:"file,omitempty"`
	Erased bool   `json:"erased"`
}

// do asks the running node, or opens the folder when none runs.
func (s *networkSheet) do(ctx context.Context, path, words string, atRest func(admin.Keys) (string, error)) (string, error) {
	var out wire.NetworkSheet
	if !running(ctx, s.dir) {
		err := withHome(s.dir, func(h *home.Home) (err error) {
			out.Words, err = atRest(admin.Of(h))
			return err
		})
		return out.Words, err
	}
	c, err := s.a.client()
	if err == nil {
		_, err = c.call(ctx, http.MethodPost, path, wire.NetworkSheet{Words: words, AdminPassword: string(s.password)}, &out)
	}
	return out.Words, err
}

// text fetches the words and sets them as a page.
func (s *networkSheet) text(ctx context.Context) (words, page string, err error) {
	words, err = s.do(ctx, "/v1/network/sheet", "", func(k admin.Keys) (string, error) { return k.Sheet(ctx, s.password) })
	_, network := home.NameOf(s.dir)
	page = "Recovery sheet of the Outrider network " + clean(network) + "\n\n"
	for i, w := range strings.Fields(words) {
		if page += fmt.Sprintf("%4d %-9s", i+1, clean(w)); i%4 == 3 {
			page = strings.TrimRight(page, " ") + "\n"
		}
	}
	return words, page + "\nAnyone with these words owns the network. Keep them on paper, away from every node.\n", err
}

func (s *networkSheet) say(format string, args ...any) {
	if !s.a.json {
		s.a.printf(format, args...)
	}
}

func (s *networkSheet) show(ctx context.Context, ask bool) error {
	words, page, err := s.text(ctx)
	if err != nil {
		return err
	}
	s.Words = words
	s.say("\n%s\n", page)
	if !ask {
		s.say("The root key is erased from this node once you type the words back: %s\n", s.a.inDir("outrider admin sheet --confirm"))
		return nil
	}
	s.say("Write them down, then type them from your paper. Ctrl-C leaves the root key here.\n")
	return s.ask(ctx, "")
}

func (s *networkSheet) ask(ctx context.Context, file string) error {
	words, err := s.a.sheetWords(ctx, file)
	if err != nil {
		return err
	}
	_, err = s.do(ctx, "/v1/network/sheet/confirm", words, func(k admin.Keys) (string, error) { return "", k.ConfirmSheet(ctx, s.password, words) })
	if s.Erased = err == nil; s.Erased {
		s.say("the recovery phrase is correct, and the root key is no longer on this node\n")
	}
	return err
}

func (s *networkSheet) save(ctx context.Context, file string) error {
	f, err := newSheetFile(file)
	if err != nil {
		return err
	}
	return s.saveTo(ctx, f)
}

// newSheetFile never writes over a file: that may be the only sheet of another network.
func newSheetFile(file string) (*os.File, error) {
	f, err := createSheet(file)
	if err != nil {
		return nil, &failure{exit: exitSetup, code: "no_file", message: err.Error() + "; nothing was changed", hint: "choose a new file for the recovery sheet"}
	}
	return f, nil
}

func (s *networkSheet) saveTo(ctx context.Context, f *os.File) error {
	_, page, err := s.text(ctx)
	if err == nil {
		_, err = f.WriteString(page)
	}
	if err == nil {
		err = f.Sync()
	}
	if dir, e := os.Open(filepath.Dir(f.Name())); e == nil {
		_, _ = dir.Sync(), dir.Close() // not every file system of a stick can
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		_ = os.Remove(f.Name()) // the key is still on the node
		return err
	}
	s.File = f.Name()
	s.say("the network's recovery sheet is in %s: print it, then delete the file\n", clean(s.File))
	return s.ask(ctx, filepath.Clean(s.File))
}

// sheetOfNew ends network create. It asks nothing, and shows the words to a person only.
func sheetOfNew(ctx context.Context, a *app, dir string, password []byte, file *os.File) error {
	s := networkSheet{a: a, dir: dir, password: password}
	if file != nil {
		return s.saveTo(ctx, file)
	}
	if onScreen(a) && s.show(ctx, false) == nil { // else the network is founded all the same
		return nil
	}
	s.say("the root key stays on this node until you make its recovery sheet: %s\n", a.inDir("outrider admin sheet"))
	return nil
}
