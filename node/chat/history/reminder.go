package history

// A Reminder records how the user has dealt with an own urgent message that lacks a confirmation.
type Reminder struct {
	EditMS    int64 `cbor:"1,keyasint,omitempty"` // time of the edit that it refers to; 0 for the original text
	Alerted   bool  `cbor:"2,keyasint,omitempty"`
	Dismissed bool  `cbor:"3,keyasint,omitempty"`
	AlertedAt int64 `cbor:"4,keyasint,omitempty"` // ms of Clock.Elapsed at the last alert
}

// CurrentReminder returns the Reminder for the message's current text. An edit starts a new one.
func (r *Record) CurrentReminder() Reminder {
	if e := r.Talk.Edit; e != nil && e.AtMS != r.Reminder.EditMS {
		return Reminder{EditMS: e.AtMS}
	}
	return r.Reminder
}
