package frameauth

import (
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/internal/limit"
)

const (
	maxSessions   = 512
	maxSessionsOf = 4                // one node
	maxSilence    = 10 * time.Minute // of a session that is running
)

// A session is one run of another node that has proven its key.
type session struct {
	id       sessionID
	node     identity.NodeID
	hello    []byte // nil until it is complete
	admitted bool
	judged   time.Duration
	since    time.Duration
	heard    time.Duration
	replays  cla.ReplayWindow
	message  assembly
	claim    [claimSize]byte
	lag      lag
	grant    grant
	chain    assembly // on a packet radio

	frames, grants, asks limit.Bucket
}

// sessions holds them by name. Of two with one name the first stays.
type sessions map[uint32]*session

func (t sessions) get(id sessionID) *session {
	if s := t[id.name()]; s != nil && s.id == id {
		return s
	}
	return nil
}

// running counts the sessions that were heard lately, admitted or not.
func (t sessions) running(now time.Duration) (count int) {
	for _, s := range t {
		if now-s.heard < maxSilence {
			count++
		}
	}
	return count
}

// victim returns the session that has to make room for another of a node, if any: the one
// silent for longest, and one that is not admitted first. While all of a node's sessions may
// be running the youngest goes, or recordings of earlier runs would push the real one out.
func (t sessions) victim(now time.Duration, node identity.NodeID) *session {
	var ofAll, ofNode, youngest *session
	count := 0
	for _, s := range t {
		if ofAll == nil || ofAll.admitted && !s.admitted || ofAll.admitted == s.admitted && s.heard < ofAll.heard {
			ofAll = s
		}
		if s.node == node {
			count++
			if ofNode == nil || s.heard < ofNode.heard {
				ofNode = s
			}
			if youngest == nil || s.since > youngest.since {
				youngest = s
			}
		}
	}
	switch {
	case count >= maxSessionsOf && now-ofNode.heard < maxSilence:
		return youngest
	case count >= maxSessionsOf:
		return ofNode
	case len(t) >= maxSessions:
		return ofAll
	}
	return nil
}
