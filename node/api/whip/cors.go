package whip

import (
	"net/http"
	"slices"

	"outrider/node/internal/httpapi/httpd"
)

var crossOriginRoutes = Routes(nil)

// AllowCrossOrigin answers CORS if pattern is a route of this package, and returns the request as
// a program would have sent it. Any origin may call these routes, because they accept nothing
// that a browser adds by itself: only a camera's token. Other requests are returned unchanged.
func AllowCrossOrigin(w http.ResponseWriter, r *http.Request, pattern string) *http.Request {
	if !slices.ContainsFunc(crossOriginRoutes, func(route httpd.Route) bool { return route.Pattern == pattern }) {
		return r
	}
	h := w.Header()
	h.Set("Access-Control-Allow-Origin", "*")
	h.Set("Access-Control-Expose-Headers", "Location, Accept-Post, WWW-Authenticate")
	if r.Method == http.MethodOptions {
		h.Set("Access-Control-Allow-Methods", "GET, POST, PATCH, DELETE")
		h.Set("Access-Control-Allow-Headers", "Authorization, Content-Type, If-Match")
		h.Set("Access-Control-Max-Age", "3600")
	}
	r = r.Clone(r.Context())
	for _, name := range []string{"Origin", "Sec-Fetch-Site", "Cookie"} {
		r.Header.Del(name)
	}
	return r
}
