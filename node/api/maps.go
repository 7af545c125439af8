package api

import (
	"outrider/node/api/mapfiles"
	"outrider/node/maps"
)

// ServeMaps adds the routes of package mapfiles.
func ServeMaps(folder *maps.Folder) Feature {
	return func(m *router) { m.Include(mapfiles.Routes(folder)) }
}
