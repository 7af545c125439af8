package epochs

import (
	"outrider/mesh/identity"
	"outrider/node/chat/internal/standing"
)

// An epoch that arrives after its issuer's revocation is opened, so that its messages can be
// counted, witnessed and released. No message is sent in it, since it lists that device.

// recLate + device counts such epochs. maxLateStarts keeps a thief from filling the keyring.
const (
	recLate       = "late/"
	maxLateStarts = 16
)

func (ep *Epochs) lateStarts(d identity.DeviceID) (n int) {
	ep.recs.Read(recLate+d.String(), &n)
	return n
}

// CountLate counts an epoch that is being opened if it is such a one, and reports whether it is.
func CountLate(ep *Epochs, issuer identity.DeviceID) (bool, error) {
	if st, _ := ep.Standing.Of(issuer); st != standing.Late {
		return false, nil
	}
	n, err := identity.Marshal(ep.lateStarts(issuer) + 1)
	if err != nil {
		return true, err
	}
	return true, ep.recs.PutRecord(recLate+issuer.String(), n)
}
