// Outrider is the command of an Outrider node: it runs the node, sets up
// networks and users, and talks to the running node through the Unix socket in
// its data directory. There is no second path into a running node's store.
//
// The commands are in one package per subject under internal, on top of internal/cli;
// internal/tree joins them. The scripts in testdata test all of them with one test program.
package main

import (
	"cmp"
	"context"
	"io"
	"os"
	"os/signal"
	"syscall"

	"outrider/node/internal/base/buildversion"
	"outrider/node/outrider/internal/tree"
)

// version is stamped by make: -X main.version=... A plain go build leaves it empty.
var version string

func main() {
	guardMemory()
	os.Exit(realMain())
}

// realMain runs the command line of this process and returns its exit code.
func realMain() int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr)
}

// run carries out one command line. It is all of the program but the process:
// tests call it with streams of their own.
func run(ctx context.Context, args []string, in io.Reader, out, errw io.Writer) int {
	return tree.Run(ctx, cmp.Or(version, buildversion.Own()), os.Getenv, args, in, out, errw)
}
