package node

import (
	"context"
	"io"
	"log/slog"

	"outrider/mesh/cla/pipe"
	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/home"
	"outrider/node/internal/apierr"
	"outrider/node/internal/release1"
	"outrider/node/rules"
	"outrider/node/stick"
	"outrider/offline/carry"
)

// Names of release 1: see node/COMPATIBILITY.md.

// Deprecated: use package home.
var (
	ErrAtWork         = home.ErrAtWork
	ErrHasNetwork     = home.ErrHasNetwork
	ErrInitialised    = home.ErrInitialised
	ErrNoNetwork      = home.ErrNoNetwork
	ErrNotInitialised = home.ErrNotInitialised
	ErrRunning        = home.ErrRunning
	ErrStateLost      = home.ErrStateLost
)

// Deprecated: use package admin.
var (
	ErrAdminLocked = admin.ErrLocked
	ErrClockWrong  = admin.ErrClockWrong
	ErrLoopback    = admin.ErrLoopback
	ErrRevokeSelf  = admin.ErrRevokeSelf
	ErrTicketTwice = admin.ErrTicketTwice
)

// Deprecated: use package api.
var (
	ErrAdminPassword = apierr.ErrAdminPassword
	ErrNotAdmin      = apierr.ErrNotAdmin
)

// Deprecated: use package rules.
var (
	ErrConfigOlder     = rules.ErrConfigOlder
	ErrConfigWithdrawn = rules.ErrConfigWithdrawn
	ErrNoRootYet       = rules.ErrNoRootYet
)

// Deprecated: use [home.JoinRequest].
type JoinRequest = home.JoinRequest

// Deprecated: use package admin.
type (
	UserLink    = release1.UserLink
	UserRequest = release1.UserRequest
)

// Deprecated: use [home.Locked].
func Locked(dir string) bool { return home.Locked(dir) }

// Deprecated: use [home.Find].
func LookHome(dir string) error { return home.Find(dir) }

// Deprecated: use [admin.Keys.CanCreate].
func CanCreate(h *Home) error { return admin.Of(h).CanCreate() }

// Deprecated: use [admin.Keys.CanInvite].
func CanInvite(h *Home) error { return admin.Of(h).CanInvite() }

// Deprecated: use [stick.Progress].
type CarryProgress = stick.Progress

// Deprecated: use [stick.Result].
type CarryResult struct {
	CarryProgress
	Held           int
	Bytes          int64
	Complete, Full bool
}

// Deprecated: use [stick.Contact].
func CarryContact(ctx context.Context, m *carry.Medium, t stick.CarryTerms, conn pipe.Conn, in io.Reader, log *slog.Logger, progress func(CarryProgress)) (CarryResult, error) {
	r, err := stick.Contact(ctx, m, t, conn, in, log, progress)
	return CarryResult{CarryProgress: r.Progress, Held: r.Held, Bytes: r.Bytes, Complete: r.Complete, Full: r.Full}, err
}

func init() {
	release1.AdminOf = func(h any) release1.Admin { return homeAdmin{admin.Of(h.(*Home))} }
}

// homeAdmin implements the deprecated admin methods of a Home.
type homeAdmin struct{ admin.Keys }

func (a homeAdmin) InviteUser(ctx context.Context, q UserRequest) (UserLink, error) {
	link, err := a.Keys.InviteUser(ctx, admin.UserRequest(q))
	return UserLink(link), err
}

func (a homeAdmin) HostUser(ctx context.Context, q UserRequest, password []byte) (identity.UserID, error) {
	return a.Keys.HostUser(ctx, admin.UserRequest(q), password)
}
