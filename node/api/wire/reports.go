package wire

// A Report is the structure of a text that is a filled-in form, such as a MEDEVAC request.
type Report struct {
	Form    string        `json:"form"`
	Lines   []ReportLine  `json:"lines"`
	Summary string        `json:"summary,omitempty"` // its main answers, such as "1 urgent"
	Symbol  *ReportSymbol `json:"symbol,omitempty"`
	Marker  string        `json:"marker,omitempty"` // id of the map object that it announces, in place of Symbol
}

// A ReportLine is one answer of a Report. Label is empty for a line of free text.
type ReportLine struct {
	Number int    `json:"number,omitempty"`
	Label  string `json:"label"`
	Value  string `json:"value"`
}

// A ReportSymbol says how maps show a Report.
type ReportSymbol struct {
	Type  string  `json:"type"` // CoT type
	Label string  `json:"label"`
	Lat   float64 `json:"lat"`
	Lon   float64 `json:"lon"`
	Until Time    `json:"until"`
}

// NewReport is the body of POST /v1/reports.
type NewReport struct {
	Draft
	Form   string            `json:"form"`
	Fields map[string]string `json:"fields"`        // by label
	Ask    []string          `json:"ask,omitempty"` // names or ids of those who must act
	// Contact is the callsign of a person at a TAK server. The recipient must be their gateway.
	Contact string `json:"contact,omitempty"`
}

// ReportForms is the response of GET /v1/reports/forms.
type ReportForms struct {
	Forms     []ReportForm `json:"forms"`
	Callsign  string       `json:"callsign"`
	Everybody string       `json:"everybody"` // the conversation of all users
}

// A ReportForm is the template of a report.
type ReportForm struct {
	Name       string        `json:"name"`
	Precedence string        `json:"precedence"`
	Fields     []ReportField `json:"fields"`
	MustAct    string        `json:"must_act,omitempty"` // the people whom the user's policy asks, with commas
}

// A ReportField is one question of a ReportForm. Several fields can share a line number.
type ReportField struct {
	Number   int            `json:"number,omitempty"`
	Label    string         `json:"label"`
	Kind     string         `json:"kind"` // text, choice, choices or counts
	Required bool           `json:"required,omitempty"`
	Options  []ReportOption `json:"options,omitempty"`
}

// A ReportOption is one possible answer to a ReportField.
type ReportOption struct {
	Name string `json:"name"`
	Code string `json:"code,omitempty"` // brevity code for voice radio
}

// ReportTable is the response of GET /v1/reports/table.
type ReportTable struct {
	Reports []ReportRow `json:"reports"`
	More    int         `json:"more,omitempty"` // how many were left out
}

// A ReportRow is a report or an SOS with its state.
type ReportRow struct {
	ID           string    `json:"id"`    // of the message, or of the SOS's obligation
	Form         string    `json:"form"`  // SOS for an emergency
	State        string    `json:"state"` // open, taken, done, cancelled, expired, replaced or info
	From         Person    `json:"from"`
	Mine         bool      `json:"mine,omitempty"`
	In           string    `json:"in"`
	Conversation string    `json:"conversation,omitempty"` // of a report
	To           string    `json:"to"`                     // the name of the room or the recipient
	Precedence   string    `json:"precedence"`
	Sent         Time      `json:"sent"`
	Summary      string    `json:"summary,omitempty"`
	Location     string    `json:"location,omitempty"`
	Point        []float64 `json:"point,omitempty"` // latitude and longitude
	Report       *Report   `json:"report,omitempty"`
	Object       string    `json:"object,omitempty"` // id of the SOS or the CASEVAC marker on the map

	Asked   []Person     `json:"asked,omitempty"` // who must act, unless everybody must
	AsksYou bool         `json:"asks_you,omitempty"`
	Takers  []Person     `json:"takers,omitempty"`
	EndedBy []Person     `json:"ended_by,omitempty"` // who has marked it done, or cancelled it
	Steps   []ReportStep `json:"steps,omitempty"`    // oldest first
	Next    []string     `json:"next,omitempty"`     // the steps that the user can add
	Quiet   bool         `json:"quiet,omitempty"`    // it should no longer sound an alert
}

// A ReportStep is one change of the state of a ReportRow.
type ReportStep struct {
	Step    string `json:"step"` // taken, done, reopened or cancelled
	By      Person `json:"by"`
	Time    Time   `json:"time"`
	Message string `json:"message,omitempty"` // id of the text that carries it
	Pending bool   `json:"pending,omitempty"` // the user's own step is not confirmed by the report's sender's node yet
}

// NewReportStep is the body of POST /v1/reports/{id}/steps.
type NewReportStep struct {
	Step string `json:"step"`
}

// A StepText is what a text that carries a ReportStep says.
type StepText struct {
	Step string `json:"step"`
	Form string `json:"form"`
	From string `json:"from"` // the name of the report's sender
}
