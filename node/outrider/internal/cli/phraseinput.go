package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"outrider/offline/deeplink"
	"outrider/offline/typed"
)

// sheetMax is the largest accepted file of a recovery sheet, in bytes.
const sheetMax = 1 << 20

// SheetWords reads a 24-word recovery phrase from file, from standard input if file is "-", or
// from a prompt if it is empty. The words may span several lines. It returns them as one line.
func (a *App) SheetWords(ctx context.Context, file string) (string, error) {
	next := func() (string, error) {
		line, err := a.Lines().Next(sheetMax)
		return line.Loose(), err
	}
	switch file {
	case "-":
	case "":
		next = func() (string, error) {
			raw, err := a.Prompt(ctx, "Recovery phrase (24 words)", false)
			return typed.OneLine(raw).Loose(), err
		}
	default:
		raw, err := ReadWhole(file, sheetMax)
		if err != nil {
			return "", err
		}
		words, err := canonicalPhrase(typed.Loose(raw))
		return words, badSheet(err)
	}
	var text strings.Builder
	for {
		line, err := next()
		if errors.Is(err, io.EOF) || err == nil && file == "" && strings.TrimSpace(line) == "" {
			words, err := canonicalPhrase(text.String())
			return words, badSheet(err)
		}
		if err != nil {
			return "", err
		}
		text.WriteString(line + "\n")
		words, err := canonicalPhrase(text.String())
		if e, ok := errors.AsType[*deeplink.SheetError](err); !ok || e.Count >= deeplink.SheetWords {
			return words, badSheet(err)
		}
	}
}

// ReadWhole reads a file, and fails if it is larger than maxBytes.
func ReadWhole(file string, maxBytes int64) ([]byte, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, &Failure{Exit: ExitMissing, Code: "no_file", Message: err.Error()}
	}
	defer f.Close()
	raw, err := io.ReadAll(io.LimitReader(f, maxBytes+1))
	if err == nil && int64(len(raw)) > maxBytes {
		err = UsageError("%s is larger than %d KiB", Shorten(file), maxBytes>>10)
	}
	return raw, err
}

// canonicalPhrase validates the recovery phrase in text, and returns it as one line of complete
// words.
func canonicalPhrase(text string) (string, error) {
	secret, err := deeplink.ReadSheet(text)
	if err != nil {
		return "", err
	}
	return deeplink.SheetFrom(secret), nil
}

// badSheet converts an error in a recovery phrase to a Failure, which names the wrong word if
// there is one.
func badSheet(err error) error {
	if err == nil {
		return nil
	}
	f := &Failure{Exit: ExitRefused, Code: "bad_words", Message: err.Error(), Hint: "check each word against the recovery sheet; the first four letters are enough"}
	if e, ok := errors.AsType[*deeplink.SheetError](err); ok && e.Place > 0 {
		f.Message = fmt.Sprintf("word %d, %q, is not in the recovery word list", e.Place, Shorten(e.Word))
	}
	return f
}
