package history

import (
	"slices"

	"outrider/node/chat/internal/chat"
)

// ReachedPerson reports whether the receipts of device d show that its person has had a sent
// message. For content that no client confirms, such as a reaction, the device stands for the person.
func (r *Record) ReachedPerson(d DeviceRecord) bool {
	if d.Deleted {
		return true
	}
	if d.Fetched || d.Read {
		return r.File == nil || r.CompleteOn(d) || d.HadFile
	}
	emergency := r.Item != nil && r.Item.Personal && len(r.Item.Body) > 0
	if emergency || r.Type == chat.TypeEdit {
		return false
	}
	return r.CompleteOn(d) && (r.Remark() || r.Live() || r.Type == chat.TypeCall)
}

// NoteFileLoss remembers whether device d had the complete file, before its receipts are taken back.
func (r *Record) NoteFileLoss(d *DeviceRecord) {
	if r.File != nil && r.CompleteOn(*d) {
		d.HadFile = true
	}
}

// AwaitsConsent reports whether the sender has to agree before a recipient's new device gets r.
func (r *Record) AwaitsConsent() bool {
	return !r.Gone && slices.ContainsFunc(r.Devices, func(marked DeviceRecord) bool {
		return marked.AwaitsConsent && !slices.ContainsFunc(r.Devices, func(d DeviceRecord) bool {
			return !d.Own && d.User == marked.User && r.ReachedPerson(d)
		})
	})
}
