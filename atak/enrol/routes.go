package enrol

import "net/http"

// A Route is an endpoint of the enrolment port.
type Route struct {
	Pattern string // as for http.ServeMux
	Public  bool   // without a valid one-time password its response is constant; other routes refuse

	password func(*http.Request) string
	serve    func(*Door, http.ResponseWriter, *http.Request)
}

// Routes returns the table of the enrolment port.
func Routes() []Route {
	return []Route{
		{Pattern: "GET /Marti/api/tls/config", Public: true, serve: (*Door).config},
		{Pattern: "GET /Marti/api/tls/profile/enrollment", Public: true, serve: (*Door).profile},
		{Pattern: "POST /oauth/token", password: formPassword, serve: (*Door).token},
		{Pattern: "POST /Marti/api/tls/signClient", password: passwordOf, serve: signing(asKeyStore)},
		{Pattern: "POST /Marti/api/tls/signClient/v2", password: passwordOf, serve: signing(asText)},
	}
}

func (d *Door) routes() http.Handler {
	mux := http.NewServeMux()
	for _, route := range Routes() {
		mux.HandleFunc(route.Pattern, func(w http.ResponseWriter, r *http.Request) {
			if route.Public || route.password != nil && d.knows(route.password(r)) {
				route.serve(d, w, r)
			} else {
				d.refuse(w, ErrVoid)
			}
		})
	}
	return http.MaxBytesHandler(mux, maxRequest)
}
