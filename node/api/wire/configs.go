package wire

// A Switch is the state of an on/off policy option for one user.
type Switch struct {
	Allowed bool   `json:"allowed"`
	Group   string `json:"group,omitempty"` // the security group whose policy forbids it
}

// Switches are the policy options in force for one user.
type Switches struct {
	Files    Switch `json:"files"`
	Location Switch `json:"location"`

	NoReadReceipts string `json:"no_read_receipts,omitempty"` // the security group that forbids read receipts
	NoATAK         string `json:"no_atak,omitempty"`          // the security group that forbids TAK clients
	NoPreviews     string `json:"no_previews,omitempty"`      // the security group that keeps texts out of notifications

	Typing   bool               `json:"typing,omitempty"`   // POST /v1/typing is allowed
	Settings map[string]Setting `json:"settings,omitempty"` // options that differ from their defaults, by name
}

// A Setting is the value of a policy option for one user, and the security group that sets it.
type Setting struct {
	Value string `json:"value"`
	Group string `json:"group"`
}

// A SwitchTable is the response of GET /v1/configs/switches.
type SwitchTable struct {
	Switches []SwitchRow `json:"switches"`
}

// A SwitchRow describes a policy option, for user interfaces in which admins set it.
type SwitchRow struct {
	Name    string `json:"name"`
	Kind    string `json:"kind"` // on_off, number, text, lines
	Help    string `json:"help"`
	Default string `json:"default"`
}

// A ConfigUser names a user in a policy or petition: a member, an archive user or an owner.
type ConfigUser struct {
	UserID string `json:"user_id"`
	Name   string `json:"name"`
}

// A Policy is the response of GET /v1/policy. Groups and Switches are set only for a logged-in user.
type Policy struct {
	Configs  []Config     `json:"configs"`
	Groups   []string     `json:"groups,omitzero"`
	Readers  []ConfigUser `json:"readers"` // the archive users
	Switches *Switches    `json:"switches,omitempty"`
}

// A Config is one version of a security group's policy.
type Config struct {
	Group      string       `json:"group"`
	Sequence   uint64       `json:"sequence"`         // version number
	Source     string       `json:"source,omitempty"` // link, file, mesh
	Issued     Time         `json:"issued"`
	Expires    Time         `json:"expires,omitzero"`
	PastDays   int          `json:"past_days,omitempty"` // days since Expires; the policy stays in force
	Files      bool         `json:"files"`
	Location   bool         `json:"location"`
	Members    []ConfigUser `json:"members,omitempty"`
	Seen       uint64       `json:"seen"`                      // the highest Sequence seen for this group
	Conflict   bool         `json:"conflict,omitempty"`        // two different policies have this Sequence
	Merged     bool         `json:"merged,omitempty"`          // combines concurrent versions of several admins
	Unverified bool         `json:"unverified,omitempty"`      // applied while the clock was unconfirmed
	Later      bool         `json:"later,omitempty"`           // has options of a newer release, which are not enforced
	Compliance string       `json:"compliance,omitempty"`      // id of the archive user
	Reader     string       `json:"compliance_name,omitempty"` // name of the archive user

	NoReadReceipts bool     `json:"no_read_receipts,omitempty"`
	NoATAK         bool     `json:"no_atak,omitempty"`
	NoPreviews     bool     `json:"no_previews,omitempty"`
	KeepDays       uint16   `json:"keep_days,omitempty"`     // longest retention of saved files
	Rooms          []string `json:"rooms,omitempty"`         // titles of the group's default rooms
	NetworkRooms   []string `json:"network_rooms,omitempty"` // titles of default rooms for all users
	Clear          []string `json:"in_the_clear,omitempty"`  // rooms that feeds may forward unencrypted
	KeepTracksH    int      `json:"keep_tracks_h,omitempty"`

	Settings map[string]string `json:"settings,omitempty"` // options that differ from their defaults, by name
}

// An IssuedConfig is a policy version that an admin has issued, with its link if that was
// created on this node.
type IssuedConfig struct {
	Config
	Pushed        bool   `json:"pushed,omitempty"` // distributed through the mesh
	Withdrawn     bool   `json:"withdrawn,omitempty"`
	Link          string `json:"link,omitempty"`
	PageLink      string `json:"page_link,omitempty"`
	Password      string `json:"password,omitempty"`
	NeedsPassword bool   `json:"needs_password"`
	Live          bool   `json:"live"` // can still be applied

	Changes []string `json:"changes,omitempty"` // sentences that describe the changes and name the affected users
	New     bool     `json:"new,omitempty"`     // the group had no policy
	Like    string   `json:"like,omitempty"`    // an existing group whose name Group may be a typo of

	Sentences  []string `json:"sentences,omitempty"`   // Changes as whole sentences
	NotReached []string `json:"not_reached,omitempty"` // groups that keep another value of a requested option
	Groups     []string `json:"groups,omitempty"`      // with NewConfig.AllGroups: those that get a new version
}

// IssuedConfigs is the response of GET /v1/configs.
type IssuedConfigs struct {
	Issued []IssuedConfig `json:"issued"`
}

// An OpenedConfig is the content of a policy link, and the effect of applying it.
type OpenedConfig struct {
	Config
	Network     string   `json:"network"`
	NetworkName string   `json:"network_name"`
	Issuer      string   `json:"issuer"` // key id of the admin
	InForce     bool     `json:"in_force"`
	Changed     bool     `json:"changed"`
	Changes     []string `json:"changes"` // sentences that describe the changes
}

// A NewConfig is the body of POST /v1/configs, which issues a policy. Omitted fields keep their
// values from the previous version.
type NewConfig struct {
	Group         string   `json:"group"`
	Members       []string `json:"members,omitempty"`
	Files         *bool    `json:"files,omitempty"`
	Location      *bool    `json:"location,omitempty"`
	Compliance    *string  `json:"compliance,omitempty"`
	TTLMinutes    int      `json:"ttl_min,omitempty"`
	MaxAgeMinutes int      `json:"max_age_min,omitempty"`
	Push          bool     `json:"push,omitempty"` // distribute through the mesh, not by link
	Withdraw      bool     `json:"withdraw,omitempty"`
	Open          bool     `json:"open,omitempty"` // the link needs no password
	Password      string   `json:"password,omitempty"`
	Again         bool     `json:"again,omitempty"` // return the newest link again
	AdminPassword string   `json:"admin_password,omitempty"`

	ReadReceipts *bool    `json:"read_receipts,omitempty"`
	ATAK         *bool    `json:"atak,omitempty"`
	Previews     *bool    `json:"previews,omitempty"`
	KeepDays     *uint16  `json:"keep_days,omitempty"`
	Rooms        []string `json:"rooms,omitzero"`
	NetworkRooms []string `json:"network_rooms,omitzero"`
	Clear        []string `json:"in_the_clear,omitzero"`
	KeepTracksH  *int     `json:"keep_tracks_h,omitempty"`

	Settings map[string]string `json:"settings,omitempty"` // values of policy options, by name

	Add    []string `json:"add,omitempty"`    // members to add
	Remove []string `json:"remove,omitempty"` // members to remove
	Back   *uint64  `json:"back,omitempty"`   // the version to start from; 0 is the one before the newest
	DryRun bool     `json:"dry_run,omitempty"`

	AllGroups bool `json:"all_groups,omitempty"` // in place of Group: sets Settings in every group
}

// A GivenConfig is the body of POST /v1/configs/read and /v1/configs/apply.
type GivenConfig struct {
	Link     string `json:"link"`
	Password string `json:"password,omitempty"`
	File     bool   `json:"file,omitempty"` // the policy came as a file
}
