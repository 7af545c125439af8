package atak

import "slices"

// Connected reports whether a client streams with the certificate that has this serial number.
func (s *Server) Connected(serial string) bool {
	return slices.ContainsFunc(s.openSessions(), func(us *userSession) bool {
		return slices.ContainsFunc(us.clients.all(), func(c *client) bool { return c.serial == serial })
	})
}
