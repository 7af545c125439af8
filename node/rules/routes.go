package rules

import (
	"context"
	"net/http"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
	"outrider/offline/policy"
)

// Configs is the service behind Routes: it shows, issues and applies signed policies, which the
// code also calls configs. [Service] implements it.
type Configs interface {
	// Policy returns the policy in force. A user gets their own options and the groups that
	// those come from. The zero user, which stands for the operator, gets all groups.
	Policy(ctx context.Context, user identity.UserID) (Policy, error)
	// Issued lists the versions that were exported or pushed.
	Issued(ctx context.Context) ([]IssuedConfig, error)
	IssueConfig(ctx context.Context, c NewConfig) (IssuedConfig, error)
	// ReadConfig describes what applying a link would do, and changes nothing.
	ReadConfig(ctx context.Context, c GivenConfig) (OpenedConfig, error)
	ApplyConfig(ctx context.Context, c GivenConfig) (OpenedConfig, error)
}

// Peopled is an optional interface of Configs, for listing users with their groups.
type Peopled interface {
	People(ctx context.Context) (wire.Roll, error)
}

// Limits of requests.
const (
	maxGroupMembers = 2048
	MaxLink         = 128 << 10 // bytes of text; a frame of 64 KiB in base32 has 105 KB
)

// A Policy describes the rules now in force, for one user or for the operator.
type Policy struct {
	Files, Location Switch   // whether the requesting user may send files and positions
	NoReadReceipts  string   // the group that forbids read receipts, or ""
	NoATAK          string   // the group that forbids TAK clients, or ""
	NoPreviews      string   // the group that forbids previews, or ""
	Groups          []string // the user's security groups
	Configs         []ConfigState
	Readers         []Reader // the archive users, whom every user can see

	Settings map[string]policy.Setting // the user's options that differ from their defaults
	Typing   bool                      // typing indicators are allowed
}

// A Switch says whether a feature is allowed.
type Switch struct {
	Allowed bool
	Group   string // the group that forbids it
}

// A Reader is a user's id and name: an archive user or, in ConfigState.Members, a group member.
type Reader struct {
	User identity.UserID
	Name string
}

// ConfigState describes a group's policy in force, or one version of it.
type ConfigState struct {
	Group           string
	Sequence        uint64 // the version number
	Source          string // link, file, mesh
	Issued, Expires time.Time
	PastDays        int // days since Expires; a day that has begun counts
	Files, Location bool
	NoReadReceipts  bool
	NoATAK          bool
	NoPreviews      bool
	KeepDays        uint16
	KeepTracks      time.Duration
	Members         []Reader        // empty for the group "default"
	Seen            uint64          // the highest version seen; if above Sequence, that version is overridden by this one's higher-ranking Source
	Conflict        bool            // two different versions have this number
	Merged          bool            // merged from versions that admins made concurrently
	Unverified      bool            // accepted under a clock that is not confirmed
	Later           bool            // made by a later release; not all of it is enforced here
	Compliance      identity.UserID // the archive user, who receives a copy of all messages; zero if none
	ComplianceName  string          // empty if the name has not reached this node

	Rooms, NetworkRooms []string // titles of default rooms
	Clear               []string // the rooms that may be forwarded unencrypted

	Settings map[string]string // options that differ from their defaults, by their names in policy.Table
}

// NewConfig is a request for the next version of a group's policy. A nil field keeps the value
// of the previous version.
type NewConfig struct {
	Group           string
	Members         []string // names or ids; nil: as before
	Files, Location *bool
	ReadReceipts    *bool
	ATAK            *bool
	Previews        *bool
	KeepDays        *uint16
	KeepTracksH     *int
	Compliance      *string       // name or id of the archive user; "" for none
	TTL             time.Duration // how long it can be applied; 0 means 7 days, 1 day with an archive user, or no limit if pushed
	MaxAge          time.Duration // 0: none
	Push            bool          // send over the mesh; otherwise a link is made
	Withdraw        bool          // withdraw the group's policy; implies Push
	Open            bool          // a link without a password, for nodes of this network only
	Password        []byte        // for the link; if empty, six words are generated
	Again           bool          // return the newest link again; needs no admin password
	AdminPassword   []byte

	Rooms, NetworkRooms []string // titles of default rooms
	Clear               []string // the rooms that may be forwarded unencrypted

	Settings map[string]string // values by the names of policy.Table

	Add, Remove []string // members, by name or id; the others stay
	Back        *uint64  // the version to start from in place of the newest; 0 means the one before the newest
	DryRun      bool     // only describe the changes; needs no admin password
}

// Foreseen describes what a new version changes.
type Foreseen struct {
	Changes []string // descriptions, each with the affected users
	New     bool     // the group had no policy
	Like    string   // an existing group that the new group's name may be a typo for

	Sentences  []string // Changes as whole sentences
	NotReached []string // the groups that keep another value of a requested option
	Groups     []string // for a change of all groups: those that get a new version
}

// IssuedConfig describes a version that an admin has issued.
type IssuedConfig struct {
	ConfigState
	Foreseen          // only from IssueConfig
	Pushed, Withdrawn bool
	Link, PageLink    string // empty if pushed
	Password          string // only from IssueConfig, and only if it was generated
	NeedsPassword     bool
	Live              bool // can still be applied
}

// GivenConfig is an exported policy to be read or applied.
type GivenConfig struct {
	Link     string // a link, or the encrypted policy that a link carries, as text
	Password []byte // empty if it needs none
	File     bool   // it came as a file
}

// OpenedConfig describes an exported policy and the effect of applying it.
type OpenedConfig struct {
	ConfigState
	Network     identity.NetworkID
	NetworkName string
	Issuer      string   // key id of the admin
	InForce     bool     // after applying; false if a stronger version stays in force
	Changed     bool     // applying changes the state in force
	Changes     []string // descriptions for the reader
}

func configView(c ConfigState) wire.Config {
	out := wire.Config{
		Group: c.Group, Sequence: c.Sequence, Source: c.Source, Issued: wire.At(c.Issued), Expires: wire.At(c.Expires), PastDays: c.PastDays, Files: c.Files, Location: c.Location,
		Seen: c.Seen, Conflict: c.Conflict, Unverified: c.Unverified, Later: c.Later, Members: configUserViews(c.Members),
		NoReadReceipts: c.NoReadReceipts, NoATAK: c.NoATAK, NoPreviews: c.NoPreviews, KeepDays: c.KeepDays, Rooms: c.Rooms, NetworkRooms: c.NetworkRooms, Clear: c.Clear,
		KeepTracksH: int(c.KeepTracks / time.Hour), Settings: c.Settings, Merged: c.Merged,
	}
	if !c.Compliance.IsZero() {
		out.Compliance, out.Reader = c.Compliance.String(), c.ComplianceName
	}
	return out
}

func configUserViews(list []Reader) []wire.ConfigUser {
	out := make([]wire.ConfigUser, len(list))
	for i, m := range list {
		out[i] = wire.ConfigUser{UserID: m.User.String(), Name: m.Name}
	}
	return out
}

func issuedView(c IssuedConfig) wire.IssuedConfig {
	return wire.IssuedConfig{
		Config: configView(c.ConfigState), Pushed: c.Pushed, Withdrawn: c.Withdrawn, Link: c.Link, PageLink: c.PageLink,
		Password: c.Password, NeedsPassword: c.NeedsPassword, Live: c.Live, Changes: c.Changes, New: c.New, Like: c.Like,
		Sentences: c.Sentences, NotReached: c.NotReached, Groups: c.Groups,
	}
}

func openedView(c OpenedConfig) wire.OpenedConfig {
	return wire.OpenedConfig{
		Config: configView(c.ConfigState), Network: c.Network.String(), NetworkName: c.NetworkName, Issuer: c.Issuer,
		InForce: c.InForce, Changed: c.Changed, Changes: httpd.OrEmpty(c.Changes),
	}
}

// Routes returns the routes for policies.
func Routes(c Configs) (t httpd.Table) {
	r := configRoutes{c}
	t.HandlePersonal("GET /v1/policy", httpd.Monitors|httpd.Users, r.policy).Describe(httpd.Doc{
		Summary: "Get the policy in force", Response: wire.Policy{},
		Text: "With a session, returns the rules for that user. On the socket without one, returns all security groups with " +
			"their members.",
	})
	t.Handle("GET /v1/configs", httpd.Admins, r.issued).Describe(httpd.Doc{
		Summary: "List issued policies", Response: wire.IssuedConfigs{},
		Text: "Returns in `issued` the policies of all admins, each with `pushed`, `withdrawn`, `link`, `needs_password` and " +
			"`live`. Only links created on this node are included.",
	})
	t.Handle("POST /v1/configs", httpd.Admins, r.issue).Describe(httpd.Doc{
		Summary: "Issue a policy", Request: wire.NewConfig{}, Response: wire.IssuedConfig{}, Status: 201, OtherStatus: 200,
		Text: "Issues the next version of a security group's policy, on the node that holds the admin key. Only `group` and " +
			"`admin_password` are needed. Omitted fields keep their values from the previous version. The rules are `members` " +
			"(names or ids), `files`, `location`, `read_receipts`, `previews`, `keep_days`, `atak`, `rooms`, `network_rooms`, " +
			"`compliance` (empty for no archive user), `ttl_min` and `max_age_min`. `settings` sets any policy option, such " +
			"as `audio` to `off` or `max-file` to `20MB`, with the name and value of its flag in `outrider policy set GROUP`. " +
			"`add` and `remove` name members and leave the others. `back` starts from that version in place of the newest, " +
			"and 0 from the one before the newest.\n\n" +
			"`push` distributes the policy through the mesh, and `withdraw` takes it back the same way. Otherwise the " +
			"response has a `link`, and a generated `password` unless the request has `password` or `open` (for nodes of this " +
			"network only). `again` returns the newest link once more, without its password. `dry_run` returns 200, needs no " +
			"password and changes nothing.\n\n" +
			"Each response has `changes`, sentences that name the affected users; `new` if the group had no policy; and " +
			"`like`, a group that the new name may be a typo for. `sentences` has the changes as whole sentences, and " +
			"`not_reached` the groups that keep another value of a requested option.\n\n" +
			"`all_groups`, in place of `group`, takes only `settings` and needs `push`. It issues a version of `default`, which " +
			"is returned, and of each other group that has another value. `groups` lists them all.",
	})
	t.Handle("GET /v1/configs/switches", httpd.Admins, switchTable).Describe(httpd.Doc{
		Summary: "List policy options", Response: wire.SwitchTable{},
		Text: "Returns `switches`, each with `name`, `kind`, `help` and `default`. `kind` is `on_off`, `number`, `text` or " +
			"`lines`, a list with one entry per line.",
	})
	t.Handle("POST /v1/configs/read", httpd.Admins, r.given(c.ReadConfig)).Describe(httpd.Doc{
		Summary: "Preview a policy link", Request: wire.GivenConfig{}, Response: wire.OpenedConfig{},
		Text: "Verifies a policy and changes nothing. Takes `link` (a link, or the bare frame as text), `password`, and `file` " +
			"if the policy came as one. Returns the policy with `network`, `network_name`, `issuer`, `in_force`, `changed` " +
			"and `changes` (sentences). The errors are `422 bad_config`, `422 bad_link` for a wrong password, and " +
			"`400 link_damaged`.",
	})
	t.Handle("POST /v1/configs/apply", httpd.Operator, r.given(c.ApplyConfig)).Describe(httpd.Doc{
		Summary: "Apply a policy link", Request: wire.GivenConfig{}, Response: wire.OpenedConfig{},
		Text: "As `POST /v1/configs/read`, but applies the policy.",
	})
	if p, ok := c.(Peopled); ok {
		t.Handle("GET /v1/network/people", httpd.Monitors, func(w http.ResponseWriter, r *httpd.Request) error {
			out, err := p.People(r.Context())
			if err == nil {
				httpd.WriteJSON(w, http.StatusOK, out)
			}
			return err
		}).Describe(httpd.Doc{
			Summary: "List the network's users", Response: wire.Roll{},
			Text: "Returns `people` by name, each with `user_id`, `name`, `state`, `guest`, `groups` and `suspended`. `state` is " +
				"`joined`, `invited` (has a link, and this node has not heard that it was used) or `ended` (the certificate waits " +
				"for renewal).",
		})
	}
	if k, ok := c.(operatorKeeper); ok {
		t = append(t, operatorRoutes(k)...)
	}
	return t
}

type configRoutes struct{ configs Configs }

// policy is GET /v1/policy. A user gets their own policy, and the operator gets all.
func (c configRoutes) policy(w http.ResponseWriter, r *httpd.Request) error {
	p, err := c.configs.Policy(r.Context(), r.User)
	if err != nil {
		return err
	}
	out := wire.Policy{Configs: make([]wire.Config, len(p.Configs)), Readers: configUserViews(p.Readers)}
	for i, one := range p.Configs {
		out.Configs[i] = configView(one)
	}
	if !r.User.IsZero() {
		out.Groups, out.Switches = httpd.OrEmpty(p.Groups), &wire.Switches{Files: wire.Switch(p.Files), Location: wire.Switch(p.Location), NoReadReceipts: p.NoReadReceipts, NoPreviews: p.NoPreviews, NoATAK: p.NoATAK, Typing: p.Typing}
		out.Switches.Settings = map[string]wire.Setting{}
		for name, s := range p.Settings {
			out.Switches.Settings[name] = wire.Setting(s)
		}
	}
	httpd.WriteJSON(w, http.StatusOK, out)
	return nil
}

// issued is GET /v1/configs.
func (c configRoutes) issued(w http.ResponseWriter, r *httpd.Request) error {
	list, err := c.configs.Issued(r.Context())
	if err != nil {
		return err
	}
	out := wire.IssuedConfigs{Issued: make([]wire.IssuedConfig, len(list))}
	for i, one := range list {
		out.Issued[i] = issuedView(one)
	}
	httpd.WriteJSON(w, http.StatusOK, out)
	return nil
}

// switchTable is GET /v1/configs/switches.
func switchTable(w http.ResponseWriter, _ *httpd.Request) error {
	var out wire.SwitchTable
	for _, s := range policy.Table {
		out.Switches = append(out.Switches, wire.SwitchRow{Name: s.Name, Kind: string(s.Kind()), Help: s.Help, Default: s.Default()})
	}
	httpd.WriteJSON(w, http.StatusOK, out)
	return nil
}

// issue is POST /v1/configs.
func (c configRoutes) issue(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.NewConfig
	if err := r.Decode(&in); err != nil {
		return err
	}
	out, err := c.issueRequested(r.Context(), in)
	if err != nil {
		return err
	}
	if in.DryRun {
		httpd.WriteJSON(w, http.StatusOK, issuedView(out))
		return nil
	}
	httpd.WriteJSON(w, http.StatusCreated, issuedView(out))
	return nil
}

func (c configRoutes) issueRequested(ctx context.Context, in wire.NewConfig) (IssuedConfig, error) {
	if all, ok := c.configs.(allGroupsIssuer); ok && in.AllGroups {
		out, err := all.issueForAll(ctx, in)
		return out, configError(err)
	}
	q, err := ParseNewConfig(in)
	if err != nil {
		return IssuedConfig{}, err
	}
	return c.configs.IssueConfig(ctx, q)
}

// ParseNewConfig validates a request for the next version of a policy.
func ParseNewConfig(in wire.NewConfig) (none NewConfig, _ error) {
	const year = 366 * 24 * 60
	switch {
	case in.AllGroups:
		return none, errAllGroups
	case in.Group == "" || len(in.Group) > httpd.MaxName:
		return none, httpd.BadRequest("group, the name of a security group, is needed")
	case max(len(in.Members), len(in.Add), len(in.Remove)) > maxGroupMembers:
		return none, httpd.BadRequest("a group has at most %d members", maxGroupMembers)
	case in.TTLMinutes < 0 || in.TTLMinutes > year || in.MaxAgeMinutes < 0 || in.MaxAgeMinutes > 10*year:
		return none, httpd.BadRequest("ttl_min or max_age_min is out of bounds")
	case in.KeepTracksH != nil && (*in.KeepTracksH < 0 || *in.KeepTracksH > 30*24):
		return none, httpd.BadRequest("keep_tracks_h is 0 to 720")
	case len(in.Password) > httpd.MaxPassword || len(in.AdminPassword) > httpd.MaxPassword:
		return none, httpd.BadRequest("a password has at most %d bytes", httpd.MaxPassword)
	case (in.Withdraw || in.Again) && (in.Back != nil || len(in.Add)+len(in.Remove) > 0):
		return none, httpd.BadRequest("withdraw and again go without add, remove and back")
	case in.Password != "" && in.Open:
		return none, httpd.BadRequest("open makes a link without a password: give one of the two")
	}
	if in.Password != "" {
		if err := httpd.CheckNewPassword(in.Password); err != nil {
			return none, err
		}
	}
	return NewConfig{
		Group: in.Group, Members: in.Members, Files: in.Files, Location: in.Location, Compliance: in.Compliance,
		ReadReceipts: in.ReadReceipts, ATAK: in.ATAK, Previews: in.Previews, KeepDays: in.KeepDays, Rooms: in.Rooms, NetworkRooms: in.NetworkRooms, Clear: in.Clear, KeepTracksH: in.KeepTracksH,
		TTL: time.Duration(in.TTLMinutes) * time.Minute, MaxAge: time.Duration(in.MaxAgeMinutes) * time.Minute,
		Push: in.Push, Withdraw: in.Withdraw, Open: in.Open, Password: []byte(in.Password), Again: in.Again, AdminPassword: []byte(in.AdminPassword),
		Add: in.Add, Remove: in.Remove, Back: in.Back, DryRun: in.DryRun, Settings: in.Settings,
	}, nil
}

// given returns the handler for POST /v1/configs/read or /apply.
func (configRoutes) given(do func(context.Context, GivenConfig) (OpenedConfig, error)) httpd.Handler {
	return func(w http.ResponseWriter, r *httpd.Request) error {
		var in wire.GivenConfig
		if err := r.Decode(&in); err != nil {
			return err
		}
		if in.Link == "" || len(in.Link) > MaxLink || len(in.Password) > httpd.MaxPassword {
			return httpd.BadRequest("link, of at most %d bytes, is needed", MaxLink)
		}
		out, err := do(r.Context(), GivenConfig{Link: in.Link, Password: []byte(in.Password), File: in.File})
		if err != nil {
			return err
		}
		httpd.WriteJSON(w, http.StatusOK, openedView(out))
		return nil
	}
}

// Petitions is the service that handles a member's request for an admin to name a room's owner.
type Petitions interface {
	// ReadPetition describes what a link requests, and signs nothing.
	ReadPetition(ctx context.Context, q wire.GivenPetition) (wire.Petition, error)
	SignPetition(ctx context.Context, q wire.GivenPetition) (wire.Petition, error)
}

// PetitionRoutes returns the routes for requests to name a room's owner.
func PetitionRoutes(p Petitions) (t httpd.Table) {
	answer := func(do func(context.Context, wire.GivenPetition) (wire.Petition, error)) httpd.Handler {
		return func(w http.ResponseWriter, r *httpd.Request) error {
			var in wire.GivenPetition
			if err := r.Decode(&in); err != nil {
				return err
			}
			if len(in.AdminPassword) > httpd.MaxPassword {
				return httpd.BadRequest("a password has at most %d bytes", httpd.MaxPassword)
			}
			out, err := do(r.Context(), in)
			if err == nil {
				httpd.WriteJSON(w, http.StatusOK, out)
			}
			return err
		}
	}
	t.Handle("POST /v1/petitions/read", httpd.Admins, answer(p.ReadPetition)).Describe(httpd.Doc{
		Summary: "Preview a request to name a room's owner", Request: wire.GivenPetition{}, Response: wire.Petition{},
		Text: "Takes `link`, on the node that holds the admin key, and needs no password. Returns `in`, the room's original " +
			"`title`, and `owner` with `user_id` and `name`.",
	})
	t.Handle("POST /v1/petitions/sign", httpd.Admins, answer(p.SignPetition)).Describe(httpd.Doc{
		Summary: "Approve a request to name a room's owner", Request: wire.GivenPetition{}, Response: wire.Petition{},
		Text: "Takes `link` and `admin_password`. Returns the same as `POST /v1/petitions/read`, with the `link` for " +
			"`POST /v1/rooms/accept`.",
	})
	return t
}
