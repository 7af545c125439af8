package users

import "outrider/mesh/envelope/content"

// withCallAddress adds the node's media address to a call record if an archive will read it.
// It is no part of the act, so a repetition after a change of address makes no second message.
func (sn *sender) withCallAddress(body []byte) []byte {
	c, err := content.ParseCallRecord(body)
	if err != nil || sn.Cfg.CallAddress == nil || len(sn.arch.State.Readers) == 0 {
		return body
	}
	c.Address = sn.Cfg.CallAddress()
	if with, err := c.Encode(); err == nil {
		return with
	}
	return body
}
