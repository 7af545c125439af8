package httpd

import "net/http"

// A Handler writes a response, or returns an error for the router to write.
type Handler func(http.ResponseWriter, *Request) error

// A Route is an endpoint with its access rules and its description.
type Route struct {
	Pattern  string // as for http.ServeMux
	Audience Audience
	Switches []Switch
	// Personal routes use the session of a caller whom they would also serve as the operator.
	// Others ignore it, so that a monitoring script keeps nobody logged in.
	Personal bool
	Handler  Handler
	Doc      *Doc // nil until Describe is called
}

// A Table lists routes.
type Table []Route

// Handle adds a route. It returns the route for [Route.Describe]; the pointer is valid until
// the table grows again.
func (t *Table) Handle(pattern string, audience Audience, h Handler, switches ...Switch) *Route {
	*t = append(*t, Route{Pattern: pattern, Audience: audience, Switches: switches, Handler: h})
	return &(*t)[len(*t)-1]
}

// HandlePersonal is like Handle, with [Route.Personal] set.
func (t *Table) HandlePersonal(pattern string, audience Audience, h Handler, switches ...Switch) *Route {
	route := t.Handle(pattern, audience, h, switches...)
	route.Personal = true
	return route
}

// Include adds the routes of another table.
func (t *Table) Include(other Table) { *t = append(*t, other...) }

// MapErrors returns a copy whose handlers pass their results through translate.
func (t Table) MapErrors(translate func(error) error) (out Table) {
	for _, route := range t {
		h := route.Handler
		route.Handler = func(w http.ResponseWriter, r *Request) error { return translate(h(w, r)) }
		out = append(out, route)
	}
	return out
}
