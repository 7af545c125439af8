package atak

import (
	"cmp"
	"encoding/json"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"outrider/atak/internal/alias"
	"outrider/atak/internal/cursor"
)

// maxDevices is how many devices of one user have a cursor. Beyond that, the device that has been
// absent longest is forgotten.
const maxDevices = 16

// Tables of a user's cursor.Store. Those that end in a slash are followed by a device's uid.
const (
	devicesTable  = "devices"
	baselineTable = "baseline" // messages that were read before the user had any cursor
	cursorTable   = "cursor/"
	sentTable     = "sent/"  // messages whose receipts the device awaits
	localTable    = "local/" // events from the user's other devices
)

// A registry is what the bridge stores about the devices of one user.
type registry struct {
	erasureTime func() time.Time // Config.ErasureTime

	store *cursor.Store
	uids  *alias.UIDs
	ids   alias.MessageIDs
	log   *slog.Logger

	mu      sync.Mutex
	devices []knownDevice // most recently connected first
}

type knownDevice struct {
	UID      string `json:"uid"`
	Serial   string `json:"serial"`             // serial number of its certificate
	Callsign string `json:"callsign,omitempty"` // empty until it has reported a position

	at Position // newest position; kept only while the user is unlocked
}

func openRegistry(cfg Config, user PersonID, keys cursor.Keys) *registry {
	store := cursor.Open(filepath.Join(cfg.Dir, "cursors", string(user)), keys, cfg.ErasureTime, cfg.Room)
	r := &registry{store: store, uids: alias.OpenUIDs(store, cfg.ErasureTime), ids: alias.MessageIDs{Store: store}, log: cfg.Log, erasureTime: cfg.ErasureTime}
	if json.Unmarshal([]byte(store.Get(devicesTable, "list")), &r.devices) != nil {
		r.devices = nil
	}
	return r
}

// check logs a failed write. Delivery continues from the state in memory.
func (r *registry) check(err error) {
	if err != nil {
		r.log.Warn("atak: cursors were not saved; clients may get events again", "err", err)
	}
}

func (r *registry) save() {
	text, _ := json.Marshal(r.devices) // strings only
	r.check(r.store.Set(devicesTable, "list", string(text)))
}

// lastWith returns the device that last used a certificate, or "".
func (r *registry) lastWith(serial string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if i := slices.IndexFunc(r.devices, func(d knownDevice) bool { return d.Serial == serial }); i >= 0 {
		return r.devices[i].UID
	}
	return ""
}

func (r *registry) connected(uid, serial string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	d := knownDevice{UID: uid}
	if i := r.index(uid); i >= 0 {
		d = r.devices[i]
		r.devices = slices.Delete(r.devices, i, i+1)
	}
	d.Serial = serial
	r.devices = slices.Insert(r.devices, 0, d)
	if len(r.devices) > maxDevices {
		old := r.devices[maxDevices].UID
		r.devices = r.devices[:maxDevices]
		r.check(r.store.Compact(cursorTable+old, sentTable+old, localTable+old))
	}
	r.save()
}

func (r *registry) index(uid string) int {
	return slices.IndexFunc(r.devices, func(d knownDevice) bool { return d.UID == uid })
}

// notePosition records a device's position and callsign.
func (r *registry) notePosition(uid, callsign string, at Position) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if i := r.index(uid); i >= 0 && alias.Valid(uid) {
		d := &r.devices[i]
		d.at = at
		if d.Callsign != callsign {
			d.Callsign = callsign
			r.save()
		}
	}
}

// contacts returns the devices that are contacts of each other: none while there is only one.
func (r *registry) contacts() []knownDevice {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.devices) < 2 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(r.devices), func(d knownDevice) bool { return d.Callsign == "" })
}

// deviceKey returns a device's key in the registry. A device that gives no uid is identified by its
// certificate.
func deviceKey(uid, serial string) string {
	if uid == everyone {
		return everyone + " " + serial
	}
	return uid
}

// longName returns the callsign with a suffix that distinguishes the device from others.
func (d knownDevice) longName() string {
	return d.Callsign + " (my " + strings.TrimLeft(d.UID[max(0, len(d.UID)-6):], "-") + ")"
}

func (d knownDevice) isLocated(now time.Time) bool {
	return now.Sub(d.at.Time) < cmp.Or(d.at.Span, defaultSpan)
}
