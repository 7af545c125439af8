package core

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"outrider/field-tests/scenario"
)

// Units is a test fixture of two nodes of one network that have no direct link. They were
// introduced to each other with a USB drive. Each reaches the core (the relay servers) through
// its own Backhaul, a proxy that can be cut.
type Units struct {
	Core               *Core
	Alpha, Bravo       *scenario.Box       // their users are alice and bob
	AlphaWay, BravoWay *Backhaul           // each node's link to the core
	Settings           map[string]Settings // for "unit-a" and "unit-b"; the addresses bypass the Backhauls
}

// Apart creates and enrols both nodes below dir, without a core, and leaves them stopped. Call
// Close on the result even after an error.
func Apart(ctx context.Context, bin, dir string) (u *Units, err error) {
	u = &Units{Settings: map[string]Settings{}}
	for _, b := range []struct {
		box      **scenario.Box
		name, ip string
	}{{&u.Alpha, "alpha", "127.0.0.1"}, {&u.Bravo, "bravo", "127.0.0.2"}} {
		if *b.box, err = scenario.NewBox(dir, b.name, bin, b.ip); err != nil {
			return u, err
		}
		if _, err = (*b.box).Init(ctx); err != nil {
			return u, err
		}
		if err = (*b.box).Configure("lan", "\n[store]\nfree_floor_mb = 16\n"); err != nil {
			return u, err
		}
	}
	return u, u.enrol(ctx, filepath.Join(dir, "stick"))
}

// NewUnits is like Apart, but also starts a core and configures both nodes to use it. The nodes
// are not started.
func NewUnits(ctx context.Context, bin, dir string) (*Units, error) {
	u, err := Apart(ctx, bin, dir)
	if err != nil {
		return u, err
	}
	if u.Core, err = Start(ctx, bin, filepath.Join(dir, "core")); err != nil {
		return u, err
	}
	for _, b := range []struct {
		name string
		box  *scenario.Box
		way  **Backhaul
	}{{"unit-a", u.Alpha, &u.AlphaWay}, {"unit-b", u.Bravo, &u.BravoWay}} {
		s, err := u.Core.Add(ctx, b.name)
		if err != nil {
			return u, err
		}
		u.Settings[b.name] = s
		if *b.way, err = NewBackhaul(s.Servers); err != nil {
			return u, err
		}
		s.Servers = (*b.way).Addrs
		if err := b.box.Append(s.TOML()); err != nil {
			return u, err
		}
	}
	return u, nil
}

// enrol joins both nodes into a network, and syncs each with the USB drive in the directory stick.
func (u *Units) enrol(ctx context.Context, stick string) error {
	if err := errors.Join(os.Mkdir(stick, 0o700), u.Alpha.CreateNetwork(ctx, "eagle"), u.Alpha.HostUser(ctx, "alice")); err != nil {
		return err
	}
	inv, err := u.Alpha.Invite(ctx, "bob", u.Bravo.GossipAddr()) // its own address, so that Bravo discovers no peer
	if err != nil {
		return err
	}
	if err := errors.Join(u.Bravo.Join(ctx, inv), u.Alpha.Up(ctx), u.Bravo.Up(ctx)); err != nil {
		return err
	}
	for _, b := range []*scenario.Box{u.Alpha, u.Bravo} {
		if _, err := b.CLI(ctx, "", "--json", "carry", stick); err != nil {
			return err
		}
	}
	return errors.Join(u.Alpha.Stop(), u.Bravo.Stop())
}

// Raise starts both nodes, logs their users in, and waits until each has the other user's keys.
func (u *Units) Raise(ctx context.Context) error {
	if err := errors.Join(u.Alpha.Up(ctx), u.Bravo.Up(ctx), Enter(ctx, u.Alpha, "alice"), Enter(ctx, u.Bravo, "bob")); err != nil {
		return err
	}
	for box, name := range map[*scenario.Box]string{u.Alpha: "bob", u.Bravo: "alice"} {
		err := scenario.Poll(ctx, "the keys of "+name+" to come through the core", func() (bool, error) {
			users, err := box.API.Users(ctx)
			for _, p := range users {
				if p.Name == name && p.HasKeys {
					return true, nil
				}
			}
			return false, err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Enter logs a user in, retrying until the node knows the name.
func Enter(ctx context.Context, b *scenario.Box, name string) error {
	return scenario.Poll(ctx, name+" to log in", func() (bool, error) {
		_, err := b.API.Login(ctx, name, scenario.UserPassword)
		return err == nil, err
	})
}

// Close kills both nodes and stops the Backhauls and the core.
func (u *Units) Close() (err error) {
	for _, b := range []*scenario.Box{u.Alpha, u.Bravo} {
		if b != nil {
			b.Kill()
		}
	}
	for _, w := range []*Backhaul{u.AlphaWay, u.BravoWay} {
		if w != nil {
			err = errors.Join(err, w.Close())
		}
	}
	if u.Core != nil {
		err = errors.Join(err, u.Core.Stop())
	}
	return err
}
