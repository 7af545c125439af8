package policy

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Switches holds the values of the policy options, which say what a user may do. Each has a row
// in Table.
type Switches struct {
	Files    bool // file attachments, including voice notes
	Location bool // sharing positions

	NoReadReceipts bool // the user neither sends nor sees read receipts
	NoATAK         bool // the user has no TAK client, and appears on no client's map
	NoPreviews     bool // notifications show no message text

	KeepDays uint16 // the most days that the user's saved files are kept; 0 means no limit

	NoAudio         bool // the user is in no call, and neither speaks nor listens by push-to-talk
	NoVideo         bool // the user neither sends nor sees camera or screen video
	TCPOnly         bool // calls do not use UDP
	CoreByProxy     bool // the user's node makes no direct connection to the core
	NoOtherNetworks bool // no messages to or from federated networks, despite any agreement
	NoGuests        bool // no messages to or from guests; on a guest, no messages at all
	NoMap           bool // no map objects, and no map in the web app; positions and alerts remain
	NoTyping        bool // the user neither sends nor sees typing indicators
	NoLastSeen      bool // the user neither shows nor sees when people were last active
	NoLinks         bool // addresses in messages stay plain text
	Bot             bool // the user is a program, which receives only the room messages that mention it
	BotsRead        bool // bots read the user's room messages even without a mention

	MaxFile      uint64        // in bytes; 0 means the node's limit
	MaxLifetime  time.Duration // of a message; 0 means the network's
	PreviewTypes string        // extensions of the files that are shown inline; see ShowsInline
	LinkPreviews string        // hosts whose pages the user's node may fetch for a preview, or Public
	Tag          string        // see ReadTag
	QuickAnswers string        // one per line
	ReportForms  string        // one per line; see Forms
	MustAct      string        // one line per form; see Actors
	CorePins     string        // additional keys that the core's servers may present; see State.Core
	CoreVia      string        // routes to the core, in order

	// The device profile of the user's TAK clients. Lists have one entry per line.
	TAKTeam, TAKRole string
	TAKCallsigns     string // see Callsign
	TAKChannels      string // titles of default rooms, and Public
	TAKPreferences   string // see Preferences
	NoTAKMaps        bool

	// TAKGateways lists, with commas, the ids of the users who may forward the user's name, position
	// and addressed messages to a TAK server.
	TAKGateways string
	// TAKEmergencies is On if those users also forward the user's SOS and MEDEVAC. It is empty until
	// an admin decides, which counts as Off.
	TAKEmergencies string

	// Logins. A number that is 0 sets no rule.
	PasswordLength, PasswordClasses uint16 // minimums for a new password
	LockoutAfter, EraseAfter        uint16 // consecutive wrong passwords on one node
	NoPasswordChange                bool
	Reauthenticate                  bool          // the web app locks whenever it is left
	SSOGrace                        time.Duration // how long a confirmation by the identity provider stays valid

	// ConfirmWithin is the time after which an unconfirmed urgent message alerts its sender; 0 means the default.
	ConfirmWithin time.Duration

	// Capture.
	RequireLock bool // the user's node must have a storage lock
	MayErase    bool // the user may erase their node from the web app

	// MayOperate gives the user the web app's screen "This node"; see State.MayOperate.
	MayOperate bool

	// Phones.
	NoWatch            bool // a locked web app has no alerts, push-to-talk or position
	NoRememberBrowsers bool // no session survives a restart of the node
	NoOfflineChats     bool // browsers store no received messages
	NoPhoneApps        bool // no ntfy, OwnTracks or Traccar Client

	// Packet radios.
	Compact           string // On, Off, or empty for wherever a packet radio may be on the path
	MeshtasticBridges string // see Bridges

	// Options of the whole network; see State.Network.
	SSOProvider string // issuer and client id, with a space between them
	LoginText   string // one paragraph per line
	LoginLogo   string // the bytes of a PNG file
	Hardened    bool   // see State.Hardened
	ReleaseKey  string // the minisign public key that must have signed the binaries of an update

	OfflinePlain string // On, Off or empty; see State.PlainPhones
	Visits       bool   // users may log in at any node, which then sees their password

	ArchiveAbsent string // see State.RefusesWithoutArchive
}

// Allowed holds the default of every option.
var Allowed = Switches{Files: true, Location: true}

// A Switch defines one policy option. Its value is text, which is the same on the command line,
// in the API and on the admin page.
type Switch struct {
	Name string // its flag's name, and its key in the API
	Help string
	// Says describes the option's effect. It has a %s for the value, unless that is on or off.
	Says string
	// NetworkWide options apply only in the group "default".
	NetworkWide bool
	// Privileged options admit people or destroy keys, so only full admins may set them.
	Privileged bool
	// may is the action that the stricter value forbids, as in "may no longer ...". If this
	// field is empty, changes are described with Says.
	may string
	// key is the option's key in the map of switches of an encoded policy. It is 0 for an
	// option that has a top-level key there. It is also its bit of edit.Fields, which has none above 60.
	key uint64
	// bitOf is the key of a related option, whose bit an option with a higher key shares. Concurrent
	// changes of the two then conflict, so that each gets its stricter value.
	bitOf uint64
	// lost is the option's value while a node's policies are damaged. Empty means the default.
	lost  string
	field // formats, parses, merges and encodes the value
}

// Table lists all options in display order. An option's flag, API field and descriptions are
// derived from its row. field-tests/config tests that each is enforced.
var Table = []Switch{
	{Name: "files", key: 1, lost: Off, field: allows(func(c *Config) *bool { return &c.Switches.Files }),
		Help: "on or off: file attachments and voice notes", Says: "files are off", may: "send or open files"},
	{Name: "max-file", key: 18, field: size(func(c *Config) *uint64 { return &c.Switches.MaxFile }),
		Help: "the largest file, for example 500kB or 20MB; off: the node's limit", Says: "files have %s at most"},
	{Name: "preview-types", key: 20, lost: None, field: fileExtensions(func(c *Config) *string { return &c.Switches.PreviewTypes }),
		Help: "file extensions that the web app shows inline, for example jpg,png; all or none", Says: "the files shown inline are %s"},
	{Name: "location", key: 2, lost: Off, field: allows(func(c *Config) *bool { return &c.Switches.Location }),
		Help: "on or off: sharing positions", Says: "positions are off", may: "share or see positions"},
	{Name: "map", key: 15, lost: Off, field: forbids(func(c *Config) *bool { return &c.Switches.NoMap }),
		Help: "on or off: markers, drawings and the web app's map; they need --location on", Says: "the map is off", may: "use the map"},
	{Name: "keep-tracks", field: tracks(func(c *Config) *time.Duration { return &c.KeepTracks }),
		Help: "how long the members' tracks are kept, 1h to 30d; off: as long as their positions", Says: "tracks are kept for %s"},
	{Name: "atak", key: 5, lost: Off, field: forbids(func(c *Config) *bool { return &c.Switches.NoATAK }),
		Help: "on or off: TAK clients", Says: "TAK clients are off", may: "use TAK clients"},
	{Name: "tak-callsign", key: 40, field: keyedLines(readCallsign, func(c *Config) *string { return &c.Switches.TAKCallsigns }),
		Help: "NAME=CALLSIGN, or a pattern for the others such as A-{name}; repeatable; none", Says: "the TAK callsigns are %s"},
	{Name: "tak-team", key: 41, field: oneOf(takTeams, func(c *Config) *string { return &c.Switches.TAKTeam }),
		Help: "the team colour of TAK clients, for example Red; none", Says: "the TAK team is %s"},
	{Name: "tak-role", key: 42, field: oneOf(takRoles, func(c *Config) *string { return &c.Switches.TAKRole }),
		Help: "the role of TAK clients, for example Medic; none", Says: "the TAK role is %s"},
	{Name: "tak-channel", key: 43, field: keyedLines(readChannel, func(c *Config) *string { return &c.Switches.TAKChannels }),
		Help: "a default room that is an active TAK channel, or public; repeatable; none", Says: "the active TAK channels are %s"},
	{Name: "tak-pref", key: 44, field: keyedLines(readPreference, func(c *Config) *string { return &c.Switches.TAKPreferences }),
		Help: "an ATAK preference as KEY=VALUE; repeatable; none", Says: "the ATAK preferences are %s"},
	{Name: "tak-maps", key: 45, field: forbids(func(c *Config) *bool { return &c.Switches.NoTAKMaps }),
		Help: "on or off: the node's raster maps in TAK clients", Says: "TAK clients get no maps", may: "use the node's maps in TAK clients"},
	{Name: "tak-gateway", key: 31, Privileged: true, field: gatewayUsers(func(c *Config) *string { return &c.Switches.TAKGateways }),
		Help: "gateway users who connect the members to a TAK server, without end-to-end encryption; with commas; none",
		Says: "names, positions and messages for a TAK server LEAVE END-TO-END ENCRYPTION at the gateway users %s"},
	{Name: "tak-emergencies", key: 82, bitOf: 31, Privileged: true, field: consent(func(c *Config) *string { return &c.Switches.TAKEmergencies }),
		Help: "on, off or unset: the gateways forward each active SOS or MEDEVAC for everybody or for them, also an earlier one; a group's first --tak-gateway sets on",
		Says: "forwarding an SOS or MEDEVAC to the TAK server, WITHOUT END-TO-END ENCRYPTION, is %s"},
	{Name: "read-receipts", key: 3, lost: Off, field: forbids(func(c *Config) *bool { return &c.Switches.NoReadReceipts }),
		Help: "on or off: telling who has read a message", Says: "read receipts are off", may: "send or see read receipts"},
	{Name: "confirm-within", key: 32, field: grace(func(c *Config) *time.Duration { return &c.Switches.ConfirmWithin }),
		Help: "when an unconfirmed urgent message alerts its sender, 1m to 30d; off: the built-in 5m", Says: "unconfirmed urgent messages alert their sender after %s"},
	{Name: "typing", key: 24, lost: Off, field: forbids(func(c *Config) *bool { return &c.Switches.NoTyping }),
		Help: "on or off: showing who is typing", Says: "nobody sees who is typing", may: "show or see who is typing"},
	{Name: "last-seen", key: 36, lost: Off, field: forbids(func(c *Config) *bool { return &c.Switches.NoLastSeen }),
		Help: "on or off: showing when people were last active", Says: "last seen is off", may: "show or see when people were last active"},
	{Name: "previews", key: 4, lost: Off, field: forbids(func(c *Config) *bool { return &c.Switches.NoPreviews }),
		Help: "on or off: the text of a message in a notification", Says: "notifications show no text", may: "see texts in notifications"},
	{Name: "links", key: 16, lost: Off, field: forbids(func(c *Config) *bool { return &c.Switches.NoLinks }),
		Help: "on or off: buttons below a message that copy its web addresses", Says: "web addresses stay plain text", may: "get buttons for web addresses"},
	{Name: "link-previews", key: 26, field: hosts(func(c *Config) *string { return &c.Switches.LinkPreviews }),
		Help: "hosts whose pages a sender's node may fetch for a preview, for example wiki.example.org; public; none", Says: "previews may be fetched from %s"},
	{Name: "max-lifetime", key: 19, field: lifetime(func(c *Config) *time.Duration { return &c.Switches.MaxLifetime }),
		Help: "the maximum message lifetime, for example 12h or 3d; off: the network's", Says: "messages live for %s at most"},
	{Name: "keep-days", key: 6, field: days(func(c *Config) *uint16 { return &c.Switches.KeepDays }),
		Help: "the maximum number of days that saved files are kept; 0: no limit", Says: "saved files are kept for %s days at most"},
	{Name: "audio", key: 10, lost: Off, field: forbids(func(c *Config) *bool { return &c.Switches.NoAudio }),
		Help: "on or off: calls and push-to-talk", Says: "calls and push-to-talk are off", may: "call or use push-to-talk"},
	{Name: "video", key: 11, lost: Off, field: forbids(func(c *Config) *bool { return &c.Switches.NoVideo }),
		Help: "on or off: camera and screen in calls", Says: "camera and screen are off", may: "send or see camera and screen"},
	{Name: "tcp-only", key: 12, lost: On, field: demands(func(c *Config) *bool { return &c.Switches.TCPOnly }),
		Help: "on or off: calls use TCP alone", Says: "calls use TCP alone", may: "call over UDP"},
	{Name: "core-by-proxy", key: 25, field: demands(func(c *Config) *bool { return &c.Switches.CoreByProxy }),
		Help: "on or off: the members' nodes reach the core only through a proxy of core.via", Says: "the core is reached only through a proxy", may: "reach the core without a proxy"},
	{Name: "core-via", key: 28, field: coreRoutes(func(c *Config) *string { return &c.Switches.CoreVia }),
		Help: "routes to the core that are tried before core.via, for example http://10.0.0.1:3128,direct; none", Says: "the first routes to the core are %s"},
	{Name: "core-pins", key: 27, field: corePins(func(c *Config) *string { return &c.Switches.CorePins }),
		Help: "certificate pins that are accepted besides core.pins, with commas; none", Says: "the core may also show the keys %s"},
	{Name: "other-networks", key: 13, lost: Off, field: forbids(func(c *Config) *bool { return &c.Switches.NoOtherNetworks }),
		Help: "on or off: messaging users of federated networks", Says: "other networks are off", may: "message other networks"},
	{Name: "guests", key: 14, lost: Off, field: forbids(func(c *Config) *bool { return &c.Switches.NoGuests }),
		Help: "on or off: messaging guests; off for a guest blocks that guest", Says: "guests are off", may: "exchange messages with guests or as one"},
	{Name: "bots", key: 23, field: demands(func(c *Config) *bool { return &c.Switches.Bot }),
		Help: "on or off: the members are programs, whose names end in bot; in a room they receive only mentions", Says: "the members are bots"},
	{Name: "bots-read", key: 17, field: allows(func(c *Config) *bool { return &c.Switches.BotsRead }),
		Help: "on or off: bots read what members say in a room without being mentioned", Says: "bots read rooms without being mentioned", may: "be read by bots without a mention"},
	{Name: "tag", key: 21, field: tag(func(c *Config) *string { return &c.Switches.Tag }),
		Help: "COLOUR:NAME on every screen and under the members' names, for example red:SECRET; none", Says: "the tag is %s"},
	{Name: "quick-answer", key: 22, field: answers(func(c *Config) *string { return &c.Switches.QuickAnswers }),
		Help: "a text that members send with one tap; all of them, 10 at most; none", Says: "the quick answers are %s"},
	{Name: "form", key: 33, field: keyedLines(readForm, func(c *Config) *string { return &c.Switches.ReportForms }),
		Help: "a report form, for example \"LOGSTAT/priority: Water; Fuel=green|amber|red\"; repeatable; none", Says: "the added report forms are %s"},
	{Name: "must-act", key: 70, bitOf: 33, field: keyedLines(readMustAct, func(c *Config) *string { return &c.Switches.MustAct }),
		Help: "who is asked to take the members' reports of a form, for example \"MEDEVAC=Medic, Lead\"; repeatable; none", Says: "those who must act on reports are %s"},
	{Name: "password-length", key: 46, field: count(12, 128, larger, func(c *Config) *uint16 { return &c.Switches.PasswordLength }),
		Help: "the minimum length of a new password, 12 to 128; 0: the built-in 12", Says: "new passwords have at least %s characters"},
	{Name: "password-classes", key: 47, field: count(2, 4, larger, func(c *Config) *uint16 { return &c.Switches.PasswordClasses }),
		Help: "how many of lower case, upper case, digits and others a new password has, 2 to 4; 0: any", Says: "new passwords have %s kinds of characters"},
	{Name: "password-change", key: 48, field: forbids(func(c *Config) *bool { return &c.Switches.NoPasswordChange }),
		Help: "on or off: members change their own password", Says: "changing passwords is off", may: "change their password"},
	{Name: "lockout-after", key: 49, field: count(3, 100, lower, func(c *Config) *uint16 { return &c.Switches.LockoutAfter }),
		Help: "wrong passwords in a row that lock an account until it is resumed, 3 to 100; 0: never", Says: "%s wrong passwords lock an account"},
	{Name: "erase-after", key: 50, Privileged: true, field: count(3, 100, lower, func(c *Config) *uint16 { return &c.Switches.EraseAfter }),
		Help: "wrong passwords in a row, typed by anybody, that erase a user's keys on that node, 3 to 100; 0: never", Says: "%s wrong passwords erase the keys"},
	{Name: "reauthenticate", key: 51, field: demands(func(c *Config) *bool { return &c.Switches.Reauthenticate }),
		Help: "on or off: the web app asks for the password at each return", Says: "the web app asks for the password at each return", may: "return to the web app without the password"},
	{Name: "require-lock", key: 29, Privileged: true, field: demands(func(c *Config) *bool { return &c.Switches.RequireLock }),
		Help: "on or off: a member's node without a storage lock warns its users and reports a fault", Says: "nodes need a storage lock"},
	{Name: "may-erase", key: 30, Privileged: true, field: allows(func(c *Config) *bool { return &c.Switches.MayErase }),
		Help: "on or off: members may erase their node, with all its users, from the web app", Says: "members may erase their node"},
	{Name: "may-operate", key: 38, Privileged: true, field: allows(func(c *Config) *bool { return &c.Switches.MayOperate }),
		Help: "on or off: members may run their node from the web app: silence, clock, radios, hotspot, backup", Says: "members may operate their node", may: "operate their node from the web app"},
	{Name: "watch", key: 56, lost: Off, field: forbids(func(c *Config) *bool { return &c.Switches.NoWatch }),
		Help: "on or off: alerts, SOS and position go on while the web app is locked; in watch mode also push-to-talk", Says: "a watch ends when the web app locks", may: "stay on watch while the web app is locked"},
	{Name: "remember-browsers", key: 57, lost: Off, field: forbids(func(c *Config) *bool { return &c.Switches.NoRememberBrowsers }),
		Help: "on or off: members can keep a browser logged in across restarts of the node", Says: "no browser is remembered", may: "stay logged in across a restart"},
	{Name: "offline-chats", key: 58, lost: Off, field: forbids(func(c *Config) *bool { return &c.Switches.NoOfflineChats }),
		Help: "on or off: members' phones store recent chats and the map", Says: "browsers keep no chats", may: "read chats without their node"},
	{Name: "offline-plain", key: 7, NetworkWide: true, field: eitherOrAuto(On, Off, func(c *Config) *string { return &c.Switches.OfflinePlain }),
		Help: "on, off or auto: phones store them without a passphrase; needs the preset standard; auto is off for networks of release 4 or earlier (group default only)", Says: "storing chats without a passphrase is %s"},
	{Name: "visits", key: 8, NetworkWide: true, Privileged: true, field: allows(func(c *Config) *bool { return &c.Switches.Visits }),
		Help: "on or off: members can log in at any node, which then sees their password (group default only)", Says: "members can log in at any node, which then SEES THEIR PASSWORD"},
	{Name: "phone-apps", key: 59, lost: Off, field: forbids(func(c *Config) *bool { return &c.Switches.NoPhoneApps }),
		Help: "on or off: members can connect ntfy, OwnTracks and Traccar Client", Says: "phone apps are off", may: "use phone apps"},
	{Name: "compact", key: 60, field: eitherOrAuto(On, Off, func(c *Config) *string { return &c.Switches.Compact }),
		Help: "on, off or auto: the compact message form; auto uses it if a sender or recipient has a packet radio", Says: "compact messages are %s"},
	{Name: "meshtastic-bridge", key: 37, Privileged: true, field: keyedLines(readBridge, func(c *Config) *string { return &c.Switches.MeshtasticBridges }),
		Help: "CHANNEL@NODE: a public room that the node may join to a plain Meshtastic channel; repeatable; none", Says: "public rooms are READABLE BY OTHERS on the Meshtastic channels %s"},
	{Name: "hardened", key: 34, NetworkWide: true, Privileged: true, field: demands(func(c *Config) *bool { return &c.Switches.Hardened }),
		Help: "on or off: the rules of outrider network harden (group default only)", Says: "the network is hardened"},
	{Name: "archive-absent", key: 39, NetworkWide: true, Privileged: true, field: eitherOrAuto(archiveSend, archiveRefuse, func(c *Config) *string { return &c.Switches.ArchiveAbsent }),
		Help: "send, refuse or auto: messages once the archive's keys have expired; auto refuses under opsec (group default only)", Says: "without current keys of the archive, nodes %s messages"},
	{Name: "release-key", key: 35, NetworkWide: true, Privileged: true, field: releaseKey(func(c *Config) *string { return &c.Switches.ReleaseKey }),
		Help: "the minisign public key that must have signed an update's release; none (group default only)", Says: "updates need a release that is signed with the key %s"},
	{Name: "sso-provider", key: 52, NetworkWide: true, Privileged: true, field: provider(func(c *Config) *string { return &c.Switches.SSOProvider }),
		Help: "the OpenID Connect issuer and client id, with a space between them; none (group default only)", Says: "the identity provider is %s"},
	{Name: "sso-grace", key: 53, field: grace(func(c *Config) *time.Duration { return &c.Switches.SSOGrace }),
		Help: "how long users of single sign-on work without the provider, 1m to 30d; off: no limit", Says: "a single sign-on holds for %s"},
	{Name: "login-text", key: 54, NetworkWide: true, field: paragraphs(func(c *Config) *string { return &c.Switches.LoginText }),
		Help: "a paragraph on the login screen; repeatable; none (group default only)", Says: "the login screen says %s"},
	{Name: "login-logo", key: 55, NetworkWide: true, field: logo(func(c *Config) *string { return &c.Switches.LoginLogo }),
		Help: "a PNG file of up to 8KiB for the login screen; none (group default only)", Says: "the login screen shows the logo %s"},
}

// Find returns the option with the given name.
func Find(name string) (Switch, bool) {
	i := slices.IndexFunc(Table, func(s Switch) bool { return s.Name == name })
	if i < 0 {
		return Switch{}, false
	}
	return Table[i], true
}

// Kind returns the format of the option's value.
func (s Switch) Kind() Kind { return s.kind }

// Value returns the option's value in c.
func (s Switch) Value(c Config) string { return s.show(&c) }

// Default returns the option's value where no policy sets it.
func (s Switch) Default() string { return s.Value(Config{Switches: Allowed}) }

// Set sets the option in c. For an invalid value, the error lists the valid ones.
func (s Switch) Set(c *Config, value string) error { return s.parse(c, value) }

// Sentence describes the effect of a value other than the default.
func (s Switch) Sentence(value string) string {
	if s.kind == OnOff {
		return s.Says
	}
	if s.kind == Image {
		value = fmt.Sprintf("%.4x", sha256.Sum256([]byte(value)))
	}
	if s.kind == Lines {
		value = `"` + strings.Join(SplitLines(value), `", "`) + `"`
	}
	return fmt.Sprintf(s.Says, value)
}

// Values returns the options of c that differ from their defaults, by name.
func (c Config) Values() (set map[string]string) {
	for _, s := range Table {
		if v := s.Value(c); v != s.Default() {
			if set == nil {
				set = map[string]string{}
			}
			set[s.Name] = v
		}
	}
	return set
}

// Stricter returns the stricter of s and t for each option.
func (s Switches) Stricter(t Switches) Switches {
	if s == t {
		return s
	}
	a, b := Config{Switches: s}, Config{Switches: t}
	for _, row := range Table {
		row.tighten(&a, &b)
	}
	return a.Switches
}

// whenLost holds the options that apply on a node whose policies are damaged.
var whenLost = func() Switches {
	c := Config{Switches: Allowed}
	for _, s := range Table {
		if s.lost != "" && s.Set(&c, s.lost) != nil {
			panic("policy: " + s.Name + " cannot be " + s.lost)
		}
	}
	return c.Switches
}()

// encode returns a body's map of switches: the options that differ from their defaults.
func (s Switches) encode() map[uint64]any {
	c, out := Config{Switches: s}, map[uint64]any{}
	for _, row := range Table {
		if row.key != 0 && row.Value(c) != row.Default() {
			out[row.key] = row.toWire(&c)
		}
	}
	return out
}

// decode sets the options from an encoded policy's map of switches. The first result reports
// whether any option is unknown, because a later release wrote it.
func (c *Config) decode(switches map[uint64]any) (later bool, err error) {
	for key, v := range switches {
		i := slices.IndexFunc(Table, func(s Switch) bool { return s.key == key && key != 0 })
		if i < 0 {
			later = true
		} else if !Table[i].fromWire(c, v) {
			return later, fmt.Errorf("switch %s: %w", Table[i].Name, ErrMalformed)
		}
	}
	return later, nil
}

// checkSwitches refuses option values that do not survive a round trip through their text form.
func (c Config) checkSwitches() error {
	for _, s := range Table {
		reparsed := c
		if err := s.Set(&reparsed, s.Value(c)); err != nil {
			return fmt.Errorf("%s: %w: %w", s.Name, err, ErrMalformed)
		} else if reparsed.Switches != c.Switches || reparsed.KeepTracks != c.KeepTracks {
			return fmt.Errorf("%s is not in its one form: %w", s.Name, ErrMalformed)
		}
	}
	return nil
}
