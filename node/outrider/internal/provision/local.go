package provision

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"time"

	"outrider/mesh/identity"
	"outrider/node"
	"outrider/node/admin"
	"outrider/node/api"
	"outrider/node/api/wire"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/internal/base/layout"
	"outrider/node/outrider/internal/datadir"
	"outrider/node/report"
	"outrider/node/web"
	"outrider/offline/deeplink"
)

// local does on the node's folder itself what the verbs ask, while no node
// runs there.
type local struct{}

func (local) Init(_ context.Context, dir string) (NodeInfo, error) {
	if err := datadir.AsOwner(dir); err != nil {
		return NodeInfo{}, Explain(err)
	}
	h, err := node.Init(dir)
	if err != nil {
		return NodeInfo{}, Explain(err)
	}
	defer h.Close()
	sample := layout.Path(dir, config.FileName)
	if _, err := os.Lstat(sample); errors.Is(err, os.ErrNotExist) {
		if err := os.WriteFile(sample, []byte(config.Sample()), 0o640); err != nil {
			return NodeInfo{}, Explain(err)
		}
	}
	return NodeInfo{Node: h.ID().String(), Dir: dir}, nil
}

// WithHome opens the folder for one verb.
func WithHome(dir string, use func(*home.Home) error) error {
	if err := datadir.AsOwner(dir); err != nil {
		return Explain(err)
	}
	h, err := node.OpenHome(dir)
	if err != nil {
		return Explain(err)
	}
	defer h.Close()
	return Explain(use(h))
}

func (local) CreateNetwork(ctx context.Context, dir, name, preset string, password []byte) (info NetworkInfo, err error) {
	return info, WithHome(dir, func(h *home.Home) error {
		p, err := identity.ParsePreset(preset)
		if err != nil {
			return err
		}
		root, err := admin.Of(h).CreateNetwork(ctx, name, p, password)
		if err != nil {
			return err
		}
		info = NetworkInfo{Network: root.ID().String(), Name: root.Name(), Preset: root.Preset().String(), Fingerprint: deeplink.Fingerprint(root.ID())}
		return nil
	})
}

func (local) AddUser(ctx context.Context, dir string, u wire.NewUser) (inv Invitation, err error) {
	return inv, WithHome(dir, func(h *home.Home) error {
		c, err := config.Load(layout.Path(dir, config.FileName))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		q := api.NewUser{
			Name: u.Name, Roles: u.Roles, Here: u.Here, Again: u.Again, NoOperate: u.NoOperate,
			Password: []byte(u.Password), AdminPassword: []byte(u.AdminPassword), Addrs: u.Addrs,
		}
		if u.TTLS != nil {
			q.TTL = time.Duration(*u.TTLS) * time.Second
		}
		a, err := node.AddUser(ctx, h, c, q)
		if err != nil {
			return err
		}
		inv = Invitation{Name: a.Name, Link: a.Link, PageLink: a.PageLink, Password: a.Password, Expires: a.Expires, Addrs: a.Addrs, Operates: a.Operates}
		if !a.User.IsZero() {
			inv.User = a.User.String()
		}
		return nil
	})
}

func LocalBatches(dir string, do func(IssueBatch) error) error {
	return WithHome(dir, func(h *home.Home) error {
		c, err := config.Load(layout.Path(dir, config.FileName))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		keys, done, err := node.Inviter(h, c)
		if err != nil {
			return err
		}
		err = do(func(ctx context.Context, q wire.NewUsers) (wire.AddedUsers, error) { return keys.InviteMany(ctx, c, q) })
		return errors.Join(err, done())
	})
}

func (local) CanInvite(dir string) error { return looked(dir, admin.Keys.CanInvite) }

func (local) CanCreate(dir string) error { return looked(dir, admin.Keys.CanCreate) }

// looked asks a folder before anybody is asked for a password.
func looked(dir string, can func(admin.Keys) error) error {
	h, err := node.OpenHome(dir) // as who we are: a password file may be ours alone
	if err != nil {
		return Explain(err)
	}
	return Explain(errors.Join(can(admin.Keys{Home: h}), h.Close()))
}

func (local) Join(ctx context.Context, dir string, j wire.Join) (done Joined, err error) {
	return done, WithHome(dir, func(h *home.Home) error {
		r, err := node.Join(ctx, h, api.NewJoin{Link: j.Link, Password: []byte(j.Password), UserPassword: []byte(j.UserPassword)})
		if err != nil {
			return err
		}
		done = Joined{User: r.User.String(), Name: r.Name, Reached: r.Reached, Hint: r.Hint}
		done.Network.ID, done.Network.Name = r.Network.String(), r.NetworkName
		return nil
	})
}

func (local) SetLink(_ context.Context, dir, id string, up bool) error {
	peer, err := identity.ParseNodeID(id)
	if err != nil {
		return err
	}
	return WithHome(dir, func(h *home.Home) error { return h.SetBlocked(peer, !up) })
}

func (local) Up(ctx context.Context, o UpOptions, ready func(UpInfo)) error {
	return WithHome(o.Dir, func(h *home.Home) error {
		defer keepTraces(&o)()
		n := node.New(node.Options{Home: h, Config: o.Config, Version: o.Version, Web: web.Handler(), Log: o.Log, Box: o.Box, Erase: o.Erase, Around: o.Around})
		return n.Run(ctx, func(r node.Ready) {
			ready(UpInfo{Node: r.Node.String(), Network: r.Network, Socket: r.Socket, Pages: r.Pages})
		})
	})
}

type IssueBatch func(context.Context, wire.NewUsers) (wire.AddedUsers, error)

// keepTraces lets a node that has its folder keep its newest log lines and the
// traces of a crash there. Without room for them the node runs all the same.
func keepTraces(o *UpOptions) (stop func()) {
	var ends []func() error
	if l, err := report.OpenLog(o.Dir); err != nil {
		o.Log.Warn("cannot open the log file", "err", err)
	} else {
		kept := slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelInfo, ReplaceAttr: report.Quiet})
		o.Log = slog.New(slog.NewMultiHandler(o.Log.Handler(), kept))
		ends = append(ends, l.Close)
	}
	if end, err := report.WatchCrashes(o.Dir); err != nil {
		o.Log.Warn("cannot open the crash log", "err", err)
	} else {
		ends = append(ends, end)
	}
	log := o.Log
	return func() {
		for i := len(ends) - 1; i >= 0; i-- {
			if err := ends[i](); err != nil {
				log.Warn("cannot close the log files", "err", err)
			}
		}
	}
}
