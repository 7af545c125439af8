package api

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/offline/compliance"
)

// Names of release 1: see node/COMPATIBILITY.md.

// CarryResult reports the problems of a USB drive after a sync with it.
//
// Deprecated: use [wire.CarryResult].
type CarryResult = wire.CarryResult

// Health is the response of GET /v1/health: a node's metrics.
//
// Deprecated: use [wire.Health].
type Health = wire.Health

// HealthArchive is the state of one archive user's compliance archive.
//
// Deprecated: use [wire.HealthArchive].
type HealthArchive = wire.HealthArchive

// HealthCalls has the number of running calls, and their packet counters.
//
// Deprecated: use [wire.HealthCalls].
type HealthCalls = wire.HealthCalls

// HealthCarry is the result of a sync with a USB drive.
//
// Deprecated: use [wire.HealthCarry].
type HealthCarry = wire.HealthCarry

// HealthClock describes how far the node's clock can be trusted.
//
// Deprecated: use [wire.HealthClock].
type HealthClock = wire.HealthClock

// HealthCore summarises the connection to the core.
//
// Deprecated: use [wire.HealthCore].
type HealthCore = wire.HealthCore

// HealthCounts has the node's bundle counters since its start.
//
// Deprecated: use [wire.HealthCounts].
type HealthCounts = wire.HealthCounts

// HealthLinks describes the links of one class.
//
// Deprecated: use [wire.HealthLinks].
type HealthLinks = wire.HealthLinks

// HealthMemory describes the memory use of the node's process.
//
// Deprecated: use [wire.HealthMemory].
type HealthMemory = wire.HealthMemory

// HealthQueue describes the stored bundles of one precedence.
//
// Deprecated: use [wire.HealthQueue].
type HealthQueue = wire.HealthQueue

// HealthStore describes the bundle store's use of the disk.
//
// Deprecated: use [wire.HealthStore].
type HealthStore = wire.HealthStore

// StoreShare is the space that one kind of content uses in the store, and its limit.
//
// Deprecated: use [wire.StoreShare].
type StoreShare = wire.StoreShare

// StoreFullPercent is the usage above which a StoreShare counts as full.
//
// Deprecated: use [wire.StoreFullPercent].
const StoreFullPercent = wire.StoreFullPercent

// Guests holds the rate-limit state for the clients of one kind of listener.
//
// Deprecated: use [listen.Guests].
type Guests = listen.Guests

// Listeners is the set of listeners on which the API is served.
//
// Deprecated: use [listen.Listeners].
type Listeners = listen.Listeners

// Page is one listener for browsers.
//
// Deprecated: use [listen.Page].
type Page = listen.Page

// Timeouts are the deadlines for slow clients.
//
// Deprecated: use [listen.Timeouts].
type Timeouts = listen.Timeouts

// Deprecated: use package listen.
const (
	// MaxConns is the maximum number of connections to one listener.
	MaxConns = listen.MaxConns
	// MaxHeaderBytes is the maximum size of a request's header.
	MaxHeaderBytes = listen.MaxHeaderBytes
	// MaxSourceConns is the maximum number of connections from one address.
	MaxSourceConns = listen.MaxSourceConns
)

// ListenSocket listens on the operator's Unix socket.
//
// Deprecated: use [listen.Socket].
func ListenSocket(path string) (net.Listener, error) { return listen.Socket(path) }

// NewGuests returns the rate-limit state for a web or socket listener.
//
// Deprecated: use [listen.NewGuests].
func NewGuests(name string, log *slog.Logger) *Guests { return listen.NewGuests(name, log) }

// NewScrapers returns the rate-limit state for a metrics listener.
//
// Deprecated: use [listen.NewScrapers].
func NewScrapers(name string, log *slog.Logger) *Guests { return listen.NewScrapers(name, log) }

// ArchiveUser is the part of a User that concerns the archive.
//
// Deprecated: use [User].
type ArchiveUser interface {
	Archived(ctx context.Context) ([]chat.Archived, error)
	Refused(ctx context.Context) ([]chat.Refused, error)
	ArchiveNext(ctx context.Context, n int) ([]chat.ArchiveEntry, error)
	ArchiveDone(ctx context.Context, ids []chat.MessageID, head chat.ArchiveHead) error
	ArchiveState(ctx context.Context) (chat.ArchiveState, error)
	// Archiving notes where a program writes the user's archive.
	Archiving(folder string)
}

// deprecatedFeatures are those that the fields of release 1 ask for.
func (c Config) deprecatedFeatures() []Feature {
	features := slices.Concat(
		ifSet(c.ATAK, ServeATAK), ifSet(c.Accounts, ServeAccounts), ifSet(c.Bundles, ServeBundles), ifSet(c.Calls, ServeCalls),
		ifSet(c.Carrier, ServeCarrier), ifSet(c.Configs, ServeConfigs), ifSet(c.Core, ServeCore), ifSet(c.Door, ServePage),
		ifSet(c.Provision, ServeProvision),
	)
	if c.Health != nil {
		features = append(features, ServeHealth(c.Health))
	}
	if c.Records != nil {
		features = append(features, ServeArchive(c.Records, cannotSign))
	}
	return features
}

func ifSet[Interface any](service Interface, serve func(Interface) Feature) []Feature {
	if any(service) == nil {
		return nil
	}
	return []Feature{serve(service)}
}

// cannotSign refuses to sign an archive: Config.Records comes without a key.
func cannotSign(identity.UserID, compliance.Statement) ([]byte, error) {
	return nil, errors.ErrUnsupported
}
