package httpd

// A Doc describes a route for the authors of clients. Package openapi generates the OpenAPI
// description, the page GET /v1/docs and the endpoints of API.md from it.
type Doc struct {
	// Summary says in a few words what the route does, such as "Send a text".
	Summary string
	// Query lists the names of the query parameters, separated by spaces.
	Query string
	// Request and Response each hold a value of the JSON body's type, Fields, a MediaType,
	// or nil for no body.
	Request, Response any
	// Status is the status of success. The default is 200, or 204 without a Response.
	Status int
	// OtherStatus is a second status of success. It has the same body, unless it is 204.
	OtherStatus int
	// Progress is the body of a 200 response that reports on an unfinished upload.
	Progress any
	// Idempotent is set if the route takes an Idempotency-Key header.
	Idempotent bool
	// Text has the details: fields, limits and errors. It is Markdown with `code` and
	// **bold** only, and a blank line between paragraphs. Objects and concepts that several
	// routes share are explained in API.md.
	Text string
}

// A MediaType is the type of a body that is not JSON.
type MediaType string

// Media types that several routes use.
const (
	Binary      MediaType = "application/octet-stream"
	EventStream MediaType = "text/event-stream"
	SDP         MediaType = "application/sdp"
	AnyMedia    MediaType = "*/*" // depends on the request
)

// Fields describes a JSON object that has no named type, by a value of each field's type.
// The key "" embeds a struct.
type Fields map[string]any

// Describe sets the route's Doc.
func (r *Route) Describe(d Doc) { r.Doc = &d }
