package api

import (
	"context"
	"errors"
	"log/slog"
	"net"

	"outrider/mesh/identity"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/offline/compliance"
)

// Names of release 1: see node/COMPATIBILITY.md.

// Deprecated: use package wire.
type (
	CarryResult   = wire.CarryResult
	Health        = wire.Health
	HealthArchive = wire.HealthArchive
	HealthCalls   = wire.HealthCalls
	HealthCarry   = wire.HealthCarry
	HealthClock   = wire.HealthClock
	HealthCore    = wire.HealthCore
	HealthCounts  = wire.HealthCounts
	HealthLinks   = wire.HealthLinks
	HealthMemory  = wire.HealthMemory
	HealthQueue   = wire.HealthQueue
	HealthStore   = wire.HealthStore
	StoreShare    = wire.StoreShare
)

// Deprecated: use [wire.StoreFullPercent].
const StoreFullPercent = wire.StoreFullPercent

// Deprecated: use package listen.
type (
	Guests    = listen.Guests
	Listeners = listen.Listeners
	Page      = listen.Page
	Timeouts  = listen.Timeouts
)

// Deprecated: use package listen.
const (
	MaxConns       = listen.MaxConns
	MaxHeaderBytes = listen.MaxHeaderBytes
	MaxSourceConns = listen.MaxSourceConns
)

// Deprecated: use [listen.Socket].
func ListenSocket(path string) (net.Listener, error) { return listen.Socket(path) }

// Deprecated: use [listen.NewGuests].
func NewGuests(name string, log *slog.Logger) *Guests { return listen.NewGuests(name, log) }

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
func (c Config) deprecatedFeatures() (features []Feature) {
	add := func(set bool, f Feature) {
		if set {
			features = append(features, f)
		}
	}
	add(c.ATAK != nil, ServeATAK(c.ATAK))
	add(c.Accounts != nil, ServeAccounts(c.Accounts))
	add(c.Bundles != nil, ServeBundles(c.Bundles))
	add(c.Calls != nil, ServeCalls(c.Calls))
	add(c.Carrier != nil, ServeCarrier(c.Carrier))
	add(c.Configs != nil, ServeConfigs(c.Configs))
	add(c.Core != nil, ServeCore(c.Core))
	add(c.Door != nil, ServePage(c.Door))
	add(c.Health != nil, ServeHealth(c.Health))
	add(c.Provision != nil, ServeProvision(c.Provision))
	add(c.Records != nil, ServeArchive(c.Records, cannotSign))
	return features
}

// cannotSign refuses to sign an archive: Config.Records comes without a key.
func cannotSign(identity.UserID, compliance.Statement) ([]byte, error) {
	return nil, errors.ErrUnsupported
}
