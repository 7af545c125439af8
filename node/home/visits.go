package home

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/roster"
	"outrider/store/keep"
)

// A Visit is a device of a user whose own key stays on another node. That node has signed the
// device's certificate for a few days.
type Visit struct {
	Device      identity.PrivateKey
	Certificate identity.Certificate
}

// VisitGrace is how long a visit's certificate outlasts the visit, for messages that are still on their way.
const VisitGrace = 3 * 24 * time.Hour

// IsVisit reports whether a device's certificate is a visit's. Any other of a member spans 30 days or more.
func IsVisit(device identity.Chain) bool {
	leaf := device.Leaf()
	return leaf.NotAfter.Sub(leaf.NotBefore) < 14*24*time.Hour && device.Parents().Leaf().Roles&identity.RoleGuest == 0
}

// A visitMark says, without the password, that a keystore is a visit's. It names the keystore by
// its hash, so that it can never apply to keys that have replaced those.
type visitMark struct {
	Keystore [32]byte           `json:"keystore"`
	End      time.Time          `json:"end"` // zero once the keys are erased
	Device   identity.PublicKey `json:"device"`
}

func (h *Home) visitMarkPath(user identity.UserID) string {
	return h.Place("tokens", "visit-"+user.String())
}

// markVisit takes the device's chain, or nil for keys that are erased.
func (h *Home) markVisit(user identity.UserID, device identity.Chain) error {
	sealed, err := h.Accounts.Keystore(user)
	if err != nil {
		return err
	}
	mark := visitMark{Keystore: sha256.Sum256(sealed)}
	if device != nil {
		mark.Device, mark.End = device.Leaf().Key, device.Leaf().NotAfter
	}
	if device != nil && mark.End.Before(device.Parents().Leaf().NotAfter) { // else the user's own certificate has cut it short
		mark.End = mark.End.Add(-VisitGrace)
	}
	raw, _ := json.Marshal(mark) // it always encodes
	path := h.visitMarkPath(user)
	return errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), keep.Replace(path, raw))
}

// VisitEnd reports whether a hosted user is a visitor, and until when. The time is zero after
// EraseVisit.
func (h *Home) VisitEnd(user identity.UserID) (end time.Time, visiting bool) {
	mark, visiting := h.visitMarkOf(user)
	return mark.End, visiting
}

func (h *Home) visitMarkOf(user identity.UserID) (mark visitMark, ok bool) {
	raw, err := os.ReadFile(h.visitMarkPath(user))
	if err != nil || json.Unmarshal(raw, &mark) != nil {
		return visitMark{}, false
	}
	if sealed, err := h.Accounts.Keystore(user); err != nil || sha256.Sum256(sealed) != mark.Keystore {
		return visitMark{}, false
	}
	return mark, true
}

// HostVisit stores the device u.Visit. If u.Password opens that device already, only its
// certificate changes. Otherwise it replaces an earlier visit. The caller holds the lock that Act takes.
func (h *Home) HostVisit(ctx context.Context, u NewUser) error {
	u.Key = identity.PrivateKeyFromSeed([32]byte{}) // see chat.Keys.Visiting
	var err error
	if !h.Hosts(u.ID) {
		err = h.Host(ctx, u)
	} else if keys, failed := h.Accounts.OpenKeys(ctx, u.ID, u.Password); failed == nil && keys.Visiting() && keys.Device.Public() == u.Visit.Device.Public() {
		keys.Chain = append(identity.Chain{u.Visit.Certificate}, u.Chain...)
		err = errors.Join(h.reseal(ctx, u, keys), h.Publish(roster.Certificate(keys.Chain)))
	} else if _, visiting := h.VisitEnd(u.ID); visiting {
		err = h.ReplaceKeys(ctx, u)
	} else {
		err = ErrExists
	}
	if err != nil {
		return err
	}
	return h.markVisit(u.ID, append(identity.Chain{u.Visit.Certificate}, u.Chain...))
}

// MendVisit marks a visitor's keys, if a power cut or a restore has left them without their mark.
func (h *Home) MendVisit(ctx context.Context, user identity.UserID, password []byte) error {
	if _, marked := h.VisitEnd(user); marked {
		return nil
	}
	keys, done, err := h.ActAs(user, func() (chat.Keys, error) { return h.Accounts.OpenKeys(ctx, user, password) })
	if err != nil {
		return err
	}
	defer done()
	if !keys.Visiting() {
		return nil
	}
	return h.markVisit(user, keys.Chain)
}

// RetireVisit takes a visitor out of [Accounts.Users] if isOver says so, and otherwise puts them back, as
// after a wrong clock. It reports whether it has just taken them out. The caller holds the lock that Act takes.
func (h *Home) RetireVisit(user identity.UserID, isOver func(end time.Time, device identity.PublicKey) bool) bool {
	if mark, visiting := h.visitMarkOf(user); !visiting || !isOver(mark.End, mark.Device) {
		h.Accounts.retired.Delete(user)
		return false
	}
	_, already := h.Accounts.retired.LoadOrStore(user, true)
	return !already
}

// SettleVisit gives a visitor's device the user's own key, which makes this node a home of theirs.
// It reports false if u.Password opens no visit of that key. The caller holds the lock that Act takes.
func (h *Home) SettleVisit(ctx context.Context, u NewUser, r *roster.Roster) (settled bool, err error) {
	if _, visiting := h.VisitEnd(u.ID); !visiting {
		return false, nil
	}
	keys, err := h.Accounts.OpenKeys(ctx, u.ID, u.Password)
	if errors.Is(err, chat.ErrPassword) {
		return false, nil
	}
	if err != nil || keys.Chain.Leaf().Issuer != u.Key.Public().ID() || r.KeyRevoked(keys.Device.Public()) {
		return false, err
	}
	keys.User = u.Key
	return true, h.reseal(ctx, u, keys)
}

func (h *Home) reseal(ctx context.Context, u NewUser, keys chat.Keys) error {
	sealed, err := chat.SealKeys(ctx, u.ID, u.Password, keys, KeyCost())
	if err != nil {
		return err
	}
	defer h.Accounts.retired.Delete(u.ID)
	return h.Accounts.SaveKeystore(u.ID, sealed)
}

// EraseVisit destroys a visitor's keys, and does nothing for any other user. The caller holds the
// lock that Act takes.
func (h *Home) EraseVisit(ctx context.Context, user identity.UserID) error {
	if _, visiting := h.VisitEnd(user); !visiting {
		return nil
	}
	if err := h.Accounts.EraseKeys(ctx, user); err != nil {
		return err
	}
	return h.markVisit(user, nil)
}

// Visitors lists the users who visit this node, or have visited it.
func (h *Home) Visitors() (ids []identity.UserID) {
	for _, u := range h.hostedUsers() {
		if _, visiting := h.visitMarkOf(u.ID); visiting {
			ids = append(ids, u.ID)
		}
	}
	return ids
}
