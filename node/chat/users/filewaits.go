package users

import (
	"context"
	"maps"
	"slices"
	"strings"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/say"
)

// waitCodes are the reason codes of a file that does not move. Each is also the code of a
// sentence, and with the prefix hint_ of what to do.
var waitCodes = map[content.WaitCause]string{
	content.WaitDisk:    "file_no_space",
	content.WaitQuota:   "file_over_limit",
	content.WaitStopped: "file_stopped",
	content.WaitDamaged: "file_damaged",
	content.WaitLost:    "file_lost",
	content.WaitClient:  "file_not_fetched",

	content.WaitUnrequested: "file_on_request",
	content.WaitRequested:   "file_requested",
}

// fileReason says what holds the file of a message, if that is known. The reasons for which a
// message has not left come first.
func (vw *views) fileReason(r *history.Record, m chat.Message) chat.Reason {
	if m.File == nil || stuck(m.State) && !r.File.Lost {
		return chat.Reason{}
	}
	wait := vw.fileWaits.Of(r, m.File.Complete)
	if wait.Cause == content.WaitNone {
		return chat.Reason{}
	}
	reason := chat.Reason{Code: waitCodes[wait.Cause], Name: vw.people.Person(wait.User).Name, Bytes: wait.Bytes}
	what, todo, _ := waitSentences(reason)
	reason.Text, reason.Hint = clause(what), clause(todo)
	return reason
}

// waitSentences says a reason of fileReason, and what to do. ok is false for other reasons.
func waitSentences(r chat.Reason) (what, todo say.Sentence, ok bool) {
	if r.Code == "" || !slices.Contains(slices.Collect(maps.Values(waitCodes)), r.Code) {
		return what, todo, false
	}
	about := args{"name": r.Name}
	if r.Bytes > 0 {
		about["need_mb"] = megabytes(r.Bytes)
	}
	return toldWith(r.Code, about), told("hint_" + r.Code), true
}

func megabytes(bytes uint64) int64 { return int64((bytes + 999_999) / 1_000_000) }

// clause gives an English sentence the form of a Reason's texts.
func clause(s say.Sentence) string {
	text := strings.TrimSuffix(s.String(), ".")
	return strings.ToLower(text[:1]) + text[1:]
}

// relayFacts names the neighbours that lack space to carry an own file.
func (vw *views) relayFacts(r *history.Record) (facts []say.Sentence) {
	relays := vw.fileWaits.FullRelays(r)
	for _, node := range slices.SortedFunc(maps.Keys(relays), identity.NodeID.Compare) {
		facts = append(facts, toldWith("file_relay_full", args{"node": vw.Cfg.Roster.NodeName(node), "need_mb": megabytes(relays[node].Bytes)}))
	}
	return facts
}

// RemoteShortages lists the space that recipients' nodes lack for the files of the users who
// are logged in.
func (s *Service) RemoteShortages() (list []chat.RemoteShortage) {
	for _, u := range s.unlocked() {
		list = append(list, u.parts.FileWaits.Shortages()...)
	}
	return list
}

// HasFailedFiles reports whether a user who is logged in awaits a file that its sender has lost.
func (s *Service) HasFailedFiles() bool {
	for _, u := range s.unlocked() {
		if u.parts.FileWaits.HasFailed() {
			return true
		}
	}
	return false
}

// NoteDownload records whether a TAK client has got a received file from this node. The file's
// sender is told of a failure, and of a success that follows one.
func (ms *messages) NoteDownload(ctx context.Context, id chat.MessageID, failed bool) error {
	_, err := ms.act(ctx, id, func(ctx context.Context, r *history.Record) error {
		return ms.views.fileWaits.NoteDownload(ctx, r, failed)
	})
	return err
}
