package nodecmd

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node"
	"outrider/node/admin"
	"outrider/node/api/wire"
	"outrider/node/config"
	"outrider/node/doctor"
	"outrider/node/home"
	"outrider/node/internal/base/layout"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/datadir"
	"outrider/node/position"
	"outrider/node/report"
	"outrider/offline/compliance"
)

// DoctorCmd returns "outrider doctor", which diagnoses problems and repairs corrupt files. This
// file gathers the input for the checks in package doctor.
func DoctorCmd(a *cli.App) *cobra.Command {
	var repair, forget bool
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Diagnose problems and suggest fixes",
		Long: `Doctor checks the clock, disk, memory, ports, firewall, certificate, settings
and data directory, and prints each problem with its fix. The node need not be
running. Apart from one temporary file and a brief test of the ports, it only
reads. As root it also sees firewall rules and which program uses a port.

It exits with 10 if it finds a problem. Advice, such as about having only one
admin or no time server, does not affect the exit code.

With --repair it repairs corrupt files of a stopped node and lists what it did.
The originals go into quarantine (at most 64 files and 64 MB; the oldest are
dropped first). A node does the same at each start.`,
		Example:     "  outrider doctor\n  outrider doctor --json\n  outrider doctor --repair\n  outrider doctor --repair --forget",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitMissing, cli.ExitConflict, cli.ExitSetup, cli.ExitFault),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if repair || forget {
				return repairNode(a, forget)
			}
			found, err := examine(cmd.Context(), a)
			if err != nil {
				return err
			}
			found, notes := doctor.Split(found)
			if advice := adminAdvice(cmd.Context(), a); a.JSON {
				err = a.Emit(map[string]any{"findings": found, "advice": advice, "notes": notes})
			} else {
				showDoctor(a, slices.Concat(advice, notes, found))
			}
			if err == nil && len(found) > 0 {
				err = &cli.Failure{Exit: cli.ExitFault, Code: "faults_found", Message: cli.Plural(len(found), "finding", "findings")}
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&repair, "repair", false, "repair corrupt files of a stopped node")
	cmd.Flags().BoolVar(&forget, "forget", false, "with --repair: clear the repair history and the quarantine")
	return cmd
}

func showDoctor(a *cli.App, found []doctor.Finding) {
	for _, f := range found {
		a.Printf("%s: %s\n  fix: %s\n  (%s)\n", f.Severity, cli.Clean(f.Sentence), cli.Clean(f.Cure), f.ID)
	}
	if len(found) == 0 {
		a.Printf("all is well\n")
	}
}

// examine runs all checks on this node.
func examine(ctx context.Context, a *cli.App) ([]doctor.Finding, error) {
	e, err := doctorEnv(ctx, a)
	if err != nil {
		return nil, err
	}
	return doctor.Examine(ctx, e), nil
}

// doctorEnv gathers the checks' input from the data directory, the settings and the running node.
func doctorEnv(ctx context.Context, a *cli.App) (doctor.Env, error) {
	dir, err := a.Dir()
	if err != nil {
		return doctor.Env{}, err
	}
	e := doctor.Env{Dir: dir, File: layout.Path(dir, config.FileName), Version: expectedVersion(dir, a.Version), Folder: inspectDataDir(dir)}
	c, file, err := datadir.LoadSettings(a, "")
	if err != nil {
		c = config.Default()
		e.Mistakes = settingsErrors(err)
		if file != "" {
			e.File = file
		}
	}
	e.Config = c
	e.Running = runningNode(ctx, a, dir)
	return e, nil
}

// settingsErrors returns the messages of an error from loading the settings.
func settingsErrors(err error) (out []string) {
	var f *cli.Failure
	if errors.As(err, &f) {
		out = append(out, f.Message)
		if f.Hint != "" {
			out = append(out, f.Hint)
		}
		return out
	}
	return []string{err.Error()}
}

// inspectDataDir describes the data directory without locking it.
func inspectDataDir(dir string) doctor.Folder {
	g := node.Look(dir)
	f := doctor.Folder{Network: g.Network || g.Unread, Enrolled: g.Enrolled || g.Unread, Seeds: g.Seeds, Floor: g.Floor, Why: cmp.Or(g.Damage, g.Spoilt)}
	f.PolicyDamage = g.PolicyDamage
	f.Damaged, f.Repaired = damageOf(g.Damaged), damageOf(g.Repairs)
	for _, p := range g.Policies {
		f.Policies = append(f.Policies, doctor.Policy{Group: p.Group, Version: p.Sequence, Seen: p.Seen, Source: p.Source.String(), Expires: p.Expires, Conflict: len(p.Against) > 0,
			Merged: p.Merged, ReaderUnpinned: !p.Compliance.IsZero() && !p.Pinned(), ReaderIgnored: p.ReaderIgnored, AudienceIgnored: p.AudienceIgnored,
			EmergenciesUndecided: p.Switches.TAKGateways != "" && p.Switches.TAKEmergencies == ""})
	}
	switch {
	case g.Absent:
		f.State = doctor.Absent
	case g.Later:
		f.State = doctor.Later
	case g.Damage != "":
		f.State = doctor.Damaged
	}
	_, f.Crashed = report.Crash(dir, time.Now())
	return f
}

// runningNode collects the state of the node that runs on dir, if one does.
func runningNode(ctx context.Context, a *cli.App, dir string) doctor.Running {
	r := doctor.Running{Locked: home.Locked(dir), PID: cli.NodeProcess(ctx, dir)}
	h, err := healthOf(ctx, a)
	var f *cli.Failure
	switch {
	case err == nil:
	case errors.As(err, &f) && f.Code == "no_permission":
		r.Refused = true
		return r
	case errors.As(err, &f) && f.Exit == cli.ExitMissing: // an older node without /v1/health
		h.Version = "too old to report its health"
	default:
		return r
	}
	r.Answers = true
	r.Version = h.Version
	r.Uptime = time.Duration(h.UptimeS) * time.Second
	r.Enrolled = h.Enrolled
	r.Cloned = h.Cloned
	r.Peers = h.PeersKnown
	r.Heard = h.LastHeard
	r.SlowContacts = h.SlowContacts
	r.Foreign = h.Foreign
	r.Last = h.ForeignLast
	for _, l := range h.Links {
		r.Linked += l.Contacts
	}
	r.Core = coreOf(ctx, a)
	r.TAKRefused = h.TAKRefused
	r.Disk = h.Store.Failing
	r.TAKOldTLS, r.ClockHidden = h.TAKOldTLS, h.Clock.Hidden
	r.ClockConfirmed = h.Clock.Source == "network"
	describeClock(&r, h.Clock)
	r.Disputed, r.DisputedBy = h.Clock.Disputed, h.Clock.DisputedBy
	r.Radio = radioOf(ctx, a, h)
	for _, f := range h.TAKFeeds {
		r.TAKFeeds = append(r.TAKFeeds, doctor.Feed(f))
	}
	for _, l := range h.TAKLosses {
		r.TAKLosses = append(r.TAKLosses, doctor.Loss(l))
	}
	r.Position, r.Endings = receiverOf(ctx, a), endingsOf(ctx, a)
	if h.Carry != nil {
		r.Carry = doctor.Carry{Ended: h.Carry.Ended, Full: h.Carry.Full, Damaged: h.Carry.Damaged}
	}
	status, _ := cli.LookUp[wire.Status](ctx, a, "/v1/status") // a node that does not answer has its own finding
	r.Warnings = status.Warnings
	for _, s := range h.Store.Shares() {
		if s.Full() {
			r.Shares = append(r.Shares, doctor.Share{Kind: s.Kind, Used: s.Bytes, Limit: s.Limit})
		}
	}
	for _, h := range h.Archives {
		r.Archives = append(r.Archives, doctor.Archive{Reader: h.Reader, Keys: h.Keys, Here: h.Here, Waiting: h.Waiting, Oldest: h.Oldest, Folder: h.Folder, Seen: h.Seen, Head: headOf(h),
			Absent: h.Absent, Refuses: h.Refuses, Stops: h.Stops})
	}
	return r
}

// headOf returns an archive's last record according to the node, or nil if the node does not know it.
func headOf(h wire.HealthArchive) *compliance.Head {
	hash, err := hex.DecodeString(h.Head)
	if err != nil || len(hash) != 32 || h.Records == 0 {
		return nil
	}
	return &compliance.Head{N: h.Records, Hash: [32]byte(hash)}
}

// receiverOf asks the running node for the state of its GPS receiver.
func receiverOf(ctx context.Context, a *cli.App) doctor.Position {
	own := a.WhereHere(ctx)
	p := doctor.Position{State: position.State(own.State), Fixed: -1}
	if own.Fix != nil {
		p.Fixed = time.Duration(own.Fix.AgeS) * time.Second
	}
	return p
}

// endingsOf asks the running node for expiring certificates. It omits those of guests and
// devices, which are meant to expire.
func endingsOf(ctx context.Context, a *cli.App) (out []doctor.Ending) {
	c, err := a.Client()
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, cli.AnswerTime)
	defer cancel()
	var all wire.Enrolments
	if _, err := c.Call(ctx, http.MethodGet, "/v1/network/enrolments", nil, &all); err != nil {
		return nil // an older node, or one without a network
	}
	for _, e := range all.Endings {
		if e.Why != "guest" && e.Why != "login" {
			out = append(out, doctor.Ending{Who: e.Kind + " " + cmp.Or(e.Name, cli.ShortID(e.ID)), Ends: e.Ends.Time, Cure: strings.ToUpper(e.Hint[:1]) + e.Hint[1:] + "."})
		}
	}
	return out
}

// healthOf fetches the running node's health data.
func healthOf(ctx context.Context, a *cli.App) (h wire.Health, err error) {
	c, err := a.Client()
	if err != nil {
		return h, err
	}
	ctx, cancel := context.WithTimeout(ctx, cli.AnswerTime)
	defer cancel()
	_, err = c.Call(ctx, http.MethodGet, "/v1/health", nil, &h)
	return h, err
}

// coreOf asks the running node for the state of its connection to the core.
func coreOf(ctx context.Context, a *cli.App) (out doctor.Core) {
	c, err := a.Client()
	if err != nil {
		return out
	}
	ctx, cancel := context.WithTimeout(ctx, cli.AnswerTime)
	defer cancel()
	var s wire.Core
	if _, err := c.Call(ctx, http.MethodGet, "/v1/core", nil, &s); err != nil {
		return out
	}
	if !s.Configured {
		if len(s.Gateways.List()) > 0 {
			out.Gateway = &s.Gateways.List()[0]
		}
		return out
	}
	return doctor.Core{Told: true, Up: s.Up, Code: s.Code, Error: s.Error, Since: s.Reached.Time, Skew: time.Duration(s.SkewS) * time.Second, Full: s.Full}
}

// adminAdvice returns doctor's advice on the network's admins and root key.
func adminAdvice(ctx context.Context, a *cli.App) []doctor.Finding {
	ctx, cancel := context.WithTimeout(ctx, cli.AnswerTime)
	defer cancel()
	dir, _ := a.Dir()                                               // examine has already checked this
	all, _ := cli.LookUp[wire.Admins](ctx, a, "/v1/network/admins") // if the node does not answer, the data directory is used
	known := doctor.Admins{RootHere: all.RootHere || admin.RootHere(dir), SecretStale: all.SecretStale}
	for _, x := range all.Admins {
		known.Here = known.Here || x.Here && !x.Removed
		if x.Role == "full" && !x.Removed {
			known.Full++
		}
	}
	return doctor.Advise(known)
}
