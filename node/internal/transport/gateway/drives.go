package gateway

import (
	"slices"
	"sync"

	"outrider/mesh/identity"
)

const (
	maxSlots      = 256 // nodes whose requests one drive holds
	maxSlotGrants = 4   // givers whose answers to one request it holds
	requestCopies = 2   // under the node's newest secret and under its oldest
)

// A slot is one node's part of a drive's hand-over file. All its entries are sealed notes.
type slot struct {
	_        struct{} `cbor:",toarray"`
	Requests [][]byte
	Grants   [][]byte // the newest first
}

// Drives hands network secrets over by USB drive. Each node leaves a request on the drive before
// it lacks anything, so that a new secret arrives on the same trip as the first mail that needs
// it. These notes are not bundles: they do not expire and cross no link. Drives is safe for
// concurrent use.
type Drives struct {
	d    Deps
	self identity.NodeID

	mu      sync.Mutex // serialises the use of keyFile
	keyFile string
}

// Drives returns the node's side of the hand-over by USB drive, which works without Run. It
// stores the private keys of its requests in keyFile.
func (s *Service) Drives(keyFile string) *Drives {
	return &Drives{d: s.d, self: s.self, keyFile: keyFile}
}

// Exchange takes the secrets that a drive's hand-over file holds for this node, answers the other
// nodes' requests and renews its own. It returns the new file, of at most limit bytes. A malformed
// file counts as empty.
func (v *Drives) Exchange(file []byte, limit int) ([]byte, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	var granted [][]byte
	var slots []slot
	for _, s := range parseSlots(file) {
		if r := v.requestOf(s); r != nil && r.signer == v.self {
			granted = s.Grants
		} else {
			slots = append(slots, s)
		}
	}
	own, err := v.takeAndRequest(granted)
	if err != nil {
		return nil, err
	}
	for i := range slots {
		if err := v.answer(&slots[i]); err != nil {
			v.d.Log.Info("refused a request for network secrets on a USB drive", "err", err)
		}
	}
	return encodeSlots(slices.Insert(slots, 0, own), limit)
}

// open returns nil for a note that is invalid, or sealed under a secret that this node lacks.
func (v *Drives) open(payload []byte) *record {
	for _, secret := range v.d.Secrets() {
		at := driveAddress(secret)
		if signer, n, err := at.open(payload); err == nil {
			return &record{note: n, address: at, signer: signer}
		}
	}
	return nil
}

func (v *Drives) requestOf(s slot) *record {
	for _, payload := range s.Requests {
		if r := v.open(payload); r != nil && r.Request != nil {
			return r
		}
	}
	return nil
}

// takeAndRequest stores the secrets in grants, and returns this node's next slot. Grants that it
// could not store stay in that slot.
func (v *Drives) takeAndRequest(grants [][]byte) (own slot, err error) {
	keys, err := loadDriveKeys(v.keyFile)
	if err != nil {
		return own, err
	}
	spent := false
	for _, payload := range grants {
		r := v.open(payload)
		if r == nil {
			continue
		}
		for i, key := range keys {
			given, err := openGrant(key, r.signer, v.self, r.Grant)
			if err != nil {
				continue
			}
			if err := v.d.Trust.Take(r.signer, given); err != nil {
				v.d.Log.Warn("cannot take network secrets from a USB drive", "peer", r.signer.Short(), "err", err)
				own.Grants = append(own.Grants, payload)
			} else if i == 0 {
				spent = true
			}
		}
	}
	if spent {
		keys, err = keys.rotate(v.keyFile)
		if err != nil {
			return own, err
		}
	}
	own.Requests, err = v.requests(keys[0].PublicKey().Bytes())
	return own, err
}

// requests seals a request under the newest secret, which a giver keeps longest, and under the
// oldest, which it has even if both sites have made new ones. Revoked nodes can read the second,
// so the request has no certificate.
func (v *Drives) requests(publicKey []byte) (sealed [][]byte, err error) {
	n := note{Request: &request{Hello: []byte{}, Held: v.d.Trust.Held(), Key: publicKey}}
	secrets := v.d.Secrets()
	for _, secret := range [requestCopies]identity.NetworkSecret{secrets[0], secrets[len(secrets)-1]} {
		payload, err := driveAddress(secret).seal(v.d.Key, n)
		if err != nil {
			return nil, err
		}
		sealed = append(sealed, payload)
	}
	return sealed, nil
}

// answer puts a grant into the slot of a member that lacks a secret, in place of this node's last.
func (v *Drives) answer(s *slot) error {
	r := v.requestOf(*s)
	joined := len(v.d.Trust.Hello()) > 0
	if r == nil || !joined {
		return nil
	}
	given, err := v.d.Trust.Give(r.signer, r.Request.Held)
	// Membership is judged after Give: the revocation that releases a secret may be the requester's.
	if err != nil || len(given) < secretSize || !v.d.Member(r.signer) {
		return err
	}
	grant, err := sealGrant(r.Request.Key, v.self, r.signer, given)
	if err != nil {
		return err
	}
	payload, err := r.seal(v.d.Key, note{Grant: grant})
	if err != nil {
		return err
	}
	others := slices.DeleteFunc(s.Grants, func(old []byte) bool {
		g := v.open(old)
		return g != nil && g.signer == v.self
	})
	s.Grants = slices.Insert(others[:min(len(others), maxSlotGrants-1)], 0, payload)
	return nil
}

func parseSlots(file []byte) (slots []slot) {
	if identity.Unmarshal(file, &slots) != nil || len(slots) > maxSlots {
		return nil
	}
	return slices.DeleteFunc(slots, func(s slot) bool { return len(s.Requests) > requestCopies || len(s.Grants) > maxSlotGrants })
}

// encodeSlots leaves out the last slots if they do not fit. Their nodes saw the drive longest ago.
func encodeSlots(slots []slot, limit int) ([]byte, error) {
	for n := min(len(slots), maxSlots); ; n-- {
		file, err := identity.Marshal(slots[:n])
		if err != nil || len(file) <= limit || n == 0 {
			return file, err
		}
	}
}
