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
