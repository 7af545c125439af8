package node

import (
	"context"
	"io"
	"log/slog"

	"outrider/mesh/cla/pipe"
	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/home"
	"outrider/node/internal/base/release1"
	"outrider/node/internal/httpapi/apierr"
	"outrider/node/rules"
	"outrider/node/stick"
	"outrider/offline/carry"
)

// Names of release 1: see node/COMPATIBILITY.md.

// Errors of a data directory.
//
// Deprecated: use package home.
var (
	// ErrAtWork means that another process has the data directory open, but does not answer.
	ErrAtWork = home.ErrAtWork
	// ErrHasNetwork means that the node already belongs to a network.
	ErrHasNetwork = home.ErrHasNetwork
	// ErrInitialised means that the data directory already holds a node.
	ErrInitialised = home.ErrInitialised
	// ErrNoNetwork means that the node belongs to no network yet.
	ErrNoNetwork = home.ErrNoNetwork
	// ErrNotInitialised means that the data directory holds no node.
	ErrNotInitialised = home.ErrNotInitialised
	// ErrRunning means that a running node has the data directory open.
	ErrRunning = home.ErrRunning
	// ErrStateLost means that the state file is missing, but data that depends on it is present.
	ErrStateLost = home.ErrStateLost
)

// Errors of admin actions.
//
// Deprecated: use package admin.
var (
	// ErrAdminLocked means that an action needs the admin key, but no password was given.
	ErrAdminLocked = admin.ErrLocked
	// ErrClockWrong means that the clock is behind a time that is known to have passed.
	ErrClockWrong = admin.ErrClockWrong
	// ErrLoopback means that this node has no address that another machine could reach.
	ErrLoopback = admin.ErrLoopback
	// ErrRevokeSelf means that the admin tried to revoke the node that holds the admin key.
	ErrRevokeSelf = admin.ErrRevokeSelf
	// ErrTicketTwice means that a join link was used more than once.
	ErrTicketTwice = admin.ErrTicketTwice
)

// Errors of admin authentication.
//
// Deprecated: use package api.
var (
	// ErrAdminPassword means that the admin password is wrong.
	ErrAdminPassword = apierr.ErrAdminPassword
	// ErrNotAdmin means that this node holds no admin key.
	ErrNotAdmin = apierr.ErrNotAdmin
)

// Errors of applying a policy.
//
// Deprecated: use package rules.
var (
	// ErrConfigOlder means that this node knows a newer version of the policy.
	ErrConfigOlder = rules.ErrConfigOlder
	// ErrConfigWithdrawn means that an admin has withdrawn the policy version.
	ErrConfigWithdrawn = rules.ErrConfigWithdrawn
	// ErrNoRootYet means that the node lacks the root record needed to verify an admin's signature.
	ErrNoRootYet = rules.ErrNoRootYet
)

// A JoinRequest holds a join link and the passwords needed to apply it.
//
// Deprecated: use [home.JoinRequest].
type JoinRequest = home.JoinRequest

// Deprecated: use package admin.
type (
	// A UserLink is the join link that was issued for a new user.
	UserLink = release1.UserLink
	// A UserRequest describes a user to invite or to host on this node.
	UserRequest = release1.UserRequest
)

// Locked reports whether a process holds the data directory's lock.
//
// Deprecated: use [home.Locked].
func Locked(dir string) bool { return home.Locked(dir) }

// LookHome returns nil if dir holds a node, without opening it.
//
// Deprecated: use [home.Find].
func LookHome(dir string) error { return home.Find(dir) }

// CanCreate returns an error if the node cannot create a network.
//
// Deprecated: use [admin.Keys.CanCreate].
func CanCreate(h *Home) error { return admin.Of(h).CanCreate() }

// CanInvite returns an error if the node cannot invite users.
//
// Deprecated: use [admin.Keys.CanInvite].
func CanInvite(h *Home) error { return admin.Of(h).CanInvite() }

// CarryProgress is the state of a running sync with a USB drive.
//
// Deprecated: use [stick.Progress].
type CarryProgress = stick.Progress

// CarryResult is the outcome of a sync with a USB drive.
//
// Deprecated: use [stick.Result].
type CarryResult struct {
	CarryProgress
	Held           int
	Bytes          int64
	Complete, Full bool
}

// CarryContact syncs the USB drive m with the node at the other end of conn.
//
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
	l, err := a.Keys.InviteUser(ctx, adminRequest(q))
	return UserLink{User: l.User, Name: l.Name, Frame: l.Frame, Password: l.Password, Expires: l.Expires, Addrs: l.Addrs}, err
}

func adminRequest(q UserRequest) admin.UserRequest {
	return admin.UserRequest{
		Name: q.Name, AdminPassword: q.AdminPassword, TTL: q.TTL, Addrs: q.Addrs, Guest: q.Guest, User: q.User, Generation: q.Generation, Roster: q.Roster,
	}
}

func (a homeAdmin) HostUser(ctx context.Context, q UserRequest, password []byte) (identity.UserID, error) {
	return a.Keys.HostUser(ctx, adminRequest(q), password)
}
