package main

import (
	"bufio"
	"context"
	"errors"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"outrider/node/home"
	"outrider/offline/deeplink"
)

func openCmd(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "open LINK",
		Short: "Explain what to do with an outrider:// link",
		Long: `Open is the desktop's handler for outrider:// links. It prints the command to
run and changes nothing. Only "outrider join" uses a join link, and only
"outrider policy apply" applies a policy link.`,
		Example:     "  outrider open 'outrider://c/#...'",
		Args:        cobra.ExactArgs(1),
		Annotations: exits(),
		RunE: func(cmd *cobra.Command, args []string) error {
			err := openLink(a, args[0])
			if err != nil && !a.json { // said before the window closes
				err = &failure{exit: exitCode(a.report(err)), said: true}
			}
			if !a.json {
				holdWindow(cmd.Context(), a)
			}
			return err
		},
	}
}

// openLink explains a link without opening it.
func openLink(a *app, link string) error {
	frame, err := deeplink.DecodeLink(link)
	if err != nil {
		f := &failure{exit: exitUsage, code: "link_damaged", message: "this is not a complete Outrider link", hint: "ask for it again, as a file or as a QR code"}
		if errors.Is(err, deeplink.ErrVersion) {
			f.code, f.hint = "link_version", "it needs a newer version of Outrider"
		}
		return f
	}
	link = deeplink.Link(frame) // nothing in it can end a quoted word
	dir, err := a.dir()
	if err != nil {
		return err
	}
	if deeplink.IsUpdate(frame) {
		return openUpdate(a, link, dir)
	}
	here := !errors.Is(home.Find(dir), home.ErrNotInitialised)
	if a.json {
		return a.emit(map[string]any{"link": link, "dir": dir, "node_here": here, "next": "outrider join"})
	}
	a.printf("This join link adds a machine and one user to an Outrider network. It works\nonce, and only with its password.\n\n")
	if here {
		a.printf("The user would be added to the node in %s.", clean(dir))
	} else {
		a.printf("There is no node in %s yet; join creates one.", clean(dir))
	}
	a.printf(" To do that, type:\n\n  %s '%s'\n\n", a.inDir("outrider join"), clean(link))
	return a.werr
}

// openUpdate explains a signed config.
func openUpdate(a *app, link, dir string) error {
	if a.json {
		return a.emit(map[string]any{"link": link, "dir": dir, "next": "outrider policy apply"})
	}
	a.printf("This is a policy link: it holds an admin's rules for the users of a network,\nand works only on nodes that are already in that network.\n\n")
	a.printf("To see what it would change on the node in %s, and then to apply it, type:\n\n", clean(dir))
	a.printf("  %s '%s'\n  %s '%s'\n\n", a.inDir("outrider policy show"), clean(link), a.inDir("outrider policy apply"), clean(link))
	return a.werr
}

// holdWindow waits for Enter, or Ctrl-C, where a desktop opened a terminal only
// for us.
func holdWindow(ctx context.Context, a *app) {
	in, ok := a.in.(*os.File)
	out, ok2 := a.out.(*os.File)
	if !ok || !ok2 || !term.IsTerminal(int(in.Fd())) || !term.IsTerminal(int(out.Fd())) {
		return
	}
	a.printf("Press Enter to close this.\n")
	entered := make(chan struct{})
	go func() { // ends with the process at the latest
		_, _ = bufio.NewReader(in).ReadString('\n') // whatever ends it ends us
		close(entered)
	}()
	select {
	case <-entered:
	case <-ctx.Done():
	}
}
