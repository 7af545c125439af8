package monitor

import (
	"cmp"
	"context"
	"slices"
	"time"

	"outrider/mesh/envelope/prekey"
	"outrider/mesh/identity"
	"outrider/offline/roster"
)

// A node that is cut off from the archive cannot tell an admin that it will soon refuse messages.
// But keys travel the same paths in both directions, so the admin's node looks for users whose
// weekly prekeys have stopped arriving.

const (
	// maxSilence is five days less than an archive's device certificate has left at any contact.
	maxSilence = 25 * 24 * time.Hour
	// maxSilenceOpsec allows a prekey to be one night late. The archive's last for ten days or more.
	maxSilenceOpsec = prekey.Life + 12*time.Hour
)

// outOfContact names, at an admin's node, the users whose nodes may refuse messages for lack of
// the archive's keys, now or within days.
func (n *Member) outOfContact(ctx context.Context) (names []string) {
	policies, preset := n.Rules.State(), n.Roster.Root().Preset()
	archives := policies.ComplianceReaders()
	if len(archives) == 0 || !policies.RefusesWithoutArchive(preset) || !n.Process.Home.IsAdmin() {
		return nil
	}
	since := n.Clock.Now().Add(-maxSilence)
	if preset == identity.PresetOpsec {
		since = n.Clock.Now().Add(-maxSilenceOpsec)
	}
	expired := map[identity.UserID]bool{}
	for _, chain := range n.Roster.ExpiredDevices() {
		expired[chain.Leaf().UserID()] = true
	}
	hosted, _ := n.Process.Home.Accounts.Users() // after an error, too many users are named
	heard := n.Heard(ctx)
	for _, u := range n.Roster.Users() {
		devices := n.Roster.Devices(u.ID)
		silent := slices.ContainsFunc(devices, func(d roster.Device) bool { return lastNews(d).Before(since) })
		if len(devices) == 0 {
			silent = expired[u.ID]
		}
		if !silent || slices.Contains(archives, u.ID) {
			continue
		}
		// A user who is logged out makes no prekeys, although their node is in contact.
		inContact := len(slices.DeleteFunc(n.Roster.NodesOf(u.ID), func(id identity.NodeID) bool { return heard[id].Before(since) }))
		if slices.Contains(hosted, u.ID) {
			inContact++
		}
		if inContact < max(1, len(devices)) {
			names = append(names, cmp.Or(u.Name, u.ID.String()))
		}
	}
	return names
}

// lastNews returns a time at or after which a device's newest known key was made.
func lastNews(d roster.Device) time.Time {
	if d.Prekey == nil {
		return d.Chain.Leaf().NotBefore
	}
	return d.Prekey.NotBefore.Add(-prekey.Life)
}
