package users

import (
	"slices"

	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/say"
)

// The reasons for which the archive delays a message.
var (
	archiveRevoked = chat.Reason{Code: "archive_revoked", Text: "this network is archived, and its archive user is revoked",
		Hint: "reach an admin by other means: the message is sent once they name another archive user, or none"}
	noArchiveKeys = chat.Reason{Code: "no_archive_keys", Text: "this network is archived, and the keys of its archive have not arrived at this node",
		Hint: "they come automatically with the next contact that has them; the message is then sent automatically"}
	archiveKeyChanged = chat.Reason{Code: "archive_key_changed", Text: "the archive user has a key that no policy at this node approves",
		Hint: "reach an admin by other means: the message is sent once they name the archive user again"}
	partnerArchiveAbsent = chat.Reason{Code: "partner_archive_absent", Text: "the other network is archived, and this node has no current keys of its archive",
		Hint: "it is sent automatically when a contact with that network brings them"}
	archiveAbsent = chat.Reason{Code: "archive_absent", Text: "this node has no current keys of the archive, and the policy then allows only emergencies",
		Hint: "it is sent after contact with the archive, also by USB drive, or when an admin allows it"}
	readerNeedsArchive = chat.Reason{Code: "reader_needs_archive", Text: "a recipient's node runs an earlier release, which shows nothing while the archive's certificate has expired",
		Hint: "update that node, or bring it and this one into contact with the archive"}
)

// archiveReason explains why a message is not encrypted yet. It is zero if the archive is not the cause.
func (vw *views) archiveReason(r *history.Record) chat.Reason {
	if _, ok := vw.epochs.ReaderRecipients(nil); !ok {
		for _, reader := range vw.arch.State.Readers {
			if vw.Cfg.Roster.Revoked(reader.User) {
				return archiveRevoked
			}
			if vw.hasUnapprovedKey(reader.User) {
				return archiveKeyChanged
			}
		}
		return noArchiveKeys
	}
	if vw.arch.Holds(r) {
		return archiveAbsent
	}
	if p := vw.people.PartnerIn(r.To()); p != nil && slices.ContainsFunc(p.Readers, vw.lacksPrekey) {
		return partnerArchiveAbsent
	}
	return chat.Reason{}
}

// hasUnapprovedKey reports whether an archive user's key has arrived, and is disputed or not the pinned one.
func (vw *views) hasUnapprovedKey(archive identity.UserID) bool {
	if vw.Cfg.ArchiveKeys == nil {
		return false
	}
	_, known := vw.Cfg.Roster.User(archive)
	_, approved := vw.Cfg.ArchiveKeys.ArchiveKey(archive)
	return known && !approved
}

func (vw *views) lacksPrekey(u identity.UserID) bool {
	return !slices.ContainsFunc(vw.Cfg.Roster.Devices(u), func(d chat.Device) bool { return vw.epochs.PrekeyOf(d) != nil })
}

// archiveFacts corrects the explanation of a message that the archive delays, which would
// otherwise blame the recipient.
func (vw *views) archiveFacts(w *chat.Why, r *history.Record) {
	switch reason := w.Message.Reason; reason {
	case archiveRevoked, archiveKeyChanged, partnerArchiveAbsent, noArchiveKeys, archiveAbsent, readerNeedsArchive:
		w.Summary, w.Next = told(reason.Code), told(reason.Code+"_next")
		w.Facts = slices.DeleteFunc(w.Facts, func(s say.Sentence) bool { return s.Code == "keys_none" })
	default:
		if w.Message.State == chat.StateDelivered && vw.epochs.ReaderNeedsArchive(r) { // to other members or devices
			fact(w, readerNeedsArchive.Code, nil)
		}
	}
}
