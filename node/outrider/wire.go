package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"outrider/mesh/identity"
	"outrider/node"
	"outrider/node/admin"
	"outrider/node/api"
	"outrider/node/api/wire"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/outrider/internal/setup"
	"outrider/node/web"
	"outrider/offline/deeplink"
)

// local does on the node's folder itself what the verbs ask, while no node
// runs there.
type local struct{}

func (local) Init(_ context.Context, dir string) (nodeInfo, error) {
	if err := asOwner(dir); err != nil {
		return nodeInfo{}, setupError(err)
	}
	h, err := node.Init(dir)
	if err != nil {
		return nodeInfo{}, setupError(err)
	}
	defer h.Close()
	sample := filepath.Join(dir, config.FileName)
	if _, err := os.Lstat(sample); errors.Is(err, os.ErrNotExist) {
		if err := os.WriteFile(sample, []byte(config.Sample()), 0o640); err != nil {
			return nodeInfo{}, setupError(err)
		}
	}
	return nodeInfo{Node: h.ID().String(), Dir: dir}, nil
}

// withHome opens the folder for one verb.
func withHome(dir string, use func(*home.Home) error) error {
	if err := asOwner(dir); err != nil {
		return setupError(err)
	}
	h, err := node.OpenHome(dir)
	if err != nil {
		return setupError(err)
	}
	defer h.Close()
	return setupError(use(h))
}

func (local) CreateNetwork(ctx context.Context, dir, name, preset string, password []byte) (info networkInfo, err error) {
	return info, withHome(dir, func(h *home.Home) error {
		p, err := identity.ParsePreset(preset)
		if err != nil {
			return err
		}
		root, err := admin.Of(h).CreateNetwork(ctx, name, p, password)
		if err != nil {
			return err
		}
		info = networkInfo{Network: root.ID().String(), Name: root.Name(), Preset: root.Preset().String(), Fingerprint: deeplink.Fingerprint(root.ID())}
		return nil
	})
}

func (local) AddUser(ctx context.Context, dir string, u wire.NewUser) (inv invitation, err error) {
	return inv, withHome(dir, func(h *home.Home) error {
		c, err := config.Load(filepath.Join(dir, config.FileName))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		q := api.NewUser{
			Name: u.Name, Roles: u.Roles, Here: u.Here, Again: u.Again,
			Password: []byte(u.Password), AdminPassword: []byte(u.AdminPassword), Addrs: u.Addrs,
		}
		if u.TTLS != nil {
			q.TTL = time.Duration(*u.TTLS) * time.Second
		}
		a, err := node.AddUser(ctx, h, c, q)
		if err != nil {
			return err
		}
		inv = invitation{Name: a.Name, Link: a.Link, PageLink: a.PageLink, Password: a.Password, Expires: a.Expires, Addrs: a.Addrs}
		if !a.User.IsZero() {
			inv.User = a.User.String()
		}
		return nil
	})
}

func localBatches(dir string, do func(issueBatch) error) error {
	return withHome(dir, func(h *home.Home) error {
		c, err := config.Load(filepath.Join(dir, config.FileName))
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
		return setupError(err)
	}
	return setupError(errors.Join(can(admin.Keys{Home: h}), h.Close()))
}

func (local) Join(ctx context.Context, dir string, j wire.Join) (done joined, err error) {
	return done, withHome(dir, func(h *home.Home) error {
		r, err := node.Join(ctx, h, api.NewJoin{Link: j.Link, Password: []byte(j.Password), UserPassword: []byte(j.UserPassword)})
		if err != nil {
			return err
		}
		done = joined{User: r.User.String(), Name: r.Name, Reached: r.Reached, Hint: r.Hint}
		done.Network.ID, done.Network.Name = r.Network.String(), r.NetworkName
		return nil
	})
}

func (local) SetLink(_ context.Context, dir, id string, up bool) error {
	peer, err := identity.ParseNodeID(id)
	if err != nil {
		return err
	}
	return withHome(dir, func(h *home.Home) error { return h.SetBlocked(peer, !up) })
}

func (local) Up(ctx context.Context, o upOptions, ready func(upInfo)) error {
	return withHome(o.Dir, func(h *home.Home) error {
		defer keepTraces(&o)()
		n := node.New(node.Options{Home: h, Config: o.Config, Version: o.Version, Web: web.Handler(), Log: o.Log, Box: o.Box})
		return n.Run(ctx, func(r node.Ready) {
			ready(upInfo{Node: r.Node.String(), Network: r.Network, Socket: r.Socket, Pages: r.Pages})
		})
	})
}

// codeNoNode is the code of a folder without a node.
const codeNoNode = "no_node"

// joinFirst is what a node without a network is told.
const joinFirst = "outrider network create NAME, or outrider join"

// setupErrors are what a person can mend, with the command that does.
var setupErrors = []struct {
	is   error
	exit exitCode
	code string
	next string
}{
	{home.ErrNotInitialised, exitMissing, codeNoNode, "outrider init"},
	{home.ErrStateLost, exitSetup, "state_lost", ""},
	{home.ErrInitialised, exitConflict, "exists", "outrider up"},
	{setup.ErrDone, exitConflict, "exists", "outrider status"},
	{setup.ErrNoPlan, exitMissing, "no_file", "outrider help unattended"},
	{home.ErrNoNetwork, exitSetup, "no_network", joinFirst},
	{home.ErrHasNetwork, exitConflict, "has_network", "outrider status"},
	{home.ErrAtWork, exitConflict, "at_work", ""},
	{home.ErrRunning, exitConflict, "running", "outrider status"},
	{admin.ErrLoopback, exitSetup, "loopback", "outrider user add NAME --address ADDRESS"},
	{deeplink.ErrPassword, exitRefused, "bad_password", ""},
	{deeplink.ErrExpired, exitRefused, "link_expired", ""},
	{deeplink.ErrIssuer, exitRefused, "link_issuer", ""},
	{deeplink.ErrDamaged, exitUsage, "link_damaged", ""},
	{deeplink.ErrVersion, exitUsage, "link_version", ""},
	{deeplink.ErrWeakPassword, exitUsage, codeWeak, ""},
}

// setupError gives an error of the node's folder its exit code and the next
// command.
func setupError(err error) error {
	var f *failure
	if err == nil || errors.As(err, &f) {
		return err
	}
	for _, e := range setupErrors {
		if errors.Is(err, e.is) {
			return &failure{exit: e.exit, code: e.code, message: api.Sentence(err), next: e.next}
		}
	}
	if status, code, hint, ok := api.Classified(err); ok { // as the running node answers
		return &failure{exit: exitFor(status, code), code: code, message: api.Sentence(err), hint: hint}
	}
	return &failure{exit: exitSetup, code: "setup", message: api.Sentence(err)}
}
