package wire

// A Switch is one thing that a policy may forbid.
type Switch struct {
	Allowed bool   `json:"allowed"`
	Group   string `json:"group,omitempty"` // that forbids it
}

// Switches are the rulings for one user.
type Switches struct {
	Files    Switch `json:"files"`
	Location Switch `json:"location"`

	NoReadReceipts string `json:"no_read_receipts,omitempty"` // the group that forbids them
	NoATAK         string `json:"no_atak,omitempty"`
	NoPreviews     string `json:"no_previews,omitempty"` // the group that keeps texts out of notifications

	Typing   bool               `json:"typing,omitempty"`   // POST /v1/typing is welcome
	Settings map[string]Setting `json:"settings,omitempty"` // by name, where not as with no policy
}

// A Setting is the value that a switch has for a user, and the group that gives it.
type Setting struct {
	Value string `json:"value"`
	Group string `json:"group"`
}

// A SwitchTable answers GET /v1/configs/switches.
type SwitchTable struct {
	Switches []SwitchRow `json:"switches"`
}

// A SwitchRow describes a switch to whoever offers it to an admin.
type SwitchRow struct {
	Name    string `json:"name"`
	Kind    string `json:"kind"` // on_off, number, text, lines
	Help    string `json:"help"`
	Default string `json:"default"`
}

// A ConfigUser is a member of a group, or who archives.
type ConfigUser struct {
	UserID string `json:"user_id"`
	Name   string `json:"name"`
}

// A Policy answers GET /v1/policy. Groups and Switches are for users.
type Policy struct {
	Configs  []Config     `json:"configs"`
	Groups   []string     `json:"groups,omitzero"`
	Readers  []ConfigUser `json:"readers"`
	Switches *Switches    `json:"switches,omitempty"`
}

// A Config is a group's policy in one version.
type Config struct {
	Group      string       `json:"group"`
	Sequence   uint64       `json:"sequence"`
	Source     string       `json:"source,omitempty"` // link, file, mesh
	Issued     Time         `json:"issued"`
	Expires    Time         `json:"expires,omitzero"`
	PastDays   int          `json:"past_days,omitempty"`
	Files      bool         `json:"files"`
	Location   bool         `json:"location"`
	Members    []ConfigUser `json:"members,omitempty"`
	Seen       uint64       `json:"seen"` // the highest number seen
	Conflict   bool         `json:"conflict,omitempty"`
	Merged     bool         `json:"merged,omitempty"`
	Unverified bool         `json:"unverified,omitempty"`
	Later      bool         `json:"later,omitempty"`
	Compliance string       `json:"compliance,omitempty"` // who archives
	Reader     string       `json:"compliance_name,omitempty"`

	NoReadReceipts bool     `json:"no_read_receipts,omitempty"`
	NoATAK         bool     `json:"no_atak,omitempty"`
	NoPreviews     bool     `json:"no_previews,omitempty"`
	KeepDays       uint16   `json:"keep_days,omitempty"`
	Rooms          []string `json:"rooms,omitempty"`
	NetworkRooms   []string `json:"network_rooms,omitempty"`
	Clear          []string `json:"in_the_clear,omitempty"`
	KeepTracksH    int      `json:"keep_tracks_h,omitempty"`

	Settings map[string]string `json:"settings,omitempty"` // by name, where not as with no policy
}

// An IssuedConfig is one that was issued on the node.
type IssuedConfig struct {
	Config
	Pushed        bool   `json:"pushed,omitempty"`
	Withdrawn     bool   `json:"withdrawn,omitempty"`
	Link          string `json:"link,omitempty"`
	PageLink      string `json:"page_link,omitempty"`
	Password      string `json:"password,omitempty"`
	NeedsPassword bool   `json:"needs_password"`
	Live          bool   `json:"live"` // can still be applied

	Changes []string `json:"changes,omitempty"` // in plain words, with whom they hit
	New     bool     `json:"new,omitempty"`     // the group had no policy
	Like    string   `json:"like,omitempty"`    // a group that the new one's name may be a slip for
}

// IssuedConfigs answers GET /v1/configs.
type IssuedConfigs struct {
	Issued []IssuedConfig `json:"issued"`
}

// An OpenedConfig is what a link says and does.
type OpenedConfig struct {
	Config
	Network     string   `json:"network"`
	NetworkName string   `json:"network_name"`
	Issuer      string   `json:"issuer"` // key id of the admin
	InForce     bool     `json:"in_force"`
	Changed     bool     `json:"changed"`
	Changes     []string `json:"changes"` // in plain words
}

// A NewConfig is the body of POST /v1/configs. What is left out is as in the
// version before.
type NewConfig struct {
	Group         string   `json:"group"`
	Members       []string `json:"members,omitempty"`
	Files         *bool    `json:"files,omitempty"`
	Location      *bool    `json:"location,omitempty"`
	Compliance    *string  `json:"compliance,omitempty"`
	TTLMinutes    int      `json:"ttl_min,omitempty"`
	MaxAgeMinutes int      `json:"max_age_min,omitempty"`
	Push          bool     `json:"push,omitempty"`
	Withdraw      bool     `json:"withdraw,omitempty"`
	Open          bool     `json:"open,omitempty"`
	Password      string   `json:"password,omitempty"`
	Again         bool     `json:"again,omitempty"`
	AdminPassword string   `json:"admin_password,omitempty"`

	ReadReceipts *bool    `json:"read_receipts,omitempty"`
	ATAK         *bool    `json:"atak,omitempty"`
	Previews     *bool    `json:"previews,omitempty"`
	KeepDays     *uint16  `json:"keep_days,omitempty"`
	Rooms        []string `json:"rooms,omitzero"`
	NetworkRooms []string `json:"network_rooms,omitzero"`
	Clear        []string `json:"in_the_clear,omitzero"`
	KeepTracksH  *int     `json:"keep_tracks_h,omitempty"`

	Settings map[string]string `json:"settings,omitempty"` // values by the switches' names

	Add    []string `json:"add,omitempty"`
	Remove []string `json:"remove,omitempty"`
	Back   *uint64  `json:"back,omitempty"` // the version to start from; 0: the one before
	DryRun bool     `json:"dry_run,omitempty"`
}

// A GivenConfig is the body of POST /v1/configs/read and /v1/configs/apply.
type GivenConfig struct {
	Link     string `json:"link"`
	Password string `json:"password,omitempty"`
	File     bool   `json:"file,omitempty"` // it came as a file
}
