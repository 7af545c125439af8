package archive

import (
	"context"
	"encoding/hex"
	"errors"
	"net/http"
	"strconv"

	"outrider/mesh/identity"
	"outrider/node/api/talk"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
	"outrider/offline/compliance"
)

// refusedTexts has an explanation and a hint for each reason why messages were rejected or held back.
var refusedTexts = map[string][2]string{
	chat.RefusedUnarchived: {"rejected: not encrypted for the archive that this network's policy names",
		"it can be read once its sender's node has the policy and the sender has sent it again"},
	chat.RefusedReader: {"rejected: encrypted for an archive that no known policy names",
		"it can be read once a policy that names the archive arrives; ask an admin if none does"},
	chat.RefusedOldKey: {"held back: it arrived after this node had learnt that its sender's key is no longer valid",
		"ask the sender to send it again with a valid key, or open it with outrider inbox release"},
	chat.RefusedUnknownKey: {"held back: this node knows no valid certificate of its sender",
		"it opens if one arrives; the sender may have been revoked"},
	chat.RefusedRemoval: {"held back: a key that is no longer valid has removed these members, and they still receive the room's messages",
		"if the removal was meant, a moderator has to repeat it"},
	chat.RefusedUnsent: {"lost with your old keys before being sent to every recipient",
		"write again what still matters"},
	chat.RefusedIncomplete: {"earlier messages may be missing, because you have new keys or this node was restored",
		"ask your contacts to repeat what matters"},
	chat.RefusedRefetching: {"not readable here, and requested from the sender again",
		"nothing to do: it arrives when the sender is logged in and within reach"},
	chat.RefusedSecret: {"begun with another secret for you than for the others: the program at the other end is changed or broken",
		"it opens when another member's node has passed the right secret on; proofs has what the device signed"},
}

// NoticeRoutes returns the route that tells users who archives their messages.
func NoticeRoutes() (t httpd.Table) {
	t.Handle("GET /v1/archive", httpd.Users, notice).Describe(httpd.Doc{
		Summary: "Get the state of archiving", Response: wire.Archive{},
		Text: "`readers` lists the archive users, each with `user`, `since` and `has_keys`. `since` is the full minute at which " +
			"archiving begins, so it is in the future right after a push. `self` is true for the archive user. " +
			"`absent` is true while this node has no current keys of that user, and `refuses` if the policy then allows only " +
			"emergencies. From five days before that, `stops` says when it begins. `refused` " +
			"lists the incoming messages that were not accepted, by `code`, with `count`, `from`, `text` and `hint`.",
	})
	return t
}

// notice serves GET /v1/archive: the users who archive the caller's messages, and the messages
// that were rejected or held back.
func notice(w http.ResponseWriter, r *httpd.Request) error {
	readers, err := r.Session.Archived(r.Context())
	if err != nil {
		return err
	}
	refused, err := r.Session.Refused(r.Context())
	if err != nil {
		return err
	}
	out := wire.Archive{Readers: []wire.ArchiveReader{}, Refused: []wire.Refused{}}
	for _, a := range readers {
		out.Readers = append(out.Readers, wire.ArchiveReader{
			User: talk.Person(a.By), Since: wire.At(a.Since), HasKeys: a.Keys, Self: a.Self, Network: a.Partner,
			Absent: a.Absence.Absent, Refuses: a.Absence.Refuses, Stops: wire.At(a.Absence.Stops),
		})
	}
	for _, f := range refused {
		v := wire.Refused{Code: f.Code, Count: f.Count, From: []wire.Person{}, Text: refusedTexts[f.Code][0], Hint: refusedTexts[f.Code][1], Proofs: f.Proofs}
		if !f.In.IsZero() {
			v.In, v.Title = f.In.String(), f.Title
		}
		for _, p := range f.From {
			v.From = append(v.From, talk.Person(p))
		}
		out.Refused = append(out.Refused, v)
	}
	httpd.WriteJSON(w, http.StatusOK, out)
	return nil
}

// QueueRoutes returns the routes for writing the archive.
func QueueRoutes(records RecordsFunc, sign SignFunc) (t httpd.Table) {
	a := queueRoutes{records, sign}
	t.Handle("GET /v1/archive/queue", httpd.Users, a.queue).Describe(httpd.Doc{
		Summary: "List records to archive", Query: "limit folder", Response: wire.ArchiveQueue{},
		Text: "For the logged-in archive user, returns up to `limit` (0 to 100) `entries` that are ready, oldest first. A file " +
			"in transit does not hold up other entries. If it never arrives, its entry is returned without `file` when its " +
			"message ends. `folder`, where the archiver writes, is remembered for `outrider doctor`.\n\n" +
			"An entry's `records` are the archive's lines without number, chain and `localfilename`. There is one, or for a " +
			"finished call its start and then its end. `at` and `file` belong to the last record, and `GET /v1/files/{id}` " +
			"has the file's bytes. An entry's `events` are the audit log records that its records refer to, each once per " +
			"response.",
	})
	t.Handle("POST /v1/archive/done", httpd.Users, a.done).Describe(httpd.Doc{
		Summary: "Confirm archived records", Request: wire.ArchiveDone{}, Response: wire.Signature{}, OtherStatus: 204,
		Text: "Confirms that the entries `ids` are on the archive's disk, and returns 204. Their content is erased here. `head` " +
			"(`n`, `hash`), the new end of the archive, is remembered. Entries that were confirmed before are skipped.\n\n" +
			"With `sign` (`n`, `hash`, `from`, `marks`), the archive user's key signs the same end. The response is then 200 " +
			"with `signature`, a line for the file beside the journal. `marks` has 8 bytes in base64 for each record from " +
			"number `from` on. `removed`, `before` and `held` say what retention removes. `401 locked` if no login has " +
			"created the signing key.",
	})
	return t
}

type queueRoutes struct {
	records RecordsFunc
	sign    SignFunc
}

// maxFolder is the longest archive path, in bytes, that the node remembers.
const maxFolder = 4096

// queue serves GET /v1/archive/queue?limit=&folder=: the state of the archive user's queue, and
// up to limit entries that are ready to be written.
func (a queueRoutes) queue(w http.ResponseWriter, r *httpd.Request) error {
	q, err := r.Query("limit", "folder")
	if err != nil {
		return err
	}
	if f := q["folder"]; f != "" && len(f) <= maxFolder {
		r.Session.Archiving(f)
	}
	limit := 0
	if l := q["limit"]; l != "" {
		if limit, err = strconv.Atoi(l); err != nil || limit < 0 || limit > chat.MaxArchiveBatch {
			return httpd.BadRequest("limit must be 0 to %d", chat.MaxArchiveBatch)
		}
	}
	st, err := r.Session.ArchiveState(r.Context())
	if err != nil {
		return err
	}
	entries := []wire.ArchiveEntry{}
	if limit > 0 {
		if entries, err = a.entries(r.Context(), r.Session, limit); err != nil {
			return err
		}
	}
	head := wire.ArchiveHead{N: st.Head.N, At: wire.AtOrNull(st.Head.At)}
	if st.Head.N > 0 {
		head.Hash = hex.EncodeToString(st.Head.Hash[:])
	}
	httpd.WriteJSON(w, http.StatusOK, wire.ArchiveQueue{Reader: st.Reader, Waiting: st.Waiting, Files: st.Files, Oldest: wire.AtOrNull(st.Oldest), Head: head, Entries: entries})
	return nil
}

func (a queueRoutes) entries(ctx context.Context, u httpd.Archiver, n int) ([]wire.ArchiveEntry, error) {
	list, err := u.ArchiveNext(ctx, n)
	if err != nil {
		return nil, err
	}
	out, seenEvents := []wire.ArchiveEntry{}, map[string]bool{}
	for _, e := range list {
		v := wire.ArchiveEntry{ID: e.ID.String()}
		for _, rec := range a.records(e) {
			raw, err := rec.Encode()
			if err != nil {
				return nil, err
			}
			if rec.MsgType == compliance.TypeEvent {
				if !seenEvents[rec.MessageID] {
					seenEvents[rec.MessageID] = true
					v.Events = append(v.Events, raw)
				}
				continue
			}
			at, err := rec.When()
			if err != nil {
				return nil, err
			}
			v.At = wire.At(at)
			v.Records = append(v.Records, raw)
		}
		if e.File != nil && e.File.Complete {
			v.File = &wire.ArchiveFile{Name: e.File.Name, Size: e.File.Size}
		}
		out = append(out, v)
	}
	return out, nil
}

// done serves POST /v1/archive/done. The archiver confirms that entries are on its disk and
// reports the archive's last record. If the request has a statement to sign, the response is
// the archive user's signature of it.
func (a queueRoutes) done(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.ArchiveDone
	if err := r.Decode(&in); err != nil {
		return err
	}
	hash, err := hex.DecodeString(in.Head.Hash)
	if err != nil || len(hash) != 32 || in.Head.N == 0 {
		return httpd.BadRequest("head must say where the archive ends: n, and hash in 64 hexadecimal digits")
	}
	if in.Sign != nil && (in.Sign.N != in.Head.N || in.Sign.Hash != in.Head.Hash) {
		return httpd.BadRequest("sign must be about the same end as head")
	}
	var ids []chat.MessageID
	for _, s := range in.IDs {
		id, err := chat.ParseMessageID(s)
		if err != nil {
			return err
		}
		ids = append(ids, id)
	}
	if err := r.Session.ArchiveDone(r.Context(), ids, chat.ArchiveHead{N: in.Head.N, Hash: [32]byte(hash)}); err != nil {
		return err
	}
	if in.Sign == nil {
		w.WriteHeader(http.StatusNoContent)
		return nil
	}
	line, err := a.sign(r.User, *in.Sign)
	if errors.Is(err, compliance.ErrMalformed) {
		return httpd.BadRequest("sign is not a valid archive statement")
	}
	if err != nil {
		return err
	}
	httpd.WriteJSON(w, http.StatusOK, wire.Signature{Signature: string(line)})
	return nil
}

// A LogbookService supplies the records of an archive's audit log. Logbook implements it.
type LogbookService interface {
	Next(ctx context.Context, reader identity.UserID, network bool) (wire.Logbook, error)
	Done(ctx context.Context, reader identity.UserID, done wire.LogbookDone) (wire.Signature, error)
}

// LogbookRoutes returns the routes for writing the archive's audit log.
func LogbookRoutes(l LogbookService) (t httpd.Table) {
	t.Handle("GET /v1/archive/logbook", httpd.Users, func(w http.ResponseWriter, r *httpd.Request) error {
		q, err := r.Query("network")
		if err != nil {
			return err
		}
		out, err := l.Next(r.Context(), r.User, q["network"] == "1" && r.Kind.Has(httpd.Active)) // it lists all users
		if err == nil {
			httpd.WriteJSON(w, http.StatusOK, out)
		}
		return err
	}).Describe(httpd.Doc{
		Summary: "List network events to archive", Query: "network", Response: wire.Logbook{},
		Text: "For a user who is or was an archive user; others get `409 wrong_state`. `reads` has about 500 records of who has " +
			"read which message, oldest first. They are queued separately from messages.\n\n" +
			"With `network=1`, a current archive user also gets `network`, a record of the current state of each person, " +
			"policy, node and gap, and `epochs`, the epochs for which every gap is listed. An event of kind `node` has the " +
			"fact `runs`: the periods for which all of that node's messages have left the queue. Each is given as series " +
			"(hexadecimal), first number, number after the last, start and end (Unix seconds).",
	})
	t.Handle("POST /v1/archive/logbook", httpd.Users, func(w http.ResponseWriter, r *httpd.Request) error {
		var in wire.LogbookDone
		if err := r.Decode(&in); err != nil {
			return err
		}
		out, err := l.Done(r.Context(), r.User, in)
		if err == nil {
			httpd.WriteJSON(w, http.StatusOK, out)
		}
		return err
	}).Describe(httpd.Doc{
		Summary: "Confirm archived network events", Request: wire.LogbookDone{}, Response: wire.Signature{}, OtherStatus: 204,
		Text: "Confirms that the records `ids` are on the archive's disk. With `sign`, a statement that names its `book`, the " +
			"response has the archive user's `signature`.",
	})
	return t
}

// A SignFunc signs a statement about an archive with the archive user's key, and returns the
// line for the signature file.
type SignFunc func(reader identity.UserID, s compliance.Statement) ([]byte, error)

// A RecordsFunc returns the archive records of an entry, at least one.
type RecordsFunc func(chat.ArchiveEntry) []*compliance.Record
