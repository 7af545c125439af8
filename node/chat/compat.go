package chat

import (
	"outrider/node/chat/say"
	"outrider/node/chat/users"
)

// Names of earlier releases: see node/COMPATIBILITY.md.

// Deprecated: use package users.
type (
	Service = users.Service
	Session = users.Session
)

// Deprecated: use [users.New].
func New(cfg Config) *Service { return users.New(cfg) }

// Deprecated: use [say.Languages].
var Languages = say.Languages

// MaxDevices is the number of reader devices for which release 1 kept receipts.
//
// Deprecated: nothing depends on it.
const MaxDevices = 16

// Deprecated: use [RoomAccess].
type RoomDesk = RoomAccess
