package epochs

import (
	"strings"

	"outrider/mesh/identity"
)

// Verified returns the users whose current key this user has verified.
func (pp *People) Verified() (out []identity.UserID) {
	for name, raw := range pp.recs.Records(recTrust) {
		trust, _ := parseTrust(raw)
		if !trust.Verified {
			continue
		}
		id, err := identity.ParseUserID(strings.TrimPrefix(name, recTrust))
		if err == nil && !pp.Outgrown(id) {
			out = append(out, id)
		}
	}
	return out
}
