package gossip

// replayCacheSize is the number of packets remembered to reject replays. Members send a few a
// second, so each packet of a replayed flood passes at most once.
const replayCacheSize = 4096

// A recorder is a replay cache that holds the random nonces of the newest packets. Only
// authenticated packets reach it, so outsiders cannot flush it. It is not safe for concurrent
// use.
type recorder struct {
	seen map[[nonceSize]byte]struct{}
	ring [][nonceSize]byte // once the ring is full, ring[next] is the oldest
	next int
}

// again records a nonce and reports whether it had been recorded before.
func (r *recorder) again(nonce [nonceSize]byte) bool {
	if _, ok := r.seen[nonce]; ok {
		return true
	}
	if r.seen == nil {
		r.seen = make(map[[nonceSize]byte]struct{}, replayCacheSize)
	}
	if len(r.ring) < replayCacheSize {
		r.ring = append(r.ring, nonce)
	} else {
		delete(r.seen, r.ring[r.next])
		r.ring[r.next] = nonce
		r.next = (r.next + 1) % replayCacheSize
	}
	r.seen[nonce] = struct{}{}
	return false
}

// ofGroup reports whether one of the keys decrypts a memberlist packet, which is a version
// byte, a nonce and the ciphertext. The memberlist library decrypts an accepted packet again,
// so a genuine packet costs two decryptions and a forged one costs one.
func ofGroup(keys [][]byte, b []byte) bool {
	if len(b) < minPacket || b[0] != wireVersion {
		return false
	}
	var buf [maxPacket]byte
	for _, key := range keys {
		aead, err := sealer(key)
		if err != nil {
			return false
		}
		if _, err := aead.Open(buf[:0], b[1:1+nonceSize], b[1+nonceSize:], nil); err == nil {
			return true
		}
	}
	return false
}
