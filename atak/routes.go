package atak

import (
	"net/http"
	"strings"

	"outrider/atak/depot"
	"outrider/atak/internal/marti"
	"outrider/atak/mission"
)

// A Route is an endpoint of the HTTPS port. Every route needs a client certificate that [Accounts]
// accepts, which is checked for each request.
type Route struct {
	Pattern string   // as for http.ServeMux
	Needs   []string // policy options that must be on: see [Restricted]
}

// Restricted is a [User] to whom a policy applies.
type Restricted interface {
	// Permit returns a [Forbidden] error if the option files, location or map is off.
	Permit(option string) error
}

// Routes returns the routes of the HTTPS port. A handler that is not listed here is not served.
func Routes() []Route {
	files := []string{"files"}
	positions := []string{"location"}
	objects := []string{"location", "map"}
	return []Route{
		{"GET /Marti/api/version", nil},
		{"GET /Marti/api/version/config", nil},
		{"GET /Marti/api/clientEndPoints", nil},
		{"GET /Marti/api/contacts/all", nil},
		{"GET /Marti/api/subscriptions/all", nil},
		{"GET /Marti/api/groups/all", nil},
		{"PUT /Marti/api/groups/active", nil},
		{"PUT /Marti/api/groups/activebits", nil},
		{"GET /Marti/api/groups/groupCacheEnabled", nil},
		{"GET /Marti/api/device/profile/connection", nil},
		{"GET /Marti/api/device/profile/tool/{tool}", nil},
		{tileRoute, objects},
		{"GET /files/api/config", nil},
		{"GET /Marti/files/api/config", nil},

		{"GET /Marti/sync/missionquery", files},
		{"POST /Marti/sync/missionupload", files},
		{"POST /Marti/sync/upload", files},
		{"GET /Marti/sync/content", files},
		{"GET /Marti/sync/search", files},
		{"GET /Marti/sync/{hash}/metadata", files},
		{"PUT /Marti/api/sync/metadata/{hash}/{what}", files},
		{"DELETE /Marti/sync/delete", nil},
		{"GET /Marti/api/sync/search", files},
		{"GET /Marti/api/files/metadata", files},
		{"GET /Marti/api/files/metadata/count", files},
		{"GET /Marti/api/files/{hash}", files},
		{"DELETE /Marti/api/files/{hash}", nil},

		// The lists have no cameras for a user who may not watch.
		{"GET /Marti/vcm", nil},
		{"POST /Marti/vcm", objects},
		{"GET /Marti/api/video", nil},
		{"POST /Marti/api/video", objects},
		{"GET /Marti/api/video/{uid}", nil},
		{"PUT /Marti/api/video/{uid}", objects},
		{"DELETE /Marti/api/video/{uid}", objects},

		{mission.Prefix, objects},
		{mission.Prefix + "/", objects},
		{"GET /Marti/api/cot/xml/{uid}", positions},
		{"GET /Marti/api/cot/xml/{uid}/all", positions},
		{"GET /Marti/api/cot/sa", positions},
		{"GET /Marti/api/cot", positions},
		{"POST /Marti/api/cot", positions},
		{"/Marti/ExportMissionKML", positions},
		{"GET /Marti/TracksKML", positions},
		{"POST /Marti/TracksKML", positions},
	}
}

func (s *Server) routes() *http.ServeMux {
	mux, handlers := http.NewServeMux(), s.handlers()
	for _, route := range Routes() {
		mux.HandleFunc(route.Pattern, s.authenticated(route.guard(handlers[route.Pattern])))
	}
	return mux
}

func (s *Server) handlers() map[string]sessionHandler {
	all := map[string]sessionHandler{
		"GET /Marti/api/version":                   s.version,
		"GET /Marti/api/version/config":            s.versionConfig,
		"GET /Marti/vcm":                           s.videoListXML,
		"POST /Marti/vcm":                          s.addVideosXML,
		"GET /Marti/api/video":                     s.videoList,
		"POST /Marti/api/video":                    s.addVideos,
		"PUT /Marti/api/video/{uid}":               s.replaceVideo,
		"DELETE /Marti/api/video/{uid}":            deleteVideo,
		"GET /Marti/api/video/{uid}":               s.videoByUID,
		"GET /Marti/api/clientEndPoints":           s.clientEndPoints,
		"GET /Marti/api/contacts/all":              s.contacts,
		"GET /Marti/api/subscriptions/all":         s.subscriptions,
		"GET /Marti/api/groups/all":                s.listChannels,
		"PUT /Marti/api/groups/active":             s.setChannels,
		"PUT /Marti/api/groups/activebits":         s.setChannelsByNumber,
		"GET /Marti/api/groups/groupCacheEnabled":  s.groupCache,
		"GET /Marti/api/device/profile/connection": s.deviceProfile,

		"GET /Marti/api/device/profile/tool/{tool}": noContent, // plugins have no profiles here

		tileRoute: mapTile,
	}
	for pattern, call := range depot.Calls() {
		all[pattern] = func(w http.ResponseWriter, r *http.Request, us *userSession) error {
			if r.Method != http.MethodGet && strings.Contains(pattern, "/sync/") { // a marker may name the file, or it may expire
				defer signal(us.files.upkeep.due)
			}
			return call(us.files.depot(), w, r)
		}
	}
	return all
}

// guard checks the policy and the parameters before the first byte of a body is read.
func (route Route) guard(next sessionHandler) sessionHandler {
	return func(w http.ResponseWriter, r *http.Request, us *userSession) error {
		user := us.files
		for _, option := range route.Needs {
			if err := user.Permit(option); err != nil {
				if r.Method == http.MethodPost { // clients do not show why an upload failed
					user.Tell("Your upload was refused: " + err.Error())
				}
				return err
			}
		}
		if err := marti.Check(route.Pattern, marti.QueryOf(r)); err != nil {
			return err
		}
		return next(w, r, us)
	}
}

func (h *fileHost) Permit(option string) error {
	if user, ok := h.user.(Restricted); ok {
		return user.Permit(option)
	}
	return nil
}
