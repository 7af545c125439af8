package main

import (
	"context"
	"errors"
	"path/filepath"
	"sync"
	"time"

	"outrider/field-tests/scenario"
)

// finishLimit is how long the demo waits at its end for the unit's last deliveries.
const finishLimit = time.Minute

// A visit is the interactive part of the demo: the unit, its users' work and the page.
type visit struct {
	unit   unit
	patrol *patrol
	site   *site

	stopWork context.CancelFunc
	working  sync.WaitGroup
}

// startVisit prints the addresses as soon as the logins work, and returns when the page is ready.
func startVisit(ctx context.Context, o options, out *narrator) (*visit, error) {
	work, stopWork := context.WithCancel(ctx)
	v := &visit{stopWork: stopWork}
	limited, cancel := context.WithTimeout(ctx, o.limit)
	defer cancel()
	if err := v.start(limited, o, out); err != nil {
		return nil, errors.Join(err, v.close())
	}
	v.working.Go(func() { v.patrol.work(work) })
	return v, nil
}

func (v *visit) start(ctx context.Context, o options, out *narrator) (err error) {
	out.say("Starting a unit of three nodes on this machine.")
	if err := v.unit.start(ctx, filepath.Join(o.dir, "unit"), o.bin); err != nil {
		return err
	}
	v.site, err = listenSite(&v.unit)
	if err != nil {
		return err
	}
	out.say("\n  Open %s to watch it, write to it and cut its links.\n", v.site.url)
	out.say("Or log in to one node per browser, with the password: %s", scenario.UserPassword)
	for _, m := range v.unit.members {
		out.say("  %-11s %s  as %s", capital(m.Name), m.PageURL(), m.user)
	}
	v.patrol, err = startPatrol(ctx, v.unit.members)
	if err != nil {
		return err
	}
	return v.site.serve(ctx, v.patrol)
}

// finish restores the links at full speed, and waits until all that the demo sent has arrived.
func (v *visit) finish(ctx context.Context) error {
	v.site.close() // so that nobody cuts a link again
	if err := v.unit.openLinks(ctx); err != nil {
		return err
	}
	return v.patrol.ledger.await(ctx)
}

func (v *visit) close() error {
	v.stopWork()
	v.working.Wait()
	if v.site != nil {
		v.site.close()
	}
	return v.unit.close()
}
