package tree

import (
	"bufio"
	"context"
	"errors"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"outrider/node/home"
	"outrider/node/outrider/internal/cli"
	"outrider/offline/deeplink"
)

// openCmd returns "outrider open", the desktop's handler for outrider:// links.
func openCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "open LINK",
		Short: "Explain what to do with an outrider:// link",
		Long: `Open is the desktop's handler for outrider:// links. It prints the command to
run and changes nothing. Only "outrider join" uses a join link, and only
"outrider policy apply" applies a policy link.`,
		Example:     "  outrider open 'outrider://c/#...'",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(),
		RunE: func(cmd *cobra.Command, args []string) error {
			err := openLink(a, args[0])
			if err != nil && !a.JSON { // print the error now, before the window closes
				err = &cli.Failure{Exit: cli.ExitCode(a.Report(err)), Shown: true}
			}
			if !a.JSON {
				holdWindow(cmd.Context(), a)
			}
			return err
		},
	}
}

// openLink prints what kind of link this is, and the command that uses it. It does not decrypt
// the link.
func openLink(a *cli.App, link string) error {
	frame, err := deeplink.DecodeLink(link)
	if err != nil {
		f := &cli.Failure{Exit: cli.ExitUsage, Code: "link_damaged", Message: "this is not a complete Outrider link", Hint: "ask for it again, as a file or as a QR code"}
		if errors.Is(err, deeplink.ErrVersion) {
			f.Code, f.Hint = "link_version", "it needs a newer version of Outrider"
		}
		return f
	}
	link = deeplink.Link(frame) // the canonical form is safe inside shell quotes
	dir, err := a.Dir()
	if err != nil {
		return err
	}
	if deeplink.IsUpdate(frame) {
		return explainPolicyLink(a, link, dir)
	}
	here := !errors.Is(home.Find(dir), home.ErrNotInitialised)
	if a.JSON {
		return a.Emit(map[string]any{"link": link, "dir": dir, "node_here": here, "next": "outrider join"})
	}
	a.Printf("This join link adds a machine and one user to an Outrider network. It works\nonce, and only with its password.\n\n")
	if here {
		a.Printf("The user would be added to the node in %s.", cli.Clean(dir))
	} else {
		a.Printf("There is no node in %s yet; join creates one.", cli.Clean(dir))
	}
	a.Printf(" To do that, type:\n\n  %s '%s'\n\n", a.InDir("outrider join"), cli.Clean(link))
	return a.WriteErr
}

// explainPolicyLink prints the commands that preview and apply a policy link.
func explainPolicyLink(a *cli.App, link, dir string) error {
	if a.JSON {
		return a.Emit(map[string]any{"link": link, "dir": dir, "next": "outrider policy apply"})
	}
	a.Printf("This is a policy link: it holds an admin's rules for the users of a network,\nand works only on nodes that are already in that network.\n\n")
	a.Printf("To see what it would change on the node in %s, and then to apply it, type:\n\n", cli.Clean(dir))
	a.Printf("  %s '%s'\n  %s '%s'\n\n", a.InDir("outrider policy show"), cli.Clean(link), a.InDir("outrider policy apply"), cli.Clean(link))
	return a.WriteErr
}

// holdWindow waits for Enter or Ctrl-C if it runs on a terminal, so that a window that the
// desktop opened for this command stays readable.
func holdWindow(ctx context.Context, a *cli.App) {
	in, ok := a.In.(*os.File)
	out, ok2 := a.Out.(*os.File)
	if !ok || !ok2 || !term.IsTerminal(int(in.Fd())) || !term.IsTerminal(int(out.Fd())) {
		return
	}
	a.Printf("Press Enter to close this.\n")
	entered := make(chan struct{})
	go func() { // may stay blocked until the process exits
		_, _ = bufio.NewReader(in).ReadString('\n') // an error ends the wait too
		close(entered)
	}()
	select {
	case <-entered:
	case <-ctx.Done():
	}
}
