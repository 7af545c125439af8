// Package commandtest runs outrider commands inside a test's process, on sockets and links that
// the test provides. Unlike child processes, they can run in virtual time. Call [Redirect]
// once, and then [Run] for each command line.
package commandtest

import (
	"context"
	"io"
	"net"
	"os"
	"path/filepath"

	"outrider/node"
	"outrider/node/fleet/boot"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/provision"
	"outrider/node/outrider/internal/tree"
)

// Redirect makes all later commands of this process reach a node's socket through dial, and
// lets adjust change a node's Config and Around before "up" starts it. Call it once.
func Redirect(dial func(ctx context.Context, socket string) (net.Conn, error), adjust func(*node.Options)) {
	cli.DialSocket = func(ctx context.Context, dir string) (net.Conn, error) {
		return dial(ctx, filepath.Join(dir, cli.SocketName))
	}
	provision.Node = adjusted{provision.Node, adjust}
}

type adjusted struct {
	provision.Provisioner
	adjust func(*node.Options)
}

func (a adjusted) Up(ctx context.Context, up provision.UpOptions, ready func(provision.UpInfo)) error {
	o := node.Options{Config: up.Config}
	a.adjust(&o)
	up.Config, up.Around = o.Config, o.Around
	up.Box.Reexec = nil // it would replace the test's process
	return a.Provisioner.Up(ctx, up, ready)
}

// Run carries out one command line and returns its exit code. "up" runs the node without its
// supervisor, so updates and pushed settings need a real process.
func Run(ctx context.Context, version string, args []string, in io.Reader, out, errw io.Writer) int {
	env := func(name string) string {
		if name == boot.Guarded {
			return boot.Proven
		}
		return os.Getenv(name)
	}
	return tree.Run(ctx, version, env, args, in, out, errw)
}
