package main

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

// readLink takes a join link from the argument, standard input, a file or the
// terminal. alone says that no password follows on standard input.
func (a *app) readLink(ctx context.Context, args []string, file string, alone bool) (found deeplink.Found, err error) {
	switch {
	case len(args) == 1 && file != "":
		return found, usageError("give the link or --file, not both")
	case len(args) == 1 && args[0] != "-":
		found, err = deeplink.Find(args[0])
	case len(args) == 1:
		found, err = a.linkFromInput(linkMax, alone)
	case file != "":
		found, _, err = linkFromFile(file, linkMax)
	default:
		var raw []byte
		if raw, err = a.askLine(ctx, "Link"); err != nil {
			return found, &failure{exit: exitUsage, code: "usage", message: "join: which link?", hint: "give it as an argument, with --file, or as - on standard input"}
		}
		found, err = deeplink.Find(string(raw))
	}
	return found, badLink(file != "", err)
}

// linkPassword is the password that stood beside a link, or the one that is
// given or asked for.
func (a *app) linkPassword(ctx context.Context, found deeplink.Found, file, prompt string) ([]byte, error) {
	if file == "" && found.Password != "" {
		return []byte(found.Password), nil
	}
	return a.password(ctx, file, prompt)
}

// badLink says why no link was found.
func badLink(file bool, err error) error {
	if _, ok := errors.AsType[*failure](err); ok || err == nil {
		return err
	}
	f := &failure{exit: exitUsage, code: "link_damaged", message: api.Sentence(err), hint: "a link begins with outrider://c/#"}
	switch {
	case errors.Is(err, deeplink.ErrTwoLinks):
		f.hint = ""
	case errors.Is(err, deeplink.ErrVersion):
		f.code, f.hint = "link_version", ""
	case errors.Is(err, deeplink.ErrNoLink) && file:
		f.message, f.hint = "this file is neither a join link nor a policy", "ask for it again, as a file or as a QR code"
	case !errors.Is(err, deeplink.ErrNoLink):
		f.hint = "ask for it again, as a file or as a QR code"
	}
	return f
}

// linkFromFile finds the link in a file, or in the QR code of a picture.
func linkFromFile(path string, most int64) (found deeplink.Found, pictured bool, err error) {
	raw, pictured, err := readLinkFile(path, most)
	if err != nil {
		return found, pictured, err
	}
	if int64(len(raw)) > most {
		return found, pictured, usageError("%s is larger than any link or policy (%d KiB)", shorten(path), most>>10)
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

// linkFromInput finds the link on standard input. It reads to the end of the
// link, so that passwords can follow, or if none do to the password beside it.
func (a *app) linkFromInput(most int, alone bool) (found deeplink.Found, err error) {
	in, ok := a.in.(*os.File)
	alone = alone && !(ok && term.IsTerminal(int(in.Fd())))
	lines := a.lines()
	if head, _ := lines.Peek(3); string(head) == "OR1" {
		raw, err := io.ReadAll(io.LimitReader(lines, int64(most)+1))
		if err == nil && len(raw) > most {
			err = usageError("standard input is longer than any link or policy (%d KiB)", most>>10)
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
			return found, usageError("standard input is longer than any link or policy (%d KiB)", most>>10)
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
