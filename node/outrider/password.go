package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"outrider/mesh/identity/kdf"
	"outrider/offline/deeplink"
	"outrider/offline/typed"
)

// passwordMax is the longest password taken, in bytes, as at the API.
const passwordMax = 1024

func passwordFlag(c *cobra.Command, dst *string, name, what string) {
	c.Flags().StringVar(dst, name, "", "read "+what+" from the first line of this file; - is standard input")
}

// password reads a password that was chosen before, from a file or on the
// terminal without echo. It is never taken from the command line, which other
// users of the machine can see.
func (a *app) password(ctx context.Context, file, prompt string) ([]byte, error) {
	line, err := a.passwordLine(ctx, file, prompt)
	if err != nil {
		return nil, err
	}
	return kdf.AnyOf(line.OldPassword()...), nil
}

// passwordLine is the line that holds a password.
func (a *app) passwordLine(ctx context.Context, file, prompt string) (line typed.Line, err error) {
	switch file {
	case "":
		var raw []byte
		raw, err = a.prompt(ctx, prompt, false)
		line = typed.OneLine(raw)
		if len(raw) > passwordMax {
			err = typed.ErrLong
		}
	case "-":
		line, err = a.lines().Next(passwordMax)
	default:
		f, ferr := os.Open(file)
		if ferr != nil {
			return line, &failure{exit: exitUsage, code: "no_password_file", message: "password file: " + ferr.Error()}
		}
		defer f.Close()
		line, err = typed.NewLines(f).Next(passwordMax)
	}
	text, bad := line.Text()
	switch {
	case errors.Is(err, typed.ErrLong):
		return line, usageError("the password is longer than %d bytes", passwordMax)
	case err != nil && !errors.Is(err, io.EOF):
		return line, err
	case text == "" && bad == nil:
		return line, usageError("the password is empty")
	}
	return line, nil
}

// codeWeak is the API's code of a password that is too short.
const codeWeak = "weak_password"

// newPassword is password for one that is being chosen: one that is too easy
// to guess, or that nobody could type again, is refused at once, and on a
// terminal it is asked for twice.
func (a *app) newPassword(ctx context.Context, file, prompt string) ([]byte, error) {
	line, err := a.passwordLine(ctx, file, prompt)
	if err != nil {
		return nil, err
	}
	first, err := line.NewPassword()
	if err != nil {
		return nil, &failure{exit: exitUsage, code: "unclear_password", message: prompt + ": " + err.Error() + "; nothing was changed"}
	}
	if err := deeplink.CheckPassword(first); err != nil {
		return nil, &failure{exit: exitUsage, code: codeWeak, message: prompt + ": " + err.Error() + "; nothing was changed"}
	}
	if file != "" {
		return first, nil
	}
	again, err := a.passwordLine(ctx, "", "Repeat the password")
	if err != nil {
		return nil, err
	}
	if second, err := again.NewPassword(); err != nil || !bytes.Equal(first, second) {
		return nil, usageError("the two passwords differ; nothing was changed")
	}
	return first, nil
}

// lines reads standard input line by line, so that a link and passwords can come
// one after the other.
func (a *app) lines() *typed.Lines {
	l, ok := a.in.(*typed.Lines)
	if !ok {
		l = typed.NewLines(a.in)
		a.in = l
	}
	return l
}

// askLine prompts on the controlling terminal with echo, for what is no secret
// by itself.
func (a *app) askLine(ctx context.Context, prompt string) ([]byte, error) {
	return a.prompt(ctx, prompt, true)
}

// terminalLine reads a line of a terminal, of up to 4 KiB (termios(3), canonical
// mode). It leaves the terminal's state alone: when the prompt is interrupted
// another has restored that already.
func terminalLine(fd int) ([]byte, error) {
	line := make([]byte, 4096)
	for {
		n, err := unix.Read(fd, line)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err == nil && n == 0 {
			err = io.EOF
		}
		return bytes.TrimRight(line[:max(n, 0)], "\r\n"), err
	}
}

// prompt asks on the controlling terminal, also when standard input is a pipe.
func (a *app) prompt(ctx context.Context, prompt string, echo bool) ([]byte, error) {
	tty, err := os.OpenFile("/dev/tty", os.O_RDWR, 0)
	if err != nil {
		return nil, &failure{exit: exitUsage, code: "no_terminal", message: "there is no terminal to ask for a password on", hint: "use --password-file (- reads standard input)"}
	}
	defer tty.Close()
	fd := int(tty.Fd())
	before, err := term.GetState(fd)
	if err != nil {
		return nil, fmt.Errorf("ask for the password: %w", err)
	}
	if !echo { // before the question, so that a fast answer is not shown either
		if err := noEcho(fd); err != nil {
			return nil, fmt.Errorf("ask for the password: %w", err)
		}
		defer term.Restore(fd, before)
	}
	fmt.Fprintf(tty, "%s: ", clean(prompt))
	type line struct {
		p   []byte
		err error
	}
	got := make(chan line, 1)
	go func() {
		p, err := terminalLine(fd)
		got <- line{p, err}
	}()
	select {
	case l := <-got:
		fmt.Fprintln(tty)
		if l.err != nil {
			return nil, &failure{exit: exitUsage, code: "no_password", message: "nothing was given for: " + prompt}
		}
		return l.p, nil
	case <-ctx.Done(): // the reader above ends with the process
		err := term.Restore(fd, before)
		fmt.Fprintln(tty)
		return nil, errors.Join(&failure{exit: exitFailed, code: "interrupted", message: "interrupted"}, err)
	}
}

// noEcho stops a terminal from showing what is typed (termios(3)).
func noEcho(fd int) error {
	t, err := unix.IoctlGetTermios(fd, unix.TCGETS)
	if err != nil {
		return err
	}
	t.Lflag = t.Lflag&^unix.ECHO | unix.ICANON | unix.ISIG
	t.Iflag |= unix.ICRNL
	return unix.IoctlSetTermios(fd, unix.TCSETS, t)
}
