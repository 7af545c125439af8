package wire

// An Object is a marker, drawing, route or emergency alert on the shared map. To change one, a
// client may send back all the fields that it received.
type Object struct {
	ID         string      `json:"id"`
	To         string      `json:"to,omitempty"` // only in requests
	In         string      `json:"in"`
	Everybody  bool        `json:"everybody"`
	Author     string      `json:"author"`
	AuthorName string      `json:"author_name"`
	Mine       bool        `json:"mine"`
	Kind       string      `json:"kind"`
	Type       string      `json:"type"`
	Label      string      `json:"label"`
	Remarks    string      `json:"remarks"`
	Colour     string      `json:"colour"`
	Fill       string      `json:"fill"`
	Points     [][]float64 `json:"points"`
	RadiusM    float64     `json:"radius_m"`
	Changed    Time        `json:"changed,omitzero"`
	Stale      Time        `json:"stale,omitzero"` // from when it counts as out of date
	Deleted    bool        `json:"deleted"`
	Readers    int         `json:"readers,omitempty"` // number of recipients
	Reached    int         `json:"reached,omitempty"` // recipients whose node has it
	Fetched    int         `json:"fetched,omitempty"` // for an emergency: recipients who have it on a client
	FetchID    string      `json:"fetch_id,omitempty"`
	FixTime    Time        `json:"fix_time,omitzero"` // for an emergency: when its sender was at that position
	MayBeOld   bool        `json:"may_be_old,omitempty"`
	Dated      Time        `json:"dated,omitzero"`
}

// Objects is the response of GET /v1/objects.
type Objects struct {
	Objects []Object `json:"objects"`
}

// Everybody is the value of Object.In that addresses all users of the network.
const Everybody = "everybody"
