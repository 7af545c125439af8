package p2p

import "outrider/mesh/identity"

// Notices attaches a short message to the refusal of a hello, which is the only way to reach a
// peer that is no longer admitted. Its methods must not call the layer.
type Notices interface {
	// NoticeFor returns at most 3.5 KiB for a refused peer whose key is proven, or nil.
	NoticeFor(peer identity.NodeID) []byte
	// Noticed receives a notice. Its sender is not authenticated.
	Noticed(notice []byte)
}

// refusal returns the message that refuses the peer's hello.
func (c *conn) refusal(why code) message {
	m := message{Code: why}
	if c.layer.notices != nil {
		m.Notice = c.layer.notices.NoticeFor(c.Peer())
	}
	return m
}

// deliverNotice passes on the notice in the peer's refusal, if there is one.
func (c *conn) deliverNotice(refusal message) {
	if c.layer.notices != nil && len(refusal.Notice) > 0 {
		c.layer.notices.Noticed(refusal.Notice)
	}
}
