package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"outrider/mesh/lazyregexp"
	"outrider/node/api"
	"outrider/offline/deeplink"
	"outrider/offline/typed"
)

// linkMax is the most bytes read for a join link and the text around it. A printed link has
// under 1 kB.
const linkMax = 64 << 10

// ReadLink reads a join link from the argument, standard input, a file or a prompt. The caller
// sets seekPassword if it has no password file; the link's password may then follow the link on
// standard input.
func (a *App) ReadLink(ctx context.Context, args []string, file string, seekPassword bool) (found deeplink.Found, err error) {
	switch {
	case len(args) == 1 && file != "":
		return found, UsageError("give the link or --file, not both")
	case len(args) == 1 && args[0] != "-":
		found, err = deeplink.Find(args[0])
	case len(args) == 1:
		found, err = a.LinkFromInput(linkMax, seekPassword)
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

// LinkPassword returns the password that was found next to a link. If there was none, or file
// is given, it reads the password from file or a prompt.
func (a *App) LinkPassword(ctx context.Context, found deeplink.Found, file, prompt string) ([]byte, error) {
	if file == "" && found.Password != "" {
		return []byte(found.Password), nil
	}
	return a.Password(ctx, file, prompt)
}

// BadLink converts an error from searching for a link to a Failure with a hint. fromFile says
// that the input was a file. If err is nil or already a Failure, BadLink returns it unchanged.
func BadLink(fromFile bool, err error) error {
	if _, ok := errors.AsType[*Failure](err); ok || err == nil {
		return err
	}
	f := &Failure{Exit: ExitUsage, Code: "link_damaged", Message: api.Sentence(err), Hint: "a link begins with outrider://c/#"}
	switch {
	case errors.Is(err, deeplink.ErrTwoLinks):
		f.Hint = ""
	case errors.Is(err, deeplink.ErrVersion):
		f.Code, f.Hint = "link_version", ""
	case errors.Is(err, deeplink.ErrNoLink) && fromFile:
		f.Message, f.Hint = "this file is neither a join link nor a policy", "ask for it again, as a file or as a QR code"
	case !errors.Is(err, deeplink.ErrNoLink):
		f.Hint = "ask for it again, as a file or as a QR code"
	}
	return f
}

// LinkFromFile finds the link in a file of at most maxBytes. If the file is a picture, it reads
// the link from the picture's QR code and sets isImage.
func LinkFromFile(path string, maxBytes int64) (found deeplink.Found, isImage bool, err error) {
	raw, isImage, err := ReadLinkFile(path, maxBytes)
	if err != nil {
		return found, isImage, err
	}
	if int64(len(raw)) > maxBytes {
		return found, isImage, UsageError("%s is larger than any link or policy (%d KiB)", Shorten(path), maxBytes>>10)
	}
	found, err = findLink(raw)
	return found, isImage, err
}

// findLink finds the link in a file's bytes, which are either a binary link (magic "OR1") or
// text in any encoding.
func findLink(raw []byte) (deeplink.Found, error) {
	if strings.HasPrefix(string(raw), "OR1") {
		return deeplink.Find(string(raw))
	}
	return deeplink.Find(typed.Loose(raw))
}

// linkContinues matches base32 text, which shows that a wrapped link continues on the next line.
var linkContinues = lazyregexp.New(`^[A-Z2-7]{8}`)

// LinkFromInput finds the link in at most maxBytes of standard input. It stops reading at the
// end of the link, so that passwords can follow. If seekPassword is set and the input is not a
// terminal, it reads on until it finds the link's own password.
func (a *App) LinkFromInput(maxBytes int, seekPassword bool) (found deeplink.Found, err error) {
	in, ok := a.In.(*os.File)
	seekPassword = seekPassword && !(ok && term.IsTerminal(int(in.Fd())))
	lines := a.Lines()
	if head, _ := lines.Peek(3); string(head) == "OR1" {
		raw, err := io.ReadAll(io.LimitReader(lines, int64(maxBytes)+1))
		if err == nil && len(raw) > maxBytes {
			err = UsageError("standard input is longer than any link or policy (%d KiB)", maxBytes>>10)
		}
		if err != nil {
			return found, err
		}
		return findLink(raw)
	}
	var text strings.Builder
	for prevLen := 0; ; {
		line, lerr := lines.Next(maxBytes)
		if errors.Is(lerr, io.EOF) {
			return deeplink.Find(text.String())
		}
		if errors.Is(lerr, typed.ErrLong) || text.Len() > maxBytes {
			return found, UsageError("standard input is longer than any link or policy (%d KiB)", maxBytes>>10)
		}
		if lerr != nil {
			return found, lerr
		}
		words := line.Loose()
		text.WriteString(words + "\n")
		if len(words) == prevLen && text.Len() > linkMax {
			continue // still inside a long config link, whose last line is shorter than the others
		}
		found, err = deeplink.Find(text.String())
		if next, _ := lines.Peek(8); err == nil && len(words) == prevLen && linkContinues().Match(next) {
			err = deeplink.ErrDamaged // the checksum matched by chance
		}
		if err == nil && (!seekPassword || found.Password != "") || errors.Is(err, deeplink.ErrTwoLinks) {
			return found, err
		}
		prevLen = len(words)
	}
}
