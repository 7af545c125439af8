package api

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"time"

	"outrider/mesh/envelope/content"
	"outrider/node/api/transfers"
	"outrider/node/api/uploads"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/folder"
	"outrider/node/internal/httpapi/apierr"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/messaging/pictures"
)

// fileRoutes move files, which may take hours: the session at a page then stays.
type fileRoutes struct {
	most     int64         // bytes of a file
	progress time.Duration // longest pause
	log      *slog.Logger
	sessions *sessions
	uploads  *keepRoutes // nil without ServeKeep
}

func (f fileRoutes) add(m *router) {
	f.sessions, m.files = m.sessions, &f
	m.Handle("GET /v1/files", httpd.Users, f.list, httpd.PerItem("files"), httpd.PerItem("max-file")).Describe(httpd.Doc{
		Summary: "List messages with files", Query: "before limit", Response: wire.MessagePage{},
		Text: "Returns `messages` and `more`: the newest `limit` (default 50, at most 200) messages with a file, of all " +
			"conversations and newest first, or those before the message `before`. `file.have` and `file.total` say how much " +
			"is here. Files whose content was erased are left out.",
	})
	m.Handle("POST /v1/files", httpd.Active, f.send, httpd.Files, httpd.PerItem("max-file")).Describe(httpd.Doc{
		Summary: "Send a file", Query: "to in name precedence ttl_s burn_s age_s whole screenshot photo way hours upload size", Request: httpd.Binary,
		Response: httpd.Fields{"": wire.Message{}, "folder": folder.Report{}}, Status: 201, Idempotent: true,
		Text: "The body is the file, of any length up to the limit. It is streamed: compressed if that helps, encrypted, and " +
			"written in pieces of 16 KiB as it arrives. No plaintext reaches the disk. `Content-Type` becomes the file's " +
			"media type. If the body ends early or stalls, nothing is sent. A request that is repeated under its " +
			"`Idempotency-Key` is read to its end, to check that the file is the same, and the file is sent once.\n\n" +
			"`screenshot=1` sets `file.screenshot` for recipients and the archive. `way` and `hours` set the transfer " +
			"schedule. With `upload` and `size` and no body, it sends a resumable upload; while bytes of that are missing, " +
			"the response is `409 wrong_offset`.\n\n" +
			"`photo=1` sends a JPEG or PNG unchanged, but on a slow path as `POST /v1/photos` does with `on_request=1`. It has " +
			"no effect together with a transfer schedule.",
	})
	m.Handle("GET /v1/files/{id}", httpd.Users, f.get, httpd.PerItem("files"), httpd.PerItem("max-file")).Describe(httpd.Doc{
		Summary: "Download a file", Query: "as wait", Response: httpd.AnyMedia,
		Text: "`id` is the message's. The bytes are streamed as `application/octet-stream`, with " +
			"`Content-Disposition: attachment` and a name without folders, control characters or direction characters. " +
			"`409 not_complete` until the whole file is here. Discard a response that ends before its `Content-Length`.\n\n" +
			"With `wait=1`, a file in transit is streamed as it arrives, with pauses of any length. The last byte follows " +
			"once the whole file is checked. The response breaks off if the file is bad, or its message or the session ends. " +
			"A request without `wait` then gives the reason; for a bad file, once all of it is here. Waiting does not keep " +
			"the web app from locking.\n\n" +
			"A folder is returned as its sender's tar archive, unchecked. `as=zip` returns its harmless entries as a zip, " +
			"without a length, and with names that every system accepts. `as=list` describes that zip: `files`, `bytes`, " +
			"`entries` (`path`, `kind`, `size`, `time`, `executable`, `target`), `renamed` (`path`, `as`) and `left_out`. " +
			"Each list has at most 1,000 items; `more` says that one was cut. For any other file, `as` is `409 not_a_folder`.",
	})
}

// send is POST /v1/files: the body is the file, streamed; the rest stands
// in the query. With upload, the file has come before.
func (f *fileRoutes) send(w http.ResponseWriter, r *httpd.Request) error {
	defer r.Session.Hold()()
	q, err := r.Query("to", "in", "name", "precedence", "ttl_s", "burn_s", "age_s", "whole", "screenshot", "photo", "way", "hours", "upload", "size")
	if err != nil {
		return err
	}
	in := wire.Draft{To: q["to"], In: q["in"], Precedence: q["precedence"]}
	if t := q["ttl_s"]; t != "" {
		n, err := strconv.ParseInt(t, 10, 64)
		if err != nil {
			return httpd.BadRequest("ttl_s must be a number of seconds")
		}
		in.TTLS = &n
	}
	burn := int64(0)
	if b := q["burn_s"]; b != "" {
		if burn, err = strconv.ParseInt(b, 10, 64); err != nil || burn < 0 || burn > httpd.MaxTTLSeconds {
			return httpd.BadRequest("burn_s must be 0 to %d", int64(httpd.MaxTTLSeconds))
		}
	}
	seconds, err := strconv.ParseInt(cmp.Or(q["age_s"], "0"), 10, 64)
	if err != nil {
		return httpd.BadRequest("age_s must be a number of seconds")
	}
	age, err := ageOf(seconds)
	if err != nil {
		return err
	}
	to, prec, ttl, err := httpd.Addressed(r, in)
	if err != nil {
		return err
	}
	if r.ContentLength > f.most {
		return fileTooLarge(f.most)
	}
	once, err := r.IdempotencyKey()
	if err != nil {
		return err
	}
	body := &progressReader{r: &limitedBody{r: r.Body, left: f.most}, rc: http.NewResponseController(w), timeout: f.progress}
	var file io.Reader = body
	var upload *uploads.Upload
	if q["upload"] != "" || q["size"] != "" {
		if upload, err = f.uploads.toSend(r, q["upload"], q["size"]); err != nil {
			return err
		}
		whole, err := upload.Open()
		if err != nil {
			return err
		}
		defer whole.Close()
		file = whole
	}
	d := chat.FileDraft{
		Once: once, To: to, Name: q["name"], MediaType: mediaType(r), Precedence: prec, TTL: ttl, Age: age, Burn: time.Duration(burn) * time.Second,
	}
	if d.Whole = q["whole"] == "1"; !d.Whole && q["whole"] != "" {
		return httpd.BadRequest("whole must be 1")
	}
	if d.Screenshot = q["screenshot"] == "1"; !d.Screenshot && q["screenshot"] != "" {
		return httpd.BadRequest("screenshot must be 1")
	}
	if d.Rule, err = transfers.Rule(q); err != nil {
		return err
	}
	var plan pictures.Plan
	if q["photo"] == "1" {
		plan = pictures.For(r.Session.Talk().Transfers(), d, true)
	} else if q["photo"] != "" {
		return httpd.BadRequest("photo must be 1")
	}
	var report *folder.Report
	if d.MediaType == folder.MediaType && d.Name != "" {
		d.Name, report = folder.FileName(d.Name), new(folder.Report)
		cleaned := folder.Cleaned(file, d.Name, report)
		defer cleaned.Close()
		file = &limitedBody{r: cleaned, left: f.most}
	}
	m, err := plan.Send(r.Context(), r.Session.SendFile, d, file)
	if err == nil && upload != nil {
		upload.Sent(fileLives(r.Session, m.ID))
	}
	_ = body.rc.SetWriteDeadline(time.Now().Add(f.progress)) // the answer's time begins now, however long the file took
	switch {
	case errors.Is(err, errFileTooLarge):
		return fileTooLarge(f.most)
	case err != nil && body.err != nil:
		return httpd.BodyError(body.err)
	case err != nil || report == nil:
		return httpd.Created(w, r, m, folderFault(err, http.StatusBadRequest))
	}
	w.Header().Set("Location", "/v1/messages/"+m.ID.String())
	httpd.WriteJSON(w, http.StatusCreated, struct {
		wire.Message
		Folder *folder.Report `json:"folder"`
	}{messageView(m), report})
	return nil
}

// folderFault makes an answer of an archive that is refused.
func folderFault(err error, status int) error {
	if why, ok := errors.AsType[folder.Refusal](err); ok {
		return httpd.Fail(status, "bad_folder", why.Error(), "")
	}
	return err
}

// list is GET /v1/files: the files of all conversations.
func (f fileRoutes) list(w http.ResponseWriter, r *httpd.Request) error {
	before, limit, err := pageOf(r)
	if err != nil {
		return err
	}
	var ms []chat.Message
	for more := true; more && len(ms) < limit; { // what is hidden makes no page shorter
		n := limit - len(ms)
		page, err := r.Session.Files(r.Context(), before, n)
		if err != nil {
			return err
		}
		if more = len(page) == n; more {
			before = page[n-1].ID
		}
		ms = append(ms, shown(r, page)...)
	}
	httpd.WriteJSON(w, http.StatusOK, wire.MessagePage{Messages: messageViews(r, ms), More: len(ms) == limit})
	return nil
}

func fileTooLarge(most int64) error {
	return httpd.Fail(http.StatusRequestEntityTooLarge, "too_large", "the file is larger than "+strconv.FormatInt(most, 10)+" bytes", "send it in parts")
}

// mediaType takes the request's Content-Type as the file's, if it is one.
func mediaType(r *httpd.Request) string {
	mt, _, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if err != nil || len(mt) > chat.MaxMediaType {
		return "application/octet-stream"
	}
	return mt
}

var errFileTooLarge = errors.New("api: file is too large")

// limitedBody fails when one byte more than allowed has come.
type limitedBody struct {
	r    io.Reader
	left int64
}

func (l *limitedBody) Read(p []byte) (int, error) {
	if l.left < 0 {
		return 0, errFileTooLarge
	}
	if int64(len(p)) > l.left+1 {
		p = p[:l.left+1]
	}
	n, err := l.r.Read(p)
	if l.left -= int64(n); l.left < 0 {
		return 0, errFileTooLarge
	}
	return n, err
}

// progressReader gives every read its own deadline: a body may take as long
// as it needs while it keeps coming.
type progressReader struct {
	r       io.Reader
	rc      *http.ResponseController
	timeout time.Duration
	err     error // why reading ended early
}

func (p *progressReader) Read(b []byte) (int, error) {
	_ = p.rc.SetReadDeadline(time.Now().Add(p.timeout)) // not supported = no network under it
	n, err := p.r.Read(b)
	if err != nil && !errors.Is(err, io.EOF) {
		p.err = err
	}
	return n, err
}

// progressWriter is the same for answers.
type progressWriter struct {
	w       http.ResponseWriter
	rc      *http.ResponseController
	timeout time.Duration
	waits   bool // the next bytes may be hours away
}

func (p *progressWriter) Write(b []byte) (int, error) {
	_ = p.rc.SetWriteDeadline(time.Now().Add(p.timeout))
	n, err := p.w.Write(b)
	if p.waits && err == nil {
		err = p.rc.Flush()
	}
	return n, err
}

// follow opens a file that may be on its way. Waiting keeps no session open, and ends with it.
func (f fileRoutes) follow(w http.ResponseWriter, r *httpd.Request, id chat.MessageID) (chat.File, io.ReadCloser, error) {
	ctx, cancel := context.WithCancel(r.Context())
	go func() {
		select {
		case <-sessionOf(r).ended:
		case <-ctx.Done():
		}
		cancel()
	}()
	file, body, err := r.Session.FollowFile(ctx, id)
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(f.progress))
	if err != nil && ctx.Err() != nil {
		err = f.sessions.missing(r.Request)
	}
	return file, body, err
}

// listedEntries is how many entries of a folder are listed.
const listedEntries = 1000

// get is GET /v1/files/{id}: the file once all of it is here, or with wait as it comes. It is
// always an attachment of unknown type: nothing a peer sent is shown by the browser.
func (f fileRoutes) get(w http.ResponseWriter, r *httpd.Request) error {
	id, err := messageID(r)
	if err != nil {
		return err
	}
	as := r.URL.Query().Get("as")
	if as != "" && as != "zip" && as != "list" {
		return httpd.BadRequest("as must be zip or list")
	}
	var file chat.File
	var body io.ReadCloser
	wait := r.URL.Query().Get("wait")
	switch wait {
	case "":
		defer r.Session.Hold()()
		file, body, err = r.Session.OpenFile(r.Context(), id)
	case "1":
		file, body, err = f.follow(w, r, id)
	default:
		return httpd.BadRequest("wait must be 1")
	}
	if errors.Is(err, chat.ErrNotComplete) {
		nc := apierr.Classify(err)
		nc.Have, nc.Total = &file.Have, &file.Total
		return nc
	}
	if err != nil {
		return err
	}
	defer body.Close()
	if as != "" && file.MediaType != folder.MediaType {
		return httpd.Fail(http.StatusConflict, "not_a_folder", "the file of that message is not a folder", "ask for it without as")
	}
	out := &progressWriter{w: w, rc: http.NewResponseController(w), timeout: f.progress, waits: wait != ""}
	if as == "list" {
		list, err := folder.List(body, listedEntries)
		_ = out.rc.SetWriteDeadline(time.Now().Add(f.progress))
		if err == nil {
			httpd.WriteCompressed(w, r, list)
		}
		return folderFault(err, http.StatusConflict)
	}
	h := w.Header()
	h.Set("Content-Type", "application/octet-stream")
	if as == "zip" {
		h.Set("Content-Disposition", disposition(folder.ZipName(file.Name)))
	} else {
		h.Set("Content-Disposition", disposition(file.Name))
		h.Set("Content-Length", strconv.FormatUint(file.Size, 10))
	}
	if r.Method == http.MethodHead {
		return nil
	}
	if w.WriteHeader(http.StatusOK); out.waits {
		_ = out.rc.Flush() // the next write fails too
	}
	if as == "zip" {
		err = folder.Zip(out, body, file.Name, true)
	} else {
		_, err = io.Copy(out, body)
	}
	if err != nil {
		f.log.Debug("api: file transfer ended early", "err", err)
		_ = out.rc.Flush()          // a client that has the header asks why the rest is missing
		panic(http.ErrAbortHandler) // the client must see that it is cut
	}
	return nil
}

// disposition makes a Content-Disposition value from a peer's file name
// (RFC 6266, RFC 8187): quoted ASCII for old clients, UTF-8 for the others.
func disposition(name string) string {
	name = content.SafeName(name)
	ascii := strings.Map(func(r rune) rune {
		if r > 0x7e || r == '"' || r == '\\' || r == '%' {
			return '_'
		}
		return r
	}, name)
	return `attachment; filename="` + ascii + `"; filename*=UTF-8''` + extEncode(name)
}

// extEncode percent-encodes everything but RFC 8187's attr-char.
func extEncode(s string) string {
	const hex = "0123456789ABCDEF"
	var b strings.Builder
	for i := range len(s) {
		c := s[i]
		if c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || strings.IndexByte("!#$&+-.^_`|~", c) >= 0 {
			b.WriteByte(c)
			continue
		}
		b.WriteByte('%')
		b.WriteByte(hex[c>>4])
		b.WriteByte(hex[c&15])
	}
	return b.String()
}
