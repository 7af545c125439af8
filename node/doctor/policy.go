package doctor

import (
	"context"
	"fmt"
	"time"
)

// A Policy summarises the policy in force for one security group.
type Policy struct {
	Group    string
	Version  uint64
	Seen     uint64 // the highest version that was ever seen
	Source   string // link, file or mesh
	Expires  time.Time
	Conflict bool // two different policies have the same version number
	Merged   bool // merged from versions that admins made concurrently

	ReaderUnpinned bool // the policy names an archive user but does not pin that user's key
	ReaderIgnored  bool // an admin without all roles named an archive user, which is ignored

	AudienceIgnored bool // such an admin added readers to the default rooms, which is ignored

	EmergenciesUndecided bool // the policy names a TAK gateway, and does not say whether emergencies leave
}

// checkPolicy reports policies that are corrupt, conflicting, outdated or partly ignored.
func checkPolicy(_ context.Context, e Env) (out []Finding) {
	if e.Folder.PolicyDamage != "" {
		out = append(out, found("policy-damaged", "dir", e.Dir, "why", e.Folder.PolicyDamage))
	}
	for _, p := range e.Folder.Policies {
		version := fmt.Sprint(p.Version)
		if p.Conflict {
			out = append(out, found("policy-conflict", "group", p.Group, "version", version))
		}
		if p.Merged {
			out = append(out, found("policy-merged", "group", p.Group))
		}
		if p.ReaderUnpinned {
			out = append(out, found("archive-unpinned", "group", p.Group))
		}
		if p.ReaderIgnored {
			out = append(out, found("archive-ignored", "group", p.Group))
		}
		if p.AudienceIgnored {
			out = append(out, found("audience-ignored", "group", p.Group))
		}
		if p.EmergenciesUndecided {
			out = append(out, found("tak-emergencies-undecided", "group", p.Group))
		}
		if past := e.Now().Sub(p.Expires); !p.Expires.IsZero() && past > 0 {
			out = append(out, found("policy-past-date", "group", p.Group, "version", version, "days", formatDays(past)))
		}
		if p.Seen > p.Version {
			out = append(out, found("policy-behind", "group", p.Group, "version", version, "seen", fmt.Sprint(p.Seen), "source", p.Source))
		}
	}
	return out
}

// formatDays formats d in days, counting a day that has begun.
func formatDays(d time.Duration) string {
	n := 1 + int(d/(24*time.Hour))
	if n == 1 {
		return "1 day"
	}
	return fmt.Sprint(n, " days")
}
