package api

import "outrider/node/api/nodes"

// ServeNodes adds the routes of package nodes.
func ServeNodes(f nodes.Fleet) Feature {
	return func(m *router) { m.Include(nodes.Routes(f)) }
}
