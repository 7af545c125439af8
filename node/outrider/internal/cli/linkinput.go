package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"regexp"
	"strings"

	"golang.org/x/term"

	"outrider/node/api"
	"outrider/offline/deeplink"
	"outrider/offline/typed"
)

// linkMax bounds a join link with what stands around it, in bytes; a printed one
// has under 1 kB.
const linkMax = 64 << 10

// ReadLink takes a join link from the argument, standard input, a file or the
// terminal. alone says that no password follows on standard input.
func (a *App) ReadLink(ctx context.Context, args []string, file string, alone bool) (found deeplink.Found, err error) {
	switch {
	case len(args) == 1 && file != "":
		return found, UsageError("give the link or --file, not both")
	case len(args) == 1 && args[0] != "-":
		found, err = deeplink.Find(args[0])
	case len(args) == 1:
		found, err = a.LinkFromInput(linkMax, alone)
	case file != "":
		found, _, err = LinkFromFile(file, linkMax)
	default:
		var raw []byte
		if raw, err = a.AskLine(ctx, "Link"); err != nil {
			return found, &Failure{Exit: ExitUsage, Code: "usage", Message: "join: which link?", Hint: "give it as an argument, with --file, or as - on standard input"}
		}
		found, err = deeplink.Find(string(raw))
	}
	return found, BadLink(file != "", err)
}

// LinkPassword is the password that stood beside a link, or the one that is
// given or asked for.
func (a *App) LinkPassword(ctx context.Context, found deeplink.Found, file, prompt string) ([]byte, error) {
	if file == "" && found.Password != "" {
		return []byte(found.Password), nil
	}
	return a.Password(ctx, file, prompt)
}

// BadLink says why no link was found.
func BadLink(file bool, err error) error {
	if _, ok := errors.AsType[*Failure](err); ok || err == nil {
		return err
	}
	f := &Failure{Exit: ExitUsage, Code: "link_damaged", Message: api.Sentence(err), Hint: "a link begins with outrider://c/#"}
	switch {
	case errors.Is(err, deeplink.ErrTwoLinks):
		f.Hint = ""
	case errors.Is(err, deeplink.ErrVersion):
		f.Code, f.Hint = "link_version", ""
	case errors.Is(err, deeplink.ErrNoLink) && file:
		f.Message, f.Hint = "this file is neither a join link nor a policy", "ask for it again, as a file or as a QR code"
	case !errors.Is(err, deeplink.ErrNoLink):
		f.Hint = "ask for it again, as a file or as a QR code"
	}
	return f
}

// LinkFromFile finds the link in a file, or in the QR code of a picture.
func LinkFromFile(path string, most int64) (found deeplink.Found, pictured bool, err error) {
	raw, pictured, err := ReadLinkFile(path, most)
	if err != nil {
		return found, pictured, err
	}
	if int64(len(raw)) > most {
		return found, pictured, UsageError("%s is larger than any link or policy (%d KiB)", Shorten(path), most>>10)
	}
	found, err = findIn(raw)
	return found, pictured, err
}

// findIn reads a file's bytes: a frame as it is, or text in any encoding.
func findIn(raw []byte) (deeplink.Found, error) {
	if strings.HasPrefix(string(raw), "OR1") {
		return deeplink.Find(string(raw))
	}
	return deeplink.Find(typed.Loose(raw))
}

// goesOn tells by the next letters whether a frame is not over yet.
var goesOn = regexp.MustCompile(`^[A-Z2-7]{8}`)

// LinkFromInput finds the link on standard input. It reads to the end of the
// link, so that passwords can follow, or if none do to the password beside it.
func (a *App) LinkFromInput(most int, alone bool) (found deeplink.Found, err error) {
	in, ok := a.In.(*os.File)
	alone = alone && !(ok && term.IsTerminal(int(in.Fd())))
	lines := a.Lines()
	if head, _ := lines.Peek(3); string(head) == "OR1" {
		raw, err := io.ReadAll(io.LimitReader(lines, int64(most)+1))
		if err == nil && len(raw) > most {
			err = UsageError("standard input is longer than any link or policy (%d KiB)", most>>10)
		}
		if err != nil {
			return found, err
		}
		return findIn(raw)
	}
	var text strings.Builder
	for before := 0; ; {
		line, lerr := lines.Next(most)
		if errors.Is(lerr, io.EOF) {
			return deeplink.Find(text.String())
		}
		if errors.Is(lerr, typed.ErrLong) || text.Len() > most {
			return found, UsageError("standard input is longer than any link or policy (%d KiB)", most>>10)
		}
		if lerr != nil {
			return found, lerr
		}
		words := line.Loose()
		text.WriteString(words + "\n")
		if len(words) == before && text.Len() > linkMax {
			continue // a long config: its last line is shorter than the others
		}
		found, err = deeplink.Find(text.String())
		if next, _ := lines.Peek(8); err == nil && len(words) == before && goesOn.Match(next) {
			err = deeplink.ErrDamaged // the check fits by chance
		}
		if err == nil && (!alone || found.Password != "") || errors.Is(err, deeplink.ErrTwoLinks) {
			return found, err
		}
		before = len(words)
	}
}
