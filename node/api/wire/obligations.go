package wire

// Obligations is the response of GET /v1/obligations.
type Obligations struct {
	Obligations []Obligation `json:"obligations"`
	More        int          `json:"more,omitempty"`    // how many were left out
	Ended       []Obligation `json:"ended"`             // emergencies that other users have ended recently
	Expired     []Obligation `json:"expired,omitempty"` // each SOS and MEDEVAC that has recently expired unanswered
	Partial     bool         `json:"partial,omitempty"` // older messages are still being indexed
}

// An Obligation is something that stays in the user's sight until it is settled.
type Obligation struct {
	ID   string `json:"id"`
	Kind string `json:"kind"` // emergency, report, order or unconfirmed; in the other lists, ended or expired
	From Person `json:"from"`
	Time Time   `json:"time"` // of its last change

	Report *ReportRow `json:"report,omitempty"` // if it is about a report or an SOS

	Emergency *Object           `json:"emergency,omitempty"`
	Answers   []EmergencyAnswer `json:"answers,omitempty"` // all for an own emergency, otherwise the user's own

	Message *Message      `json:"message,omitempty"`
	Missing []Unconfirmed `json:"missing,omitempty"`
	Due     Time          `json:"due,omitzero"` // when an unconfirmed message alerts its sender
	Overdue bool          `json:"overdue,omitempty"`
	Alerted bool          `json:"alerted,omitempty"`
}

// Unconfirmed is a recipient who has not confirmed a message, with a code for the reason.
type Unconfirmed struct {
	Person
	Reason string `json:"reason"`
}

// An EmergencyAnswer says how one person has answered an emergency.
type EmergencyAnswer struct {
	Person
	Answer  string `json:"answer"` // coming, message or call
	Time    Time   `json:"time"`
	Pending bool   `json:"pending,omitempty"` // the user's own answer is not confirmed by the sender's node yet
}

// NewEmergencyAnswer is the body of POST /v1/obligations/{id}/answer.
type NewEmergencyAnswer struct {
	Answer string `json:"answer"`
	Text   string `json:"text,omitempty"`
}

// ObligationCounts is all that a locked page learns of the user's obligations.
type ObligationCounts struct {
	Emergencies int `json:"emergencies,omitempty"` // of other users
	Orders      int `json:"orders,omitempty"`
	Unconfirmed int `json:"unconfirmed,omitempty"`
	Own         int `json:"own,omitempty"`     // the user's own emergencies
	Answers     int `json:"answers,omitempty"` // to those
}
