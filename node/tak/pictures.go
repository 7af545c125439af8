package tak

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"outrider/atak"
	"outrider/atak/datapkg"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/internal/messaging/pictures"
)

// pictureRequest is the chat text with which a TAK user requests a full picture of that chat: the one
// whose name follows, or else the newest.
const pictureRequest = "#full"

// sendQuickPic sends a photo with its marker. On a slow path it returns the message of the reduced
// copy, whose delivery the device is told as such: the picture itself may never be requested.
func (u *account) sendQuickPic(ctx context.Context, d chat.FileDraft, onRequest bool, r io.Reader) (atak.MessageID, error) {
	plan := pictures.For(u.session.Talk().Transfers(), d, onRequest)
	plan.Recent = &u.recentCopy
	plan.Trailer = func(picture *io.SectionReader, held bool) []byte {
		remark := "Reduced picture. The full one follows."
		if held {
			remark = "Reduced picture. For the full one, write " + pictureRequest + " " + d.Name + " in the chat that it came from."
		}
		return datapkg.RemarkedTrailer(picture, picture.Size(), remark)
	}
	m, err := plan.Send(ctx, u.session.SendFile, d, r)
	if m.File != nil && !m.File.ReducedCopy.IsZero() {
		m.ID = m.File.ReducedCopy
	}
	return atak.MessageID(m.ID.String()), u.failed(err)
}

// parsePictureRequest returns the name that follows pictureRequest, which may be empty.
func parsePictureRequest(text string) (name string, ok bool) {
	word, name, _ := strings.Cut(strings.TrimSpace(text), " ")
	return strings.TrimSpace(name), strings.EqualFold(word, pictureRequest)
}

// AnswerPictureRequest acts on a text that the user has sent as the message id. If it is a
// pictureRequest, the answer says what was requested, or why nothing was. Otherwise it is "".
func (u *account) AnswerPictureRequest(ctx context.Context, id atak.MessageID, text string) (answer string) {
	name, ok := parsePictureRequest(text)
	if !ok {
		return ""
	}
	answer, err := u.requestPicture(ctx, id, name)
	if err != nil {
		return "No picture was requested: " + u.failed(err).Error()
	}
	return answer
}

// requestPicture considers only pictures before the text, so that a repeated event requests no other.
func (u *account) requestPicture(ctx context.Context, textID atak.MessageID, name string) (answer string, err error) {
	id, err := chat.ParseMessageID(string(textID))
	if err != nil {
		return "", err
	}
	text, err := u.session.Message(ctx, id)
	if err != nil {
		return "", err
	}
	page, err := u.session.Messages(ctx, text.Conversation, text.ID, chat.MaxPage)
	if err != nil {
		return "", err
	}
	transfers := u.session.Talk().Transfers()
	requester, canRequest := transfers.(pictures.Transfers)
	m, found := newestOnRequest(page, name)
	switch {
	case !found || !canRequest:
		return nothingToRequest, nil
	case m.File.Complete:
		return "Nothing to request: “" + m.File.Name + "” has already arrived. If your device lacks it, open it in the web app.", nil
	}
	if _, err := requester.Request(ctx, m.ID); err != nil {
		return "", err
	}
	toSender := pictures.For(transfers, chat.FileDraft{To: identity.With(m.From.ID)}, false)
	wait := toSender.TransferTime(int64(m.File.Total - m.File.Have))
	return requestedAnswer(m, wait, u.bridge.node.Now()), nil
}

// The picture's message is ROUTINE, so it can arrive after its copy.
const nothingToRequest = "Nothing to request: no such picture waits in this chat. " +
	"Use the name in the marker's remarks. If the reduced copy has only just arrived, try again in a minute."

// newestOnRequest returns the last received picture of a page that was sent on request, and whose
// name begins as given.
func newestOnRequest(page []chat.Message, name string) (chat.Message, bool) {
	for _, m := range slices.Backward(page) {
		if m.Out || m.File == nil || !m.File.OnRequest {
			continue
		}
		if strings.HasPrefix(strings.ToLower(m.File.Name), strings.ToLower(name)) {
			return m, true
		}
	}
	return chat.Message{}, false
}

// requestedAnswer confirms the request for a picture. wait is its transfer time, or 0 if that is unknown.
func requestedAnswer(m chat.Message, wait time.Duration, now time.Time) string {
	answer := fmt.Sprintf("Requested “%s” (%d kB) from %s. It is sent when the request arrives and %[3]s is logged in.", m.File.Name, m.File.Size/1000, m.From.Name)
	if wait == 0 {
		return answer + " The transfer time is unknown."
	}
	minutes := (wait + time.Minute - 1) / time.Minute
	answer += fmt.Sprintf(" It then takes about %d min, or longer on a busy radio.", minutes)
	if now.Add(wait).After(m.Expires) {
		answer += " It will probably expire before then."
	}
	return answer
}
