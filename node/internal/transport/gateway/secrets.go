package gateway

import (
	"crypto/hpke"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// Each revocation makes a new network secret, and with it new tags for policies, keys and new
// conversations. Units that meet only at the core would lose each other, so the hand-over of
// links is repeated here in three notes: offer, request and grant.

const (
	handoverLife = 3 * 24 * time.Hour
	maxOffers    = 3               // gateways that offer one secret
	requestDelay = 2 * time.Second // a neighbour hands a secret over for less
	retryFirst   = time.Minute
	retryLast    = 12 * time.Hour
	grantEvery   = 10 * time.Minute // for one node, after a burst
	grantBurst   = 4
	secretSize   = 32
)

// Trust admits nodes and hands network secrets over, as it does for links.
type Trust interface {
	Hello() []byte
	Admit(peer identity.NodeID, hello []byte) (until time.Time, err error)
	Held() []byte
	Give(peer identity.NodeID, held []byte) ([]byte, error)
	Take(peer identity.NodeID, given []byte) error
}

type handover struct {
	self  identity.NodeID
	trust Trust

	key    hpke.PrivateKey // of our open requests
	asked  map[identity.Tag]retry
	grants map[identity.NodeID]*rate.Limiter
}

// A retry is when an offered secret is requested next.
type retry struct {
	at   time.Time
	wait time.Duration
}

// offers returns the offers of the newest secret that are missing under the older ones.
// Like a subscription, an offer counts for the first half of its life.
func (h *handover) offers(notes []*record, secrets []identity.NetworkSecret) (out []outgoing) {
	newest := markOf(secrets[0])
	for _, old := range secrets[1:] {
		to, by := address{offerTag(old), old}, map[identity.NodeID]bool{}
		for _, r := range notes {
			if r.Offer != nil && r.Offer.Secret == newest && r.tag == to.tag && time.Since(r.made) <= r.life/2 {
				by[r.signer] = true
			}
		}
		if !by[h.self] && len(by) < maxOffers {
			out = append(out, outgoing{note{Offer: &offer{newest}}, to, bundle.Immediate, handoverLife})
		}
	}
	return out
}

// request asks one of the nodes that offer an unknown secret, if that is due.
func (h *handover) request(notes []*record, secrets []identity.NetworkSecret, now time.Time) (out []outgoing, err error) {
	var known []identity.Tag
	for _, s := range secrets {
		known = append(known, markOf(s))
	}
	var due []*record
	open, signers := map[identity.Tag]retry{}, map[identity.NodeID]bool{}
	for _, r := range notes {
		if r.Offer == nil || slices.Contains(known, r.Offer.Secret) || signers[r.signer] {
			continue
		}
		next, ok := h.asked[r.Offer.Secret]
		if !ok {
			next = retry{now.Add(requestDelay), retryFirst}
		}
		open[r.Offer.Secret] = next
		signers[r.signer] = true
		if !now.Before(next.at) {
			due = append(due, r)
		}
	}
	h.asked = open
	if len(open) == 0 {
		h.key = nil
	}
	if len(due) == 0 {
		return nil, nil
	}
	if h.key == nil {
		if h.key, err = hpke.MLKEM768X25519().GenerateKey(); err != nil {
			return nil, err
		}
	}
	r := due[rand.N(len(due))]
	wait := open[r.Offer.Secret].wait
	open[r.Offer.Secret] = retry{now.Add(wait), min(4*wait, retryLast)}
	n := note{Request: &request{Hello: h.trust.Hello(), Held: h.trust.Held(), Key: h.key.PublicKey().Bytes()}}
	return []outgoing{{n, address{nodeTag(r.secret, r.signer), r.secret}, bundle.Immediate, handoverLife}}, nil
}

func grantInfo(giver, taker identity.NodeID) []byte {
	return slices.Concat(identity.DomainGateway.Prefix(), giver[:], taker[:])
}

// sealGrant encrypts the result of Trust.Give to the key of a request.
func sealGrant(publicKey []byte, giver, taker identity.NodeID, given []byte) ([]byte, error) {
	public, err := hpke.MLKEM768X25519().NewPublicKey(publicKey)
	if err != nil {
		return nil, err
	}
	return hpke.Seal(public, hpke.HKDFSHA256(), hpke.AES256GCM(), grantInfo(giver, taker), given)
}

func openGrant(key hpke.PrivateKey, giver, taker identity.NodeID, grant []byte) ([]byte, error) {
	return hpke.Open(key, hpke.HKDFSHA256(), hpke.AES256GCM(), grantInfo(giver, taker), grant)
}

// grant answers a request.
func (h *handover) grant(r *record, now time.Time) ([]outgoing, error) {
	given, err := h.trust.Give(r.signer, r.Request.Held)
	if err != nil || len(given) < secretSize {
		return nil, err
	}
	// Judged after Give: the revocation that releases a secret may be this node's.
	if _, err := h.trust.Admit(r.signer, r.Request.Hello); err != nil {
		return nil, err
	}
	maps.DeleteFunc(h.grants, func(_ identity.NodeID, l *rate.Limiter) bool { return l.TokensAt(now) >= grantBurst })
	if h.grants[r.signer] == nil {
		h.grants[r.signer] = rate.NewLimiter(rate.Every(grantEvery), grantBurst)
	}
	if !h.grants[r.signer].AllowN(now, 1) {
		return nil, nil
	}
	sealed, err := sealGrant(r.Request.Key, h.self, r.signer, given)
	if err != nil {
		return nil, err
	}
	return []outgoing{{note{Grant: sealed}, address{nodeTag(r.secret, r.signer), r.secret}, bundle.Immediate, handoverLife}}, nil
}

// take opens a grant. Its signer need not be known, because an admin vouches for each secret.
func (h *handover) take(r *record) error {
	if h.key == nil {
		return nil
	}
	given, err := openGrant(h.key, r.signer, h.self, r.Grant)
	if err != nil {
		return err
	}
	return h.trust.Take(r.signer, given)
}
