package chatcmd

import (
	"context"
	"net/http"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

// reading marks received messages as read when a person has seen them.
type reading struct{ mark, keep bool }

func (r *reading) add(c *cobra.Command) {
	c.Flags().BoolVar(&r.mark, "read", false, "mark the shown messages as read (the default on a terminal, but not with --json or in a pipe)")
	c.Flags().BoolVar(&r.keep, "keep-unread", false, "mark nothing as read")
}

// seen tells whether somebody reads what is printed.
func (r reading) seen(a *cli.App) (bool, error) {
	if r.mark && r.keep {
		return false, cli.UsageError("--read and --keep-unread exclude each other")
	}
	f, ok := a.Out.(*os.File)
	return r.mark || !r.keep && !a.JSON && ok && term.IsTerminal(int(f.Fd())), nil
}

// tell says to the node, and so to their authors, that messages were read, and
// starts their burn times. What was shown in part only stays unread.
func (r reading) tell(ctx context.Context, a *cli.App, c *cli.Client, ms []wire.Message, whole bool) error {
	cut := 0
	for _, m := range ms {
		switch {
		case m.Outgoing || !m.Unread || m.Withheld != "":
		case !whole && !a.JSON && cli.Shorten(m.Words()) != m.Words():
			cut++
		default:
			if _, err := c.Call(ctx, http.MethodPost, "/v1/messages/"+m.ID+"/read", nil, nil); err != nil {
				return err
			}
		}
	}
	if cut > 0 && !a.JSON {
		a.Printf("%s truncated and still unread: outrider message show MESSAGE\n", cli.Plural(cut, "message is", "messages are"))
	}
	return a.WriteErr
}
