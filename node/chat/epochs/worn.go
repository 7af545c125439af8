package epochs

import (
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs/internal/turns"
	"outrider/node/chat/history"
)

// A room's key is worn from a day before it is due, and its successor is made in that day. A device
// that was off then finds the key due at once. On a slow path it gets the same day, since every
// writer would otherwise make a full key.

// wornGrace is how long a key serves after this device has first found it worn.
const wornGrace = envelope.RefreshAge - envelope.RenewalAge

// After power-on, a slow net behind a bridge node is unknown until the members beyond it are in contact.
// A large room's key serves for unknownPathGrace meanwhile. From maxUnknownPathAge on it does not,
// because the absent members might destroy it before a message reaches them.
const (
	unknownPathGrace  = time.Hour
	maxUnknownPathAge = 2 * envelope.RefreshAge
)

// positionMargin leaves a fifth of the longest jump along a live chain for the change of epoch.
const positionMargin = 5

// pathTo describes the way to a room's members. It does not use the keyring.
func (ep *Epochs) pathTo(members []envelope.Member, others []identity.UserID) turns.Path {
	path := ep.Cfg.PathToUsers(others...)
	return turns.Path{Devices: len(members) - 1, RateBps: path.RateBps, Radio: ep.ByRadio(members), Missing: path.Missing}
}

// chainTooLong reports whether a group's epoch has so many live positions of one device that a
// reader who has missed them all could soon open no further one.
func (ep *Epochs) chainTooLong(info envelope.EpochInfo) bool {
	nears := func(jump int) bool { return info.Positions >= jump-jump/positionMargin }
	if info.Group.IsZero() || !nears(envelope.MaxJump) {
		return false
	}
	return nears(envelope.MaxLiveJump) || ep.hasEarlierRelease(info.Members)
}

// wornFor returns how long ago this device first found a key worn, and records that if it is now.
// It returns wornGrace if the record cannot be stored.
func (ep *Epochs) wornFor(info envelope.EpochInfo) time.Duration {
	name := history.RecWorn + info.ID.String()
	var since int64
	if !ep.recs.Read(name, &since) {
		since = ep.Elapsed()
		if info.Stale { // the keyring forgets that at the next login
			since -= int64(wornGrace / time.Second)
		}
		value, err := identity.Marshal(since)
		if err != nil || ep.recs.PutRecord(name, value) != nil {
			return wornGrace
		}
	}
	return time.Duration(ep.Elapsed()-since) * time.Second
}

// servesThoughDue reports whether messages may still be sent in a room's key that is due.
func (ep *Epochs) servesThoughDue(info envelope.EpochInfo, others []identity.UserID) bool {
	if info.Reset || info.Stale {
		return false
	}
	if info.HasSuccessor {
		return true
	}
	path := ep.pathTo(info.Members, others)
	if path.Slow() {
		return ep.wornFor(info) < wornGrace
	}
	mayBeSlow := path.Missing > 0 && !Few(len(info.Members))
	age := ep.Cfg.Clock.Now().Sub(time.UnixMilli(int64(info.Sent))) // info.Age counts only part of a long absence
	return mayBeSlow && age < maxUnknownPathAge && ep.wornFor(info) < unknownPathGrace
}
