package emergency

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"outrider/atak/object"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat"
)

// An answer is a personal item in the direct chat with the emergency's sender. Its space is
// answerSpace and the kind of answer, its key is the emergency's, and its body is the answered
// version in decimal. TAK clients use one key for all their alerts, so the version keeps an old
// answer from counting for the next emergency. Earlier releases store such items and show nothing.
const answerSpace = "sos/"

// AnswerKinds lists the ways to answer an emergency, the strongest commitment first.
var AnswerKinds = []string{"coming", "call", "message"}

// AnswerKind returns the kind of answer that an item is, or "" if it is none.
func AnswerKind(i chat.Item) string {
	kind, ok := strings.CutPrefix(i.Space, answerSpace)
	if !ok || !i.Personal || !slices.Contains(AnswerKinds, kind) {
		return ""
	}
	return kind
}

// Answer tells the sender of an emergency how the user answers it.
func Answer(ctx context.Context, items chat.Items, emergency chat.Item, kind string) error {
	_, err := items.Put(ctx, chat.ItemDraft{
		To: identity.With(emergency.Author.ID), Space: answerSpace + kind, Key: emergency.Key, Personal: true,
		Body: strconv.AppendUint(nil, emergency.Version, 10), Precedence: bundle.Immediate, TTL: object.AlertLife,
	})
	return err
}

// Answers picks each person's strongest answer to an emergency from a list of items.
func Answers(emergency chat.Item, list []chat.Item) (out []chat.Item) {
	listed := map[identity.UserID]bool{}
	for _, kind := range AnswerKinds {
		for _, i := range list {
			if AnswerKind(i) == kind && !listed[i.Author.ID] && refersTo(i, emergency) {
				listed[i.Author.ID] = true
				out = append(out, i)
			}
		}
	}
	return out
}

func refersTo(answer, emergency chat.Item) bool {
	version, err := strconv.ParseUint(string(answer.Body), 10, 64)
	if err != nil || version < emergency.Since || answer.Key != emergency.Key {
		return false
	}
	if emergency.Author.Self {
		return !answer.Author.Self
	}
	return answer.Author.Self && answer.In == identity.With(emergency.Author.ID)
}
