package users

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/rooms"
	"outrider/node/chat/talk"
)

// baseView converts a row (a stored message) to the message that clients see, without
// reactions, quotes or flags. The view method adds those.
func (vw *views) baseView(r *history.Record) chat.Message {
	r, lacksEdit := vw.hist.WithEditReceipts(r)
	now, elapsed := vw.Cfg.Clock.Now(), vw.Elapsed()
	m := chat.Message{
		ID: r.Msg, Conversation: r.Conv, In: r.To(), Out: r.Out, Type: r.Type, Precedence: r.Prec,
		Sent: sentOf(vw.stamps, r), Expires: now.Add(time.Duration(r.Ends-elapsed) * time.Second).Truncate(time.Second),
		BurnAfter: time.Duration(r.Burn) * time.Second, State: vw.lifetimes.StateOf(r), Hops: r.Hops, Place: r.Order, Form: r.Form,
	}
	m.Text, m.Unmapped = vw.rules.Words(r)
	m.From, m.To = vw.people.Person(vw.User), vw.people.Partner(r.To())
	if !r.Out {
		if r.Kind == identity.Direct {
			m.To = m.From
		}
		m.From = vw.people.Person(r.By())
		m.Received, m.Unread = vw.stamps.Got(r), !r.Read && m.State != chat.StateExpired
	}
	if r.State == chat.StateExpired {
		m.Expires = m.Sent.Add(time.Duration(r.TTL) * time.Second)
	}
	m.Withheld = vw.rules.Withheld(r)
	if r.File != nil && m.Withheld == "" {
		f, _ := vw.files.FileView(r)
		m.File = &f
	}
	if r.Loc != nil && m.Withheld == "" {
		m.Location = r.Location()
	}
	if r.Call != nil {
		m.Call = chat.CallView(r.Call)
	}
	if vw.lifetimes.Ending(r) != delivery.EndsLater {
		// It has expired, but is not yet swept.
		m.Text = ""
		m.File = nil
		m.Location = nil
		m.Call = nil
	}
	vw.localTimes(r, &m)
	if vw.board.Doubts(r) {
		m.Text = ""
	}
	m.Delivered, m.Devices = r.Count()
	m.Fetched, m.AwaitsFetch = r.Out && r.AllFetched(), (m.Unread || r.ChangeUnread()) && m.Withheld == "" && r.AwaitsFetch()
	m.Readers = vw.readersOf(r, lacksEdit)
	m.EditPending = len(lacksEdit) > 0 && r.Talk.EditRow.IsZero() // edited on another device
	m.Reason = vw.reason(r, m)
	m.Dismissed = r.Aside == m.State
	return m
}

// localTimes converts the times in m's content to this node's clock, and notes a doubt about its age.
func (vw *views) localTimes(r *history.Record, m *chat.Message) {
	if m.Location != nil {
		*m.Location = chat.ShiftLocation(*m.Location, vw.stamps.Skew(r))
	}
	if m.Call != nil {
		m.Call.Began = m.Call.Began.Add(vw.stamps.Skew(r))
	}
	m.MayBeOld, m.Dated = vw.stamps.MayBeOld(r)
	if m.Text != "" && !m.Dated.IsZero() && r.TTL > 0 {
		m.Overdue = m.Received.Sub(m.Dated) >= time.Duration(r.TTL)*time.Second
	}
}

// reason explains why a message is delayed or has failed, or what else the user should know about it.
func (vw *views) reason(r *history.Record, m chat.Message) chat.Reason {
	if m.Withheld != "" && r.State != chat.StateRecalled {
		return delivery.WithheldReason(r.Type, m.Withheld)
	}
	if vw.board.Doubts(r) {
		return chat.Reason{Code: "restored", Text: "it came with a copy of this node and burns when it is read: it may have been read since",
			Hint: "it is shown as soon as its sender's node says that it was not, or after a day"}
	}
	if !r.Out {
		return vw.incomingReason(r, m)
	}
	name := m.To.Name
	one, all := name, name // for a sentence about one recipient, and about all of them
	if r.Kind != identity.Direct {
		one, all = "a recipient", "all recipients"
	}
	if m.State == chat.StateFailed && r.AwaitsConsent() {
		return failReason(history.FailKeyChanged, name)
	}
	if m.State == chat.StateDelivered && vw.lifetimes.Lapsed(r) {
		return chat.Reason{Code: history.ReasonUnread, Text: "it expired with no confirmation that " + all + " had read it", Hint: "send it again if it still matters"}
	}
	if g := vw.rules.Stopped(r); g != "" && (m.State == chat.StateQueued || m.State == chat.StateWaiting) {
		return chat.Reason{Code: "policy", Text: "the policy of group " + g + " forbids it now", Hint: "it is sent automatically when a newer policy allows it; or recall it"}
	}
	if g := vw.rules.WithheldThere(r); g != "" && delivery.Rank[m.State] >= delivery.Rank[chat.StateQueued] && (m.State == chat.StateQueued || m.State == chat.StateCarried || m.State == chat.StateAtCore || m.State == chat.StateAtNode) {
		return chat.Reason{Code: "withheld", Text: "the policy of group " + g + " withholds it from " + one, Hint: "nothing to do: " + one + " gets it when a newer policy allows it"}
	}
	if u, ok := vw.Cfg.Roster.User(vw.User); ok && u.Frozen && slices.Contains(goesOn, m.State) {
		return chat.Reason{Code: "frozen", Text: "your join link was used twice: until an admin resolves the conflict, your messages are rejected", Hint: "ask an admin; it is then sent automatically"}
	}
	if slices.Contains(goesOn, m.State) && vw.epochs.ReaderNeedsArchive(r) {
		return readerNeedsArchive
	}
	if reason := vw.fileReason(r, m); reason.Code != "" {
		return reason
	}
	switch m.State {
	case chat.StateWaiting:
		if vw.rooms.CatchingUp(r.To()) {
			return chat.Reason{Code: "catching_up", Text: "this node was restored from a backup, and asks the members whether anybody has been removed since",
				Hint: "it is sent when they answer, or after a day (FLASH: two minutes); retry sends it now, to the members known here"}
		}
		if vw.people.All(r.To(), vw.people.Apart) {
			return chat.Reason{Code: "no_agreement", Text: "no agreement with the network of " + name + " covers you both now", Hint: "it is sent automatically if the admins make one in its lifetime; or recall it"}
		}
		if reason := vw.archiveReason(r); reason.Code != "" {
			return reason
		}
		if u, _ := vw.Cfg.Roster.User(r.To().User()); u.Frozen {
			return chat.Reason{Code: "recipient_frozen", Text: "the join link of " + name + " was used twice: nothing is sent until an admin decides who that is",
				Hint: "ask an admin; it is then sent automatically"}
		}
		if u := r.To().User(); !u.IsZero() && vw.people.Unknown(u) {
			return chat.Reason{Code: "unknown_id", Text: "nobody with the identifier " + u.String() + " is known at this node",
				Hint: "compare it with theirs: if it is right, the message is sent automatically once their keys have arrived, else recall it"}
		}
		return chat.Reason{Code: "no_keys", Text: "the keys of " + one + " have not arrived at this node",
			Hint: "they come automatically with the next contact that has them; the message is then sent automatically"}
	case chat.StateFailed:
		if r.Fail == history.FailRevoked {
			return failReason(r.Fail, one)
		}
		return failReason(r.Fail, name)
	case chat.StateExpired:
		return chat.Reason{Code: "expired", Text: "it expired before it reached " + all, Hint: "send it again if it still matters"}
	case chat.StateQueued:
		if c := vw.Cfg.Agent.Contacts(); c.Neighbours == 0 && !c.Core {
			return chat.Reason{Code: "no_contact", Text: "no other node is in contact", Hint: "move closer, or check the links; it is sent automatically with the next contact"}
		}
		return chat.Reason{Code: "underway", Text: "no neighbour has taken it yet", Hint: "nothing to do"}
	case chat.StateCarried, chat.StateAtCore, chat.StateAtNode:
		if r.File != nil && slices.ContainsFunc(r.Devices, func(d history.DeviceRecord) bool { return d.Got && !d.Own }) {
			return chat.Reason{Code: "file_underway", Text: "the announcement has arrived, parts of the file are still on the way", Hint: "nothing to do"}
		}
		if m.State == chat.StateAtNode && r.Kind != identity.Direct {
			return chat.Reason{Code: "not_opened", Text: "it waits at the nodes of recipients who have not opened it yet", Hint: "nothing to do: it opens for each of them at their next login"}
		}
		if m.State == chat.StateAtNode {
			return chat.Reason{Code: "not_opened", Text: "the node of " + name + " has it; " + name + " has not opened it yet", Hint: "nothing to do: it opens when " + name + " logs in"}
		}
	}
	if vw.onlyAtGateway(r, m) {
		return chat.Reason{Code: "at_gateway", Text: "the gateway has it; its recipient at the TAK server has not confirmed it", Hint: "the gateway tells you if it gives up"}
	}
	if r.ToNewKey && m.State != chat.StateRecalled {
		return chat.Reason{Code: "sent_to_new_key", Text: "a recipient got a new key before it reached them, so it was sent again to that key", Hint: "verify the new key"}
	}
	if r.Weak && m.State != chat.StateRecalled {
		return chat.Reason{Code: "weak_keys", Text: "it was encrypted with a long-lived key, because no newer one of " + one + " was known", Hint: "nothing to do; later messages use newer keys"}
	}
	return chat.Reason{}
}

// burned reports whether a row's content is erased, or its burn time has passed and it awaits
// the sweep.
func (vw *views) burned(r *history.Record) bool {
	return r.Gone || r.BurnEnds > 0 && vw.Elapsed() >= r.BurnEnds
}

func (vw *views) incomingReason(r *history.Record, m chat.Message) chat.Reason {
	switch {
	case vw.lifetimes.Lapsed(r):
		return chat.Reason{Code: history.ReasonUnread, Text: "expired unread: it expired before you read it", Hint: "ask its sender for it if it still matters"}
	case r.State == chat.StateRecalled:
		return chat.Reason{Code: "recalled", Text: "the sender recalled it", Hint: ""}
	case vw.burned(r):
		return chat.Reason{Code: "burned", Text: "it was erased after reading, as its sender asked", Hint: ""}
	case r.Clone:
		return chat.Reason{Code: "cloned", Text: "two different messages have the same sequence number: the sender's device was copied or rolled back", Hint: "ask the sender over another channel, and have the device revoked"}
	case r.Unverified:
		return chat.Reason{Code: "unverified", Text: "unverified: it arrived after its key had been revoked or had expired, so somebody else may have sent it", Hint: "confirm it with its sender before you act on it"}
	case r.OldKey:
		return chat.Reason{Code: "old_key", Text: "it was sent with a key that is no longer valid", Hint: "confirm it with its sender before you act on it"}
	case r.Late || r.Talk.Edit != nil && r.Talk.Edit.Late || vw.rooms.Silenced(r.To(), r.By(), r.SentMS-r.Ahead):
		return chat.Reason{Code: "late_author", Text: "its sender may no longer write here", Hint: "ask a moderator before you act on it"}
	case r.File != nil && r.File.Bad:
		return chat.Reason{Code: "file_bad", Text: "the file is not what its sender announced", Hint: "ask for it again"}
	}
	reason := vw.fileReason(r, m)
	if reason.Code == "" && r.File != nil && !r.File.Done {
		return chat.Reason{Code: "file_underway", Text: "parts of the file are still on the way", Hint: "nothing to do"}
	}
	return reason
}

func failReason(code, name string) chat.Reason {
	switch code {
	case history.FailRevoked:
		return chat.Reason{Code: code, Text: "the certificates of " + name + " were revoked", Hint: "recall the message; ask an admin"}
	case history.FailSelfRevoked:
		return chat.Reason{Code: code, Text: "your own certificates were revoked: nobody accepts it any more", Hint: "ask an admin"}
	case history.FailFull:
		return chat.Reason{Code: code, Text: "this node has no space for it", Hint: "free space or raise the limit, then retry"}
	case history.FailUnarchived:
		return chat.Reason{Code: code, Text: "it was written before this node knew that the network is archived, and is not delivered without the archive",
			Hint: "retry it, then it is archived too; or recall it"}
	case history.FailKeyChanged:
		return chat.Reason{Code: code, Text: "a recipient has a new key or device, and may never have had this message",
			Hint: "verify the new key, then retry: it is encrypted for that one; or recall it"}
	case history.FailOutside:
		return chat.Reason{Code: code, Text: "before it could go, you or all whom it was for have left " + name, Hint: "recall it"}
	case history.FailRemoved:
		return chat.Reason{Code: code, Text: "you had lost the right to write in " + name + " when you sent it; it is shown only if a member received it before learning of that", Hint: "send it to the people directly if it still matters"}
	case history.FailNoRoom:
		return chat.Reason{Code: code, Text: "too many conversations are open at once", Hint: "retry tomorrow, or recall what is no longer needed"}
	}
	return chat.Reason{Code: code, Text: "it cannot go on", Hint: "retry, or recall it"}
}

// unlisted reports whether a conversation is left out of the user's list. That applies to a
// hidden conversation, and to the conversation with oneself while it has no notes. An archive
// user's queue is stored in that conversation, and is not listed either.
func (vw *views) unlisted(c *history.ConvRecord) bool {
	return c.To() == identity.With(vw.User) && len(vw.index.Of(vw.hist.ConvOf(c.To()))) == 0 || vw.marks.Hides(c.To())
}

// row returns a conversation's entry in the conversation list. If the given message is the
// conversation's last, it is not read from the store again.
func (vw *views) row(id chat.ConversationID, loaded *chat.Message) (chat.Conversation, error) {
	c := vw.hist.Convs[id]
	conv := chat.Conversation{ID: id, To: c.To(), With: vw.people.Partner(c.To()), Unread: c.Unread, Loud: min(c.Loud, c.Unread), Marks: vw.marks.Of(c.To())}
	if c.Kind == identity.Direct {
		conv.With.LastSeen = vw.presence.LastSeen(c.In)
	}
	if loaded != nil && loaded.ID == c.Last && loaded.Type != chat.TypeLocation {
		conv.Last = loaded
		return conv, nil
	}
	last, err := vw.newest(id)
	if last != nil {
		conv.Last = new(vw.view(last))
	}
	return conv, err
}

// rowAfter returns the conversation list entry that update u may have changed, or nil.
func (vw *views) rowAfter(u chat.Update) *chat.Conversation {
	var id chat.ConversationID
	switch m := u.Message; {
	case vw.hist.Closed():
		return nil
	case m != nil:
		id = m.Conversation
		if (u.Kind == chat.UpdateFile || u.Kind == chat.UpdateState && m.Out) && vw.newestPlace(id) > m.Place {
			return nil // a receipt or file progress for an earlier message
		}
	case u.Kind == chat.UpdateMarks || u.Kind == chat.UpdateRead || u.Kind == chat.UpdateRoom:
		id = vw.hist.ConvOf(u.Room)
	}
	if c := vw.hist.Convs[id]; c == nil || vw.unlisted(c) {
		return nil
	}
	row, err := vw.row(id, u.Message)
	if err != nil {
		return nil // a request for the list reports the error
	}
	return &row
}

// newest returns the newest message of a conversation that is still there, or nil. It is a live
// position only if the conversation has nothing else.
func (vw *views) newest(id chat.ConversationID) (*history.Record, error) {
	for _, live := range []bool{false, true} {
		for _, e := range slices.Backward(vw.index.Of(id)) {
			if e.Live != live {
				continue
			}
			if r, err := vw.lifetimes.Shown(e.ID); !errors.Is(history.NotFound(err), chat.ErrNotFound) {
				return r, err
			}
		}
	}
	return nil, nil
}

// newestPlace returns the Order of a conversation's newest entry that is not a live position, or 0.
func (vw *views) newestPlace(id chat.ConversationID) uint64 {
	for _, e := range slices.Backward(vw.index.Of(id)) {
		if !e.Live {
			return e.Order
		}
	}
	return 0
}

// stuck reports whether a message in state st belongs in the list of failures.
func stuck(st chat.State) bool {
	return st == chat.StateFailed || st == chat.StateExpired || st == chat.StateWaiting
}

// compareByLocalTime orders messages by when they were received or written here, oldest first.
func (vw *views) compareByLocalTime(r, o *history.Record) int {
	at := func(r *history.Record) time.Time {
		if r.GotMS > 0 {
			return vw.stamps.Got(r)
		}
		return vw.stamps.Wrote(r)
	}
	return cmp.Or(at(r).Compare(at(o)), slices.Compare(r.Msg[:], o.Msg[:]))
}

// views converts stored rows to the messages and conversations that clients see.
type views struct {
	history.Owner
	rooms     *rooms.Rooms
	stamps    *history.Stamps
	people    *epochs.People
	board     *epochs.Board
	arch      *epochs.Archive
	epochs    *epochs.Epochs
	rules     *delivery.Rules
	files     *delivery.Files
	lifetimes *delivery.Lifetimes
	repairs   *delivery.Repairs
	hist      *history.History
	remarks   *talk.Remarks
	marks     *talk.Marks
	presence  *delivery.Presence
	index     *index
	fileWaits *delivery.FileWaits
}

// readersOf returns the delivery state of an outgoing group message for each recipient.
func (vw *views) readersOf(r *history.Record, lacksEdit map[identity.UserID]bool) (out []chat.Reader) {
	if r.Kind == identity.Direct || !r.Out {
		return nil
	}
	states, fetched := r.States(), r.FetchedBy()
	for _, d := range r.Devices {
		if d == (history.DeviceRecord{User: d.User}) {
			states[d.User] = chat.StateWaiting
		}
	}
	for u, st := range states {
		out = append(out, chat.Reader{Person: vw.people.Person(u), State: cmp.Or(st, r.State), Fetched: fetched[u], EditPending: lacksEdit[u]})
	}
	slices.SortFunc(out, func(a, b chat.Reader) int { return a.ID.Compare(b.ID) })
	return out
}
