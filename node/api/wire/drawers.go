package wire

// A Drawer is what the people of a conversation have saved.
type Drawer struct {
	In         string   `json:"in"`
	Folders    []string `json:"folders"`
	Entries    []Entry  `json:"entries"`
	KeepDays   int      `json:"keep_days"`   // the drawer's own rule; 0: none
	PolicyDays int      `json:"policy_days"` // the same of the user's policy
	MayChange  bool     `json:"may_change"`
}

// An Entry is a file or a text in a drawer.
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

// Entries is the answer of a search in drawers.
type Entries struct {
	Entries []Entry `json:"entries"`
}

// A DrawerChange is the body of the calls that change a drawer. Each takes some of its fields.
type DrawerChange struct {
	To      string `json:"to,omitempty"`
	In      string `json:"in,omitempty"`
	Message string `json:"message,omitempty"`
	ID      string `json:"id,omitempty"`
	Was     string `json:"was,omitempty"`
	Folder  string `json:"folder,omitempty"`
	Name    string `json:"name,omitempty"`
	Days    *int   `json:"days,omitempty"`
}
