package hq

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
)

const (
	maxFileName  = 180                // bytes, without the address
	downloadTime = 24 * time.Hour     // for which a download is retried
	receiptLife  = 7 * 24 * time.Hour // for which a receipt waits for its contact
)

// A stage is how far a contact's message has come.
type stage int

const (
	accepted stage = iota
	delivered
	finished // read, or failed; a file is finished once it is delivered
)

// An incoming is the stored state of a contact's text or file, until its last receipt is sent.
type incoming struct {
	From    string // callsign
	To      string // the member
	ID      string // the id that the receipts repeat
	File    *share `json:",omitempty"`
	Message string // its id in the gateway user's history; empty until a file is downloaded
	Changed time.Time
	Failed  string `json:",omitempty"`

	Reached stage
	Told    stage // the stage that the contact has been told

	written   stage // the stage of the last receipt, which may have been lost
	writtenAt time.Time
	transfer  transfer
}

// An inbox forwards contacts' messages to members, and returns their receipts.
type inbox struct {
	host      Host
	members   *members
	contacts  *contacts
	election  *election
	files     *fileServer
	downloads *worker
	losses    *stream.Losses
	table     table[incoming]
	pending   map[string]*incoming
}

// accept takes a chat or an offer for a member.
func (ib *inbox) accept(ctx context.Context, event memberEvent) {
	to, e := event.to, &event.Event
	from, text := authorOf(e), textFor(e, to.party())
	in := &incoming{From: from.Callsign, To: to.UID, ID: messageID(e), Changed: time.Now()}
	key := eventKey(e, to.UID)
	if e.Type == typeChat && text == "" || ib.pending[key] != nil || ib.election.handled.has(key) {
		return
	}
	if !from.valid() || len(in.ID) > maxID {
		ib.losses.Add(stream.KindOf(e.Type), stream.Malformed, 1)
		return
	}
	if event.archived {
		ib.contacts.remember(from)
	} else {
		ib.contacts.hear(from)
	}
	ib.members.sendContacts(ctx, to, ib.contacts.labels(), true) // so that the member can answer
	ib.makeRoom()
	var err error
	switch {
	case len(ib.pending) >= maxPending:
		ib.losses.Add(stream.KindOf(e.Type), stream.Full, 1)
		ib.members.send(to, failureEvent(to.party(), from, in.ID, "too many files wait at the gateway"))
		return
	case e.Type == typeOffer:
		in.File = shareOf(e)
	default:
		in.Message, err = ib.host.SendText(ctx, to.UID, Address(Label(from.Callsign), text), "hq-"+key)
	}
	ib.pending[key] = in
	if err != nil {
		refusal, _ := errors.AsType[Refusal](err)
		ib.advance(key, finished, cmp.Or(string(refusal), "the gateway could not store it; send it again"))
		return
	}
	ib.table.set(key, *in)
	ib.election.markHandled(key, true)
}

func shareOf(offer *cot.Event) *share {
	f := offer.Find("fileshare")
	size, _ := strconv.ParseInt(f.Attr("sizeInBytes"), 10, 64) // only repeated in the answer
	name := path.Base(strings.ReplaceAll(cmp.Or(f.Attr("filename"), "package.zip"), `\`, "/"))
	name = strings.ToValidUTF8(name[max(0, len(name)-maxFileName):], "")
	return &share{Name: name, Hash: clip(f.Attr("sha256"), maxID), Size: size}
}

func failureEvent(from, to party, id, why string) cot.Event {
	return chatEvent(from, to, digest(id, "failed"), "[gateway] Your message was not delivered: "+why+".", time.Now())
}

// makeRoom gives up the receipts of the oldest forwarded message, if the inbox is full.
func (ib *inbox) makeRoom() {
	if len(ib.pending) < maxPending {
		return
	}
	keys := ib.oldestFirst()
	if i := slices.IndexFunc(keys, func(key string) bool { return !ib.pending[key].needsDownload() }); i >= 0 {
		ib.forget(keys[i])
	}
}

func (in *incoming) needsDownload() bool { return in.Message == "" && in.Reached == accepted }

func (ib *inbox) oldestFirst() []string {
	return slices.SortedFunc(maps.Keys(ib.pending), func(a, b string) int { return ib.pending[a].Changed.Compare(ib.pending[b].Changed) })
}

func (ib *inbox) forget(key string) {
	ib.pending[key].transfer.stop()
	delete(ib.pending, key)
	ib.table.delete(key)
}

func (ib *inbox) advance(key string, to stage, failure string) {
	in := ib.pending[key]
	if in == nil || to <= in.Reached {
		return
	}
	if failure != "" {
		kind := stream.Chat
		if in.File != nil {
			kind = stream.File
		}
		ib.losses.Add(kind, stream.Failed, 1)
	}
	in.Reached, in.Failed = to, failure
	in.Changed = time.Now()
	ib.table.set(key, *in)
}

// update reads the delivery state of one message, or of all if id is empty.
func (ib *inbox) update(ctx context.Context, id string) {
	for key, in := range ib.pending {
		if in.Message == "" || id != "" && in.Message != id {
			continue
		}
		switch m, err := ib.host.Message(ctx, in.Message); {
		case m.Read, m.Delivered && m.File:
			ib.advance(key, finished, "")
		case m.Delivered:
			ib.advance(key, delivered, "")
		case in.Reached == accepted && (m.Failed != "" || errors.Is(err, ErrGone)):
			ib.advance(key, finished, "it has expired or was refused on its way")
		}
	}
}

// step starts a download, and sends the receipts that are due.
func (ib *inbox) step(ctx context.Context) {
	sent := 0
	for _, key := range ib.oldestFirst() {
		in := ib.pending[key]
		from, to := ib.members.reachable(in.To), ib.contacts.find(in.From)
		switch {
		case in.Told == finished, (in.Reached > accepted || ib.members.byUID[in.To] == nil) && time.Since(in.Changed) > receiptLife:
			ib.forget(key)
		case from == nil:
		case in.needsDownload():
			ib.download(ctx, key, in)
		case in.Told == in.Reached || !to.online() || sent >= sendBurst:
		case in.written < in.Reached || in.writtenAt.Before(to.since):
			ib.report(in, from, to.party)
			sent += 2
		case to.heard.Sub(in.writtenAt) > textRetry: // both connections have outlived the receipt
			in.Told = in.written
			ib.table.set(key, *in)
		}
	}
}

func (ib *inbox) report(in *incoming, from *member, to party) {
	var events []cot.Event
	if in.Failed != "" {
		events = append(events, failureEvent(from.party(), to, in.ID, in.Failed))
	}
	switch {
	case in.File != nil:
		events = append(events, ackEvent(from.party(), to, in.ID, *in.File, in.Failed))
	case in.Failed != "":
	case in.Reached == delivered:
		events = append(events, receiptEvent(typeDelivered, from.party(), to, in.ID))
	default:
		events = append(events, receiptEvent(typeRead, from.party(), to, in.ID))
	}
	for _, e := range events {
		if !ib.members.send(from, e) {
			return
		}
	}
	in.written, in.writtenAt = in.Reached, time.Now()
}

func (ib *inbox) download(ctx context.Context, key string, in *incoming) {
	if !ib.downloads.canStart(&in.transfer) {
		return
	}
	if in.transfer.failures >= maxAttempts && time.Since(in.Changed) > downloadTime {
		ib.advance(key, finished, "the gateway could not download it for a day")
		return
	}
	var id string
	ib.downloads.start(ctx, &in.transfer, func(ctx context.Context) error {
		body, err := ib.files.download(ctx, in.File.Hash)
		if err != nil {
			return err
		}
		defer body.Close()
		id, err = ib.host.SendFile(ctx, in.To, Address(Label(in.From), in.File.Name), in.File.Hash, "hq-"+key, body)
		return err
	}, func(refusal Refusal) {
		if refusal != "" {
			ib.advance(key, finished, string(refusal))
			return
		}
		in.Message = id
		ib.table.set(key, *in)
		ib.update(ctx, id)
	})
}
