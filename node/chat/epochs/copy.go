package epochs

import (
	"outrider/mesh/identity"
	"outrider/node/chat/history"
)

// ExportTrust returns what a newly linked device cannot learn from the roster: which keys
// the user has verified, and which have changed unacknowledged.
func ExportTrust(pp *People) map[identity.UserID][]byte {
	out := map[identity.UserID][]byte{}
	for _, u := range pp.Cfg.Roster.Users() {
		if tr, known := pp.trusted(u.ID); known && (tr.Verified || tr.Key != u.Key) {
			out[u.ID] = tr.encode()
		}
	}
	return out
}

// ImportTrust takes that over, except for keys that were verified on this device.
func ImportTrust(pp *People, t *history.Tx, from map[identity.UserID][]byte) {
	for user, raw := range from {
		own, _ := pp.trusted(user)
		if tr, ok := parseTrust(raw); ok && !own.Verified {
			pp.TrustOp(t, user, tr)
		}
	}
}
