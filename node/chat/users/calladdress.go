package users

import "outrider/mesh/envelope/content"

// withCallAddress adds the node's media address to a call record if an archive will read it.
// It is no part of the act, so a repetition after a change of address makes no second message.
func withCallAddress(s *Session, body []byte) []byte {
	c, err := content.ParseCallRecord(body)
	if err != nil || s.Cfg.CallAddress == nil || len(s.parts.Arch.State.Readers) == 0 {
		return body
	}
	c.Address = s.Cfg.CallAddress()
	if with, err := c.Encode(); err == nil {
		return with
	}
	return body
}
