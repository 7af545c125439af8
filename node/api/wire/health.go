package wire

import "time"

// Health is the response of GET /v1/health: a node's metrics, for `outrider top`, `outrider
// doctor` and reports. It names no node, and no user except archive users.
type Health struct {
	Version       string          `json:"version"`
	UptimeS       int64           `json:"uptime_s"`
	Enrolled      bool            `json:"enrolled"` // the node has made contact with its network
	PeersKnown    int             `json:"peers_known"`
	LastHeard     time.Time       `json:"last_heard,omitzero"` // when any neighbour was last heard; zero if never
	Foreign       uint64          `json:"foreign"`             // gossip packets that no key of this network decrypts
	Cloned        bool            `json:"cloned,omitempty"`    // another machine has this node's key
	ForeignLast   time.Time       `json:"foreign_last,omitzero"`
	Crowded       uint64          `json:"strangers_crowded"`       // unauthenticated mesh connections dropped for lack of room
	Refused       uint64          `json:"strangers_refused"`       // mesh connections that were not admitted
	Queue         []HealthQueue   `json:"queue"`                   // FLASH first
	Links         []HealthLinks   `json:"links"`                   // by class
	SlowContacts  bool            `json:"slow_contacts,omitempty"` // even the best path to a neighbour is a slow radio; while the node is alone, its last one was
	Channels      []Channel       `json:"channels,omitempty"`
	Radios        []Radio         `json:"radios,omitempty"`
	Silences      []Silence       `json:"silences,omitempty"`
	Store         HealthStore     `json:"store"`
	Clock         HealthClock     `json:"clock"`
	Memory        HealthMemory    `json:"memory"`
	Counters      HealthCounts    `json:"counters"`
	UsersLocked   int             `json:"users_locked"`
	UsersUnlocked int             `json:"users_unlocked"`
	UsersWaiting  int             `json:"users_waiting"` // bundles that wait for locked users
	Calls         HealthCalls     `json:"calls"`
	Core          HealthCore      `json:"core"`
	Carry         *HealthCarry    `json:"carry,omitempty"` // the last sync with a USB drive since the node started
	TAKRefused    uint64          `json:"tak_refused"`     // connections to the TAK bridge without a valid certificate
	TAKOldTLS     uint64          `json:"tak_old_tls"`     // connections to the TAK bridge with too old a TLS version
	TAKLosses     []HealthLoss    `json:"tak_losses,omitempty"`
	TAKFeeds      []HealthFeed    `json:"tak_feeds,omitempty"`
	Archives      []HealthArchive `json:"archives,omitempty"` // one for each archive user that a policy names
}

// HealthArchive is the state of one archive user's compliance archive.
type HealthArchive struct {
	Reader  string    `json:"reader"`  // the archive user
	Keys    bool      `json:"keys"`    // this node has that user's public keys
	Here    bool      `json:"here"`    // that user is hosted on this node
	Waiting int       `json:"waiting"` // entries that wait to be archived
	Oldest  time.Time `json:"oldest,omitzero"`
	Records uint64    `json:"records"`
	Head    string    `json:"head,omitempty"` // SHA-256 of the last record, in hex
	Folder  string    `json:"folder,omitempty"`
	Seen    time.Time `json:"seen,omitzero"` // when an archiver was last seen

	// As in ArchiveReader.
	Absent  bool      `json:"absent,omitempty"`
	Refuses bool      `json:"refuses,omitempty"`
	Stops   time.Time `json:"stops,omitzero"`
}

// HealthCarry is the result of a sync with a USB drive.
type HealthCarry struct {
	Ended time.Time `json:"ended"`
	CarryResult
}

// HealthQueue describes the stored bundles (encrypted messages) of one precedence, or priority level.
type HealthQueue struct {
	Precedence string `json:"precedence"`
	Bundles    int    `json:"bundles"`
	Bytes      int64  `json:"bytes"`
	OldestS    int64  `json:"oldest_s"`
}

// HealthLinks describes the links of one class. The byte counts run from the node's start.
type HealthLinks struct {
	Class           string `json:"class"`
	Contacts        int    `json:"contacts"`
	Waiting         int    `json:"waiting"` // bundles
	PayloadSent     uint64 `json:"payload_sent"`
	PayloadReceived uint64 `json:"payload_received"`
	Sent            uint64 `json:"sent"` // bytes on links
	Received        uint64 `json:"received"`
}

// HealthStore describes the bundle store's use of the disk. Bundles are refused once Bytes
// reaches LimitBytes, which is half of the setting store.limit_mb.
type HealthStore struct {
	Bytes        uint64 `json:"bytes"`
	LimitBytes   uint64 `json:"limit_bytes"`
	RelayedBytes uint64 `json:"relayed_bytes"` // the part of Bytes that came from neighbours
	RelayedLimit uint64 `json:"relayed_limit_bytes"`
	FileBytes    uint64 `json:"file_bytes"`
	FileLimit    uint64 `json:"file_limit_bytes"`
	IndexBytes   uint64 `json:"index_bytes"`
	FreeBytes    uint64 `json:"free_bytes"`
	FloorBytes   uint64 `json:"floor_bytes"` // disk space that must stay free
	Syncs        uint64 `json:"syncs"`
	Failing      string `json:"failing,omitempty"` // why writes to the disk fail; empty while they work
}

// StoreFullPercent is the usage above which a StoreShare counts as full. The alert
// OutriderStoreNearlyFull (node/dist/alerts.yml) has the same figure.
const StoreFullPercent = 90

// A StoreShare is the space that one kind of content uses in the store, and its limit.
type StoreShare struct {
	Kind         string // bundles, relayed, files: a label of the metrics
	Bytes, Limit uint64
}

// Full reports whether the share is so near its limit that operators should be warned.
func (s StoreShare) Full() bool { return s.Bytes > s.Limit/100*StoreFullPercent }

// Shares returns the kinds of content that have their own limit.
func (s HealthStore) Shares() []StoreShare {
	return []StoreShare{{"bundles", s.Bytes, s.LimitBytes}, {"relayed", s.RelayedBytes, s.RelayedLimit}, {"files", s.FileBytes, s.FileLimit}}
}

// HealthClock describes how far the node's clock can be trusted.
type HealthClock struct {
	Source     string  `json:"source"`           // of the clock's confirmation: kernel, network or none
	Hidden     bool    `json:"hidden,omitempty"` // the node is not allowed to ask the kernel whether the clock is synchronised
	BelowFloor bool    `json:"below_floor"`      // the clock is behind a time that an admin has signed
	OffsetS    float64 `json:"offset_s"`         // what the kernel still has to correct

	// Disputed is a date more than an hour ahead of the clock, signed by the admin DisputedBy.
	Disputed   time.Time `json:"disputed,omitzero"`
	DisputedBy string    `json:"disputed_by,omitempty"`

	Now         time.Time   `json:"now,omitzero"`          // the time that the node shows, which may differ from the machine's clock
	From        *TimeSource `json:"from,omitempty"`        // the source of that time
	Provisional bool        `json:"provisional,omitempty"` // that source serves display only
	Disagrees   *TimeSource `json:"disagrees,omitempty"`   // a source that contradicts it
}

// A TimeSource is a clock whose time the node knows.
type TimeSource struct {
	Kind   string `json:"kind"`              // clock, phone, admin, operator, gps, ntp or core
	Node   string `json:"node,omitempty"`    // that stated the time; absent for a source at this node
	AheadS int64  `json:"ahead_s,omitempty"` // by how much it disagrees; negative if it is behind
}

// ClockConfirmation is the body and the response of POST /v1/clock/confirm, and the body of
// POST /v1/clock/phone.
type ClockConfirmation struct {
	Now time.Time `json:"now"`
}

// HealthMemory describes the memory use of the node's process.
type HealthMemory struct {
	HeapBytes     uint64 `json:"heap_bytes"`
	ResidentBytes uint64 `json:"resident_bytes"`
	LimitBytes    int64  `json:"limit_bytes"` // 0 for none
	Goroutines    int    `json:"goroutines"`
}

// HealthCounts has the node's bundle counters since its start.
type HealthCounts struct {
	Submitted  uint64            `json:"submitted"`
	Received   uint64            `json:"received"`
	Sent       uint64            `json:"sent"`
	Delivered  uint64            `json:"delivered"`
	Demoted    uint64            `json:"demoted"`
	Stalls     uint64            `json:"stalls"`
	Duplicates uint64            `json:"duplicates"`
	Dropped    map[string]uint64 `json:"dropped"` // by reason, without those at 0
	Delay      []uint64          `json:"delay"`   // histogram of bundles' ages on arrival; DelayBound has the bounds of its bins
	DelayBound []uint32          `json:"delay_bounds_s"`
	DelaySum   uint64            `json:"delay_sum_s"`
}

// HealthCore summarises the connection to the core, with fields as in Core. It is zero on a
// node without a core.
type HealthCore struct {
	Up      bool      `json:"up"`
	Reached time.Time `json:"last_reached,omitzero"`
	Stored  uint64    `json:"stored"`
	Present uint64    `json:"present"`
	Resent  uint64    `json:"resent"`
	Pulled  uint64    `json:"pulled"`
}

// HealthCalls has the number of running calls, and their packet counters.
type HealthCalls struct {
	Running      int    `json:"running"`
	Participants int    `json:"participants"` // participants whose media is connected
	Forwarded    uint64 `json:"forwarded_packets"`
	Dropped      uint64 `json:"dropped_packets"`
}
