// Package doctor diagnoses common faults of a machine and suggests fixes, whether or
// not its node is running.
//
// Start with [Examine], which runs all checks on an [Env]. [Kinds] lists every possible
// finding, each with an ID for programs, a severity, a sentence and a fix. The checks probe the
// machine directly: they write and sync a file, try the ports, read the firewall rules, and
// make a TLS handshake with the web app. They change nothing, and remove the files that they
// write.
//
// A check that cannot be made, for example because a kernel file is missing or only root may
// read the firewall rules, uses a fallback if it has one and otherwise reports nothing.
//
// Rationale:
//
//   - The command runs the checks, not the node, so that faults that keep a node from starting
//     are found too. A running node supplies its own state through GET /v1/health.
//   - The firewall is checked by tracing a packet through its rules. If a rule's outcome is
//     unknown (source addresses, rate limits), nothing is reported. Without root, the check
//     connects to one of the machine's own addresses: a failure is a finding, but success
//     proves nothing.
//   - Warnings make the command exit with status 10, as faults do, since a script asks whether
//     anything needs doing. So on a machine without AES instructions, which always gets a
//     warning, the command never exits with 0. A state that is normal in an air-gapped network
//     is only [Advice].
//   - All work is bounded: 2 s for each port probe, 5 s for each external program, 10 s for the
//     node, and 16 jumps and 100,000 rules for a packet.
package doctor

import (
	"context"
	"os"
	"time"

	"outrider/mesh/cla"
	"outrider/node/api/wire"
	"outrider/node/clocks"
	"outrider/node/config"
	"outrider/node/position"
)

// A Condition is the condition of a data directory's state file.
type Condition int

// The conditions of a state file.
const (
	Good Condition = iota
	Absent
	Damaged
	Later // written by a later version
)

// Folder describes a node's data directory, as read without locking or changing it.
type Folder struct {
	State    Condition
	Why      string    // what is wrong with the state file, or ""; if State is still Good, the file's redundant copy is in use
	Network  bool      // the node belongs to a network
	Enrolled bool      // the node has been in contact with its network, or founded it
	Seeds    []string  // peer addresses from the join link
	Floor    time.Time // lower bound on the true time: an earlier clock is wrong
	Crashed  time.Time // time of the last crash; zero if there was none

	Policies     []Policy // the policies in force, according to the stored files
	PolicyDamage string   // why the policy file is unusable, or ""; its redundant copy may be in use

	Damaged  []Damage // files that are corrupt now
	Repaired []Damage // files that were repaired, oldest first
}

// Damage describes the corruption of one file in the data directory.
type Damage struct {
	File string
	When time.Time // when the file was repaired
	Lost bool      // some of its data could not be recovered
	Kept bool      // a copy of the corrupt file was kept

	InBackup bool // the damage was in the backup that the node was restored from, not on this disk
}

// Running is the state reported by the node that runs on the data directory. It is zero if no
// node runs.
type Running struct {
	Locked   bool // a process holds the data directory's lock
	Refused  bool // this account may not use the node's socket
	Answers  bool // the node answered; the fields below come from its answer
	PID      int  // 0 if not known
	Version  string
	Uptime   time.Duration
	Enrolled bool      // the node has been in contact with its network, or founded it
	Peers    int       // number of peers ever known
	Linked   int       // number of peers in contact now
	Heard    time.Time // when any peer was last heard
	Cloned   bool      // another machine uses this node's key
	Foreign  uint64    // number of packets received from other networks

	SlowContacts bool // the best path to a neighbour is a slow radio, or last was

	Last     time.Time // when the last such packet arrived
	Core     Core
	Position Position
	Archives []Archive
	Shares   []Share        // the store's quotas that are full
	Warnings []wire.Warning // the warnings in the node's status
	Carry    Carry
	Endings  []Ending // certificates that expire soon or have expired, and do not renew themselves
	Disk     string   // why the node cannot write to its disk, or ""
	// TAKRefused counts connections to the TAK bridge that had no valid client certificate.
	TAKRefused uint64
	// TAKOldTLS counts connections that offered no TLS version that the bridge accepts.
	TAKOldTLS uint64
	// TAKLosses counts the events that the bridge rejected or dropped.
	TAKLosses []Loss
	TAKFeeds  []Feed
	// ClockHidden is set if the node is not permitted to read the kernel's clock status.
	ClockHidden bool
	// ClockConfirmed is set if the operator, an admin's signed time or GPS agrees with the clock.
	ClockConfirmed bool
	// ClockCorrected is set if the node uses a valid time in place of the machine's clock.
	ClockCorrected bool
	// ClockSource names a provisional source of the node's time, or is empty.
	ClockSource string
	// ClockDissent describes a source that contradicts the node's time, or is empty.
	ClockDissent string
	Radio        Radio
	// Disputed is a date that an admin has signed and that is ahead of the node's clock, or
	// zero if there is none. DisputedBy names that admin.
	Disputed   time.Time
	DisputedBy string
}

// Share is the usage and limit, in bytes, of the store's quota for one kind of content.
type Share struct {
	Kind        string // bundles, relayed, files
	Used, Limit uint64
}

// Carry is the result of the last sync with a USB drive. It is zero if there was none.
type Carry struct {
	Ended         time.Time
	Full, Damaged bool
}

// Position is the state of the node's GPS receiver.
type Position struct {
	State position.State // empty if the node was not asked
	Fixed time.Duration  // time since the last fix; negative if there was none
}

// Core is the state of the node's connection to the core (the optional relay servers).
type Core struct {
	Told  bool // the node reported this state
	Up    bool
	Code  string // why the connection is down, as an API code
	Error string
	Since time.Time     // when the connection was last up; zero if it never was
	Skew  time.Duration // difference between the core's clock and the node's
	Full  bool          // the core has no space left for this node's unit, the nodes that share its mesh

	Gateway *wire.Gateway // the best node through which to reach the core, if this node has no connection of its own
}

// Env is the input to the checks.
type Env struct {
	Dir      string // the data directory
	File     string // path of the settings file, named in fixes
	Config   config.Config
	Mistakes []string // errors in the settings
	Version  string   // version of this command
	Folder   Folder
	Running  Running

	// Now returns the time, and Synced whether the kernel reports a synchronised clock. If nil,
	// they use the machine's clock.
	Now    func() time.Time
	Synced func() bool
	// Proc and Sys are the mount points of procfs and sysfs. If empty, they are /proc and /sys.
	Proc, Sys string
}

// Examine runs all checks and returns their findings, the most basic first.
func Examine(ctx context.Context, e Env) []Finding {
	e = e.withDefaults()
	out := []Finding{}
	for _, check := range []func(context.Context, Env) []Finding{
		checkFolder, checkStorageLock, checkDamage, checkConfig, checkClock, checkDisk, checkStore, checkFileSpace, checkMemory, checkCPU, checkFiles, checkSandbox, checkFlash,
		checkNode, checkPorts, checkFirewall, checkPage, checkMesh, checkRadio, checkPacketRadios, checkPolicy, checkATAK, checkCalls, checkPosition, checkCore, checkArchive, checkCarry, checkEndings,
	} {
		out = append(out, check(ctx, e)...)
	}
	return out
}

func (e Env) withDefaults() Env {
	if e.Now == nil {
		e.Now = time.Now
	}
	if e.Synced == nil {
		e.Synced = clocks.KernelSynced
	}
	if e.Proc == "" {
		e.Proc = "/proc"
	}
	if e.Sys == "" {
		e.Sys = "/sys"
	}
	return e
}

func checkConfig(_ context.Context, e Env) (out []Finding) {
	for _, m := range e.Mistakes {
		out = append(out, found("config-error", "mistake", m, "file", e.File))
	}
	return out
}

// earliestValidTime predates this program. A clock that shows an earlier time was never set.
var earliestValidTime = time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC)

func checkClock(_ context.Context, e Env) []Finding {
	now := e.Now()
	const form = "2006-01-02 15:04 MST"
	switch {
	case !e.Running.ClockCorrected && now.Before(earliestValidTime):
		return []Finding{found("clock-unset", "now", now.Format(form))}
	case !e.Running.ClockCorrected && now.Before(e.Folder.Floor):
		return []Finding{found("clock-below-floor", "now", now.Format(form), "floor", e.Folder.Floor.Local().Format(form))}
	case !e.Running.Disputed.IsZero():
		return []Finding{found("clock-disputed", "now", now.Format(form), "date", e.Running.Disputed.Local().Format(form), "admin", e.Running.DisputedBy)}
	case e.Running.ClockDissent != "":
		return []Finding{found("clock-disagrees", "dissent", e.Running.ClockDissent)}
	case e.Running.ClockHidden:
		return []Finding{found("clock-hidden")}
	case e.Running.ClockSource != "":
		return []Finding{found("clock-provisional", "source", e.Running.ClockSource)}
	case !e.Synced() && !e.Running.ClockConfirmed:
		return []Finding{found("clock-unsynchronised")}
	}
	return nil
}

// checkNode reports a node that is unreachable, has another version than the command, or has crashed.
func checkNode(_ context.Context, e Env) (out []Finding) {
	switch {
	case e.Running.Refused:
		out = append(out, found("socket-refused", "dir", e.Dir))
	case e.Running.Locked && !e.Running.Answers:
		out = append(out, found("node-silent", "dir", e.Dir))
	case e.Running.Answers && e.Running.Version != e.Version:
		out = append(out, found("version-mismatch", "node", e.Running.Version, "command", e.Version))
	}
	if !e.Folder.Crashed.IsZero() {
		out = append(out, found("node-crashed", "when", e.Folder.Crashed.Local().Format("2006-01-02 15:04")))
	}
	return out
}

// noPeerGrace is how long a node may run without hearing a peer before that is reported.
const noPeerGrace = time.Minute

// peerSilenceLimit returns how long all known peers may be silent before that is reported. It
// is longer on slow links, where contacts are rare.
func peerSilenceLimit(e Env) time.Duration {
	switch class := e.Config.LinkClass(); {
	case class == cla.Radio || e.Running.SlowContacts:
		return 20 * noPeerGrace
	case class == cla.WiFi:
		return 10 * noPeerGrace
	}
	return noPeerGrace
}

// checkMesh reports a cloned node, packets from other networks, and a lack of peers.
func checkMesh(_ context.Context, e Env) (out []Finding) {
	if e.Folder.State != Good || !e.Folder.Network {
		return nil
	}
	if e.Running.Cloned {
		out = append(out, found("node-cloned"))
	}
	if e.Running.Answers && e.Running.Foreign > 0 {
		out = append(out, found("wrong-network", "count", number(e.Running.Foreign), "last", e.Running.Last.Local().Format("15:04:05")))
	}
	never := !e.Folder.Enrolled && !e.Running.Answers ||
		e.Running.Answers && e.Running.Uptime >= noPeerGrace && e.Running.Peers == 0
	if never && e.Running.Enrolled {
		out = append(out, found("no-peer-yet"))
	} else if never {
		seeds := "no address is known, bring the nodes into one network or name gossip.seeds"
		if all := append(append([]string{}, e.Folder.Seeds...), e.Config.Seeds()...); len(all) > 0 {
			seeds = join(all)
		}
		out = append(out, found("no-peer-ever", "seeds", seeds))
	}
	if r, wait := e.Running, peerSilenceLimit(e); r.Answers && r.Peers > 0 && r.Linked == 0 && r.Uptime >= wait && e.Now().Sub(r.Heard) >= wait {
		heard := "never"
		if !r.Heard.IsZero() {
			heard = r.Heard.Local().Format("2006-01-02 15:04")
		}
		out = append(out, found("peers-silent", "count", number(uint64(r.Peers)), "heard", heard))
	}
	return out
}

// accountName returns the login name for uid, or the number if it has none.
func accountName(uid uint32) string {
	raw, err := os.ReadFile("/etc/passwd")
	if err != nil {
		return number(uint64(uid))
	}
	return nameInPasswd(string(raw), uid)
}
