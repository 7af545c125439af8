// Demo shows Outrider at work on this machine. It has two parts, each with its own network.
//
// The unit is for the visitor: three nodes in a row, whose users chat, move and send a file. One
// page shows their web apps side by side, and cuts and restores their links. It runs until Ctrl-C.
//
// The tour is a script (see steps) that checks one feature after another, and prints each result.
//
// The exit code is 1 unless the tour was completed and all that the demo sent was delivered.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"
)

// options are the command's flags.
type options struct {
	bin, dir     string
	limit        time.Duration
	withoutBravo bool
	exit         bool
	verbose      bool
	noBrowser    bool
}

func main() {
	var o options
	flag.StringVar(&o.bin, "bin", "bin/outrider", "the outrider binary")
	flag.StringVar(&o.dir, "dir", "", "folder for the nodes and "+eventsFile+" (default: a new one, removed at the end)")
	flag.BoolVar(&o.withoutBravo, "without-bravo", false, "run only the tour, and do not start Bravo: nothing can arrive")
	flag.BoolVar(&o.exit, "exit", false, "end after the summary instead of staying up, and open no browser")
	flag.DurationVar(&o.limit, "limit", 5*time.Minute, "give up if the start or the tour takes this long")
	flag.BoolVar(&o.verbose, "v", false, "print every event of the tour")
	flag.BoolVar(&o.noBrowser, "no-browser", false, "do not open a browser")
	flag.Parse()
	if err := run(o); err != nil {
		complain(err)
		os.Exit(1)
	}
}

func run(o options) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir, remove, err := folder(o.dir)
	if err != nil {
		return err
	}
	defer remove()
	o.dir = dir
	o.bin, err = filepath.Abs(o.bin)
	if err != nil {
		return err
	}
	out := &narrator{out: os.Stdout, verbose: o.verbose}
	if o.withoutBravo {
		return explainInterrupt(ctx, tour(ctx, o, out))
	}
	return show(ctx, o, out)
}

// show starts the unit, plays the tour, and waits for Ctrl-C.
func show(ctx context.Context, o options, out *narrator) error {
	v, err := startVisit(ctx, o, out)
	if err != nil {
		return explainInterrupt(ctx, err)
	}
	defer func() { complain(v.close()) }()
	if !o.exit && !o.noBrowser {
		complain(openBrowser(v.site.url))
	}
	if err := tour(ctx, o, out); err != nil {
		return explainInterrupt(ctx, err)
	}
	if !o.exit {
		out.say("The tour is over. The unit stays at %s until Ctrl-C.", v.site.url)
		<-ctx.Done()
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), finishLimit)
	defer cancel()
	out.say("\nRestoring the unit's links to deliver what still waits.")
	if err := v.finish(last); err != nil {
		return err
	}
	out.say("Everything that the demo sent was delivered.")
	return nil
}

// explainInterrupt replaces an error that Ctrl-C has caused.
func explainInterrupt(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return errors.New("stopped before the end of the tour")
	}
	return err
}

// complain prints err unless it is nil.
func complain(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "demo:", err)
	}
}

// folder creates the parent of the nodes' data directories: dir, or if that is empty a
// temporary directory, which remove deletes.
func folder(dir string) (parent string, remove func(), err error) {
	if dir != "" {
		return dir, func() {}, os.MkdirAll(dir, 0o750)
	}
	parent, err = os.MkdirTemp("", "outrider-demo-")
	return parent, func() { _ = os.RemoveAll(parent) }, err
}
