package wire

// An Object stands on the shared map. Who writes one may send back all that they got.
type Object struct {
	ID         string      `json:"id"`
	To         string      `json:"to,omitempty"` // only to the node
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
	Stale      Time        `json:"stale,omitzero"`
	Deleted    bool        `json:"deleted"`
	Readers    int         `json:"readers,omitempty"`
	Reached    int         `json:"reached,omitempty"`
	Fetched    int         `json:"fetched,omitempty"` // of an emergency: how many of those have it on a client
	FetchID    string      `json:"fetch_id,omitempty"`
	FixTime    Time        `json:"fix_time,omitzero"` // of an emergency: when its sender was there
}

// Objects is the answer to GET /v1/objects.
type Objects struct {
	Objects []Object `json:"objects"`
}

// Everybody is what Object.In may say for all people of the network.
const Everybody = "everybody"
