package nodecmd

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api/listen"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/datadir"
	"outrider/node/outrider/internal/hotspot"
	"outrider/node/outrider/internal/provision"
)

// redirectLife is how long a redirector that systemd started keeps its memory. The socket stays open.
const redirectLife = time.Minute

func redirectCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "redirect ADDRESS",
		Short: "Lead browsers from the bare address to the web app",
		Long: `Redirect listens on ADDRESS and sends browsers to the web app's port. On port
80, people then need only type the node's address. It is a separate process
because the node may not open that port. The Debian package starts it on demand,
through outrider-http.socket.`,
		Example:     "  outrider web redirect :80",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			return provision.Explain(serveRedirect(cmd.Context(), a, args[0]))
		},
	}
}

func serveRedirect(ctx context.Context, a *cli.App, address string) error {
	dir, err := a.Dir()
	if err != nil {
		return err
	}
	c, _, err := datadir.LoadSettings(a, "")
	if err != nil {
		return err
	}
	var l net.Listener
	if a.Env("LISTEN_PID") == strconv.Itoa(os.Getpid()) { // sd_listen_fds(3)
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, redirectLife)
		defer cancel()
		l, err = net.FileListener(os.NewFile(3, "socket"))
	} else {
		l, err = net.Listen("tcp", address)
	}
	if err != nil {
		return err
	}
	defer l.Close()
	if err := datadir.AsOwner(dir); err != nil {
		return err
	}
	if a.JSON {
		_ = a.Emit(map[string]string{"listen": l.Addr().String()}) // a lost line is kept in a.WriteErr
	}
	port := strconv.Itoa(int(c.PagePort()))
	redirect := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Still plain HTTP: the node knows whether the browser needs its CA first.
		to := url.URL{Scheme: "http", Host: r.Host, Path: r.URL.Path, RawQuery: r.URL.RawQuery}
		to.Host = net.JoinHostPort(to.Hostname(), port)
		w.Header().Set("Connection", "close")
		http.Redirect(w, r, to.String(), http.StatusFound)
	})
	return listen.Listeners{Pages: []listen.Page{{Listener: l}}}.Serve(ctx, hotspot.AnswerChecks(redirect))
}
