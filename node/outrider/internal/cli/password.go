package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"outrider/mesh/identity/kdf"
	"outrider/offline/deeplink"
	"outrider/offline/typed"
)

// passwordMax is the longest password taken, in bytes, as at the API.
const passwordMax = 1024

func PasswordFlag(c *cobra.Command, dst *string, name, what string) {
	c.Flags().StringVar(dst, name, "", "read "+what+" from the first line of this file; - is standard input")
	_ = c.Flags().SetAnnotation(name, passwordAnnotation, []string{what}) // fails only for an unknown flag
}

const passwordAnnotation = "password"

// SuggestPasswordFlags names the password flags that a command was not given, if it failed for lack
// of a terminal.
func SuggestPasswordFlags(cmd *cobra.Command, err error) {
	failure, ok := errors.AsType[*Failure](err)
	if !ok || failure.Code != "no_terminal" {
		return
	}
	var flags []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if what := f.Annotations[passwordAnnotation]; what != nil && !f.Changed {
			flags = append(flags, "--"+f.Name+" for "+what[0])
		}
	})
	if flags != nil {
		failure.Hint = "use " + strings.Join(flags, ", and ") + "; - reads standard input"
	}
}

// Password reads a password that was chosen before, from a file or on the
// terminal without echo. It is never taken from the command line, which other
// users of the machine can see.
func (a *App) Password(ctx context.Context, file, prompt string) ([]byte, error) {
	line, err := a.PasswordLine(ctx, file, prompt)
	if err != nil {
		return nil, err
	}
	return kdf.AnyOf(line.OldPassword()...), nil
}

// PasswordLine is the line that holds a password.
func (a *App) PasswordLine(ctx context.Context, file, prompt string) (line typed.Line, err error) {
	switch file {
	case "":
		var raw []byte
		raw, err = a.Prompt(ctx, prompt, false)
		line = typed.OneLine(raw)
		if len(raw) > passwordMax {
			err = typed.ErrLong
		}
	case "-":
		line, err = a.Lines().Next(passwordMax)
	default:
		f, ferr := os.Open(file)
		if ferr != nil {
			return line, &Failure{Exit: ExitUsage, Code: "no_password_file", Message: "password file: " + ferr.Error()}
		}
		defer f.Close()
		line, err = typed.NewLines(f).Next(passwordMax)
	}
	text, bad := line.Text()
	switch {
	case errors.Is(err, typed.ErrLong):
		return line, UsageError("the password is longer than %d bytes", passwordMax)
	case err != nil && !errors.Is(err, io.EOF):
		return line, err
	case text == "" && bad == nil:
		return line, UsageError("the password is empty")
	}
	return line, nil
}

// CodeWeak is the API's code of a password that is too short.
const CodeWeak = "weak_password"

// NewPassword is password for one that is being chosen: one that is too easy
// to guess, or that nobody could type again, is refused at once, and on a
// terminal it is asked for twice.
func (a *App) NewPassword(ctx context.Context, file, prompt string) ([]byte, error) {
	line, err := a.PasswordLine(ctx, file, prompt)
	if err != nil {
		return nil, err
	}
	first, err := line.NewPassword()
	if err != nil {
		return nil, &Failure{Exit: ExitUsage, Code: "unclear_password", Message: prompt + ": " + err.Error() + "; nothing was changed"}
	}
	if err := deeplink.CheckPassword(first); err != nil {
		return nil, &Failure{Exit: ExitUsage, Code: CodeWeak, Message: prompt + ": " + err.Error() + "; nothing was changed"}
	}
	if file != "" {
		return first, nil
	}
	again, err := a.PasswordLine(ctx, "", "Repeat the password")
	if err != nil {
		return nil, err
	}
	if second, err := again.NewPassword(); err != nil || !bytes.Equal(first, second) {
		return nil, UsageError("the two passwords differ; nothing was changed")
	}
	return first, nil
}

// Lines reads standard input line by line, so that a link and passwords can come
// one after the other.
func (a *App) Lines() *typed.Lines {
	l, ok := a.In.(*typed.Lines)
	if !ok {
		l = typed.NewLines(a.In)
		a.In = l
	}
	return l
}

// AskLine prompts on the controlling terminal with echo, for what is no secret
// by itself.
func (a *App) AskLine(ctx context.Context, prompt string) ([]byte, error) {
	return a.Prompt(ctx, prompt, true)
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

// Prompt asks on the controlling terminal, also when standard input is a pipe.
func (a *App) Prompt(ctx context.Context, prompt string, echo bool) ([]byte, error) {
	tty, err := os.OpenFile("/dev/tty", os.O_RDWR, 0)
	if err != nil {
		return nil, &Failure{Exit: ExitUsage, Code: "no_terminal", Message: "there is no terminal to ask for a password on", Hint: "use --password-file (- reads standard input)"}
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
	fmt.Fprintf(tty, "%s: ", Clean(prompt))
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
			return nil, &Failure{Exit: ExitUsage, Code: "no_password", Message: "nothing was given for: " + prompt}
		}
		return l.p, nil
	case <-ctx.Done(): // the reader above ends with the process
		err := term.Restore(fd, before)
		fmt.Fprintln(tty)
		return nil, errors.Join(&Failure{Exit: ExitFailed, Code: "interrupted", Message: "interrupted"}, err)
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
