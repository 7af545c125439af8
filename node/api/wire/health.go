package wire

import "time"

// Health answers GET /v1/health: how a node is, in figures, for `outrider top`,
// `outrider doctor` and reports. It names no user and no node.
type Health struct {
	Version       string          `json:"version"`
	UptimeS       int64           `json:"uptime_s"`
	Enrolled      bool            `json:"enrolled"` // has met its network
	PeersKnown    int             `json:"peers_known"`
	LastHeard     time.Time       `json:"last_heard,omitzero"` // any neighbour, zero if none ever was
	Foreign       uint64          `json:"foreign"`             // gossip that no key of this network opens
	Cloned        bool            `json:"cloned,omitempty"`    // another machine has this node's key
	ForeignLast   time.Time       `json:"foreign_last,omitzero"`
	Crowded       uint64          `json:"strangers_crowded"` // found no place at the door
	Refused       uint64          `json:"strangers_refused"` // were not admitted
	Queue         []HealthQueue   `json:"queue"`             // FLASH first
	Links         []HealthLinks   `json:"links"`             // by class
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
	Carry         *HealthCarry    `json:"carry,omitempty"` // the last contact with a stick since the start
	TAKRefused    uint64          `json:"tak_refused"`     // connections to the TAK bridge without a certificate that is good here
	TAKOldTLS     uint64          `json:"tak_old_tls"`     // and such that speak no TLS that is taken
	TAKLosses     []HealthLoss    `json:"tak_losses,omitempty"`
	TAKFeeds      []HealthFeed    `json:"tak_feeds,omitempty"`
	Archives      []HealthArchive `json:"archives,omitempty"` // of the readers that the configuration names
}

// HealthArchive is how the archive of one reader stands.
type HealthArchive struct {
	Reader  string    `json:"reader"`
	Keys    bool      `json:"keys"`
	Here    bool      `json:"here"`
	Waiting int       `json:"waiting"`
	Oldest  time.Time `json:"oldest,omitzero"`
	Records uint64    `json:"records"`
	Head    string    `json:"head,omitempty"` // SHA-256 of the last record, in hex
	Folder  string    `json:"folder,omitempty"`
	Seen    time.Time `json:"seen,omitzero"` // an archiver
}

// HealthCarry is how a contact with a stick ended.
type HealthCarry struct {
	Ended time.Time `json:"ended"`
	CarryResult
}

// HealthQueue is what is held of one precedence.
type HealthQueue struct {
	Precedence string `json:"precedence"`
	Bundles    int    `json:"bundles"`
	Bytes      int64  `json:"bytes"`
	OldestS    int64  `json:"oldest_s"`
}

// HealthLinks is what links of one class do and did.
type HealthLinks struct {
	Class           string `json:"class"`
	Contacts        int    `json:"contacts"`
	Waiting         int    `json:"waiting"` // bundles
	PayloadSent     uint64 `json:"payload_sent"`
	PayloadReceived uint64 `json:"payload_received"`
	Sent            uint64 `json:"sent"` // bytes on links
	Received        uint64 `json:"received"`
}

// HealthStore is the store. Bytes and LimitBytes are those by which bundles
// are refused: half of what the settings give the store on the disk.
type HealthStore struct {
	Bytes        uint64 `json:"bytes"`
	LimitBytes   uint64 `json:"limit_bytes"`
	RelayedBytes uint64 `json:"relayed_bytes"` // of Bytes, what came from neighbours
	RelayedLimit uint64 `json:"relayed_limit_bytes"`
	FileBytes    uint64 `json:"file_bytes"`
	FileLimit    uint64 `json:"file_limit_bytes"`
	IndexBytes   uint64 `json:"index_bytes"`
	FreeBytes    uint64 `json:"free_bytes"`
	FloorBytes   uint64 `json:"floor_bytes"`
	Syncs        uint64 `json:"syncs"`
	Failing      string `json:"failing,omitempty"` // why the disk takes nothing any more
}

// StoreFullPercent is from where on a share of the store counts as full. The
// alert OutriderStoreNearlyFull (node/dist/alerts.yml) has the same figure.
const StoreFullPercent = 90

// A StoreShare is what content of one kind takes of the store, and may take.
type StoreShare struct {
	Kind         string // bundles, relayed, files: a label of the metrics
	Bytes, Limit uint64
}

// Full reports whether operators are to be told: soon, or already, what finds
// no room is refused.
func (s StoreShare) Full() bool { return s.Bytes > s.Limit/100*StoreFullPercent }

// Shares lists what has a limit of its own.
func (s HealthStore) Shares() []StoreShare {
	return []StoreShare{{"bundles", s.Bytes, s.LimitBytes}, {"relayed", s.RelayedBytes, s.RelayedLimit}, {"files", s.FileBytes, s.FileLimit}}
}

// HealthClock is what is believed of the time.
type HealthClock struct {
	Source     string  `json:"source"`           // kernel, network, none
	Hidden     bool    `json:"hidden,omitempty"` // the node may not ask the kernel how the clock is kept
	BelowFloor bool    `json:"below_floor"`
	OffsetS    float64 `json:"offset_s"` // what the kernel still has to correct

	// Disputed is a date more than an hour ahead of the clock, signed by the admin DisputedBy.
	Disputed   time.Time `json:"disputed,omitzero"`
	DisputedBy string    `json:"disputed_by,omitempty"`
}

// ClockConfirmation is the body and the answer of POST /v1/clock/confirm.
type ClockConfirmation struct {
	Now time.Time `json:"now"`
}

// HealthMemory is the process.
type HealthMemory struct {
	HeapBytes     uint64 `json:"heap_bytes"`
	ResidentBytes uint64 `json:"resident_bytes"`
	LimitBytes    int64  `json:"limit_bytes"` // 0 for none
	Goroutines    int    `json:"goroutines"`
}

// HealthCounts counts since the start.
type HealthCounts struct {
	Submitted  uint64            `json:"submitted"`
	Received   uint64            `json:"received"`
	Sent       uint64            `json:"sent"`
	Delivered  uint64            `json:"delivered"`
	Demoted    uint64            `json:"demoted"`
	Stalls     uint64            `json:"stalls"`
	Duplicates uint64            `json:"duplicates"`
	Dropped    map[string]uint64 `json:"dropped"` // by reason, without those at 0
	Delay      []uint64          `json:"delay"`   // by bucket, see delay_bounds_s
	DelayBound []uint32          `json:"delay_bounds_s"`
	DelaySum   uint64            `json:"delay_sum_s"`
}

// HealthCore is the way to the core; all zero when there is none.
type HealthCore struct {
	Up      bool      `json:"up"`
	Reached time.Time `json:"last_reached,omitzero"`
	Stored  uint64    `json:"stored"`
	Present uint64    `json:"present"`
	Resent  uint64    `json:"resent"`
	Pulled  uint64    `json:"pulled"`
}

// HealthCalls is what calls do and did.
type HealthCalls struct {
	Running      int    `json:"running"`
	Participants int    `json:"participants"` // whose media is connected
	Forwarded    uint64 `json:"forwarded_packets"`
	Dropped      uint64 `json:"dropped_packets"`
}
