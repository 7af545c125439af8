package wire

// A Drawer is the saved files of a conversation: the files and texts that it keeps after their
// messages expire.
type Drawer struct {
	In         string   `json:"in"`
	Folders    []string `json:"folders"`
	Entries    []Entry  `json:"entries"`
	KeepDays   int      `json:"keep_days"`   // retention that the conversation has set; 0: unlimited
	PolicyDays int      `json:"policy_days"` // retention by the user's policy; the shorter one applies
	MayChange  bool     `json:"may_change"`
}

// An Entry is one saved file or text.
type Entry struct {
	ID     string `json:"id"`
	In     string `json:"in"`
	With   string `json:"with"` // the conversation's name
	Folder string `json:"folder"`
	Name   string `json:"name"`
	File   *File  `json:"file,omitempty"`
	Text   string `json:"text,omitempty"`
	By     string `json:"by"`
	ByName string `json:"by_name"`
	Saved  Time   `json:"saved"`
	Ends   Time   `json:"ends,omitzero"`
}

// Entries is the response of GET /v1/drawer/search.
type Entries struct {
	Entries []Entry `json:"entries"`
}

// A DrawerChange is the body of the endpoints that change saved files. Each uses some of the fields.
type DrawerChange struct {
	To      string `json:"to,omitempty"`
	In      string `json:"in,omitempty"`
	Message string `json:"message,omitempty"` // id of the message to save
	ID      string `json:"id,omitempty"`      // id of an entry
	Was     string `json:"was,omitempty"`     // previous path of a folder that is moved
	Folder  string `json:"folder,omitempty"`
	Name    string `json:"name,omitempty"`
	Days    *int   `json:"days,omitempty"` // retention; 0: unlimited
}
