package atak

import (
	"cmp"
	"errors"
	"io"
	"mime"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"outrider/atak/datapkg"
)

func (s *Server) filesConfig(w http.ResponseWriter, _ *http.Request, _ *desk) error {
	return writeAs(w, "application/json", map[string]int{"uploadSizeLimit": MaxPackage >> 20})
}

// missionQuery tells whether a file is here already.
func (s *Server) missionQuery(w http.ResponseWriter, r *http.Request, d *desk) error {
	f, err := d.spool.find(param(r, "hash"))
	if err != nil {
		return err
	}
	return writeText(w, "text/plain", urlOf(r, f))
}

func urlOf(r *http.Request, f entry) string {
	return "https://" + r.Host + "/Marti/sync/content?hash=" + f.Hash
}

// missionUpload takes a data package. The answer comes when it is durable.
func (s *Server) missionUpload(w http.ResponseWriter, r *http.Request, d *desk) error {
	f, err := d.take(w, r, param(r, "filename"), param(r, "hash"), true)
	if err == nil && param(r, "tool") == "public" {
		err = d.depot().publish(r.Context(), f)
	}
	if err != nil {
		return err
	}
	return writeText(w, "text/plain", urlOf(r, f))
}

func (s *Server) upload(w http.ResponseWriter, r *http.Request, d *desk) error {
	f, err := d.take(w, r, param(r, "name"), param(r, "hash"), false)
	if err == nil && param(r, "tool") == "public" {
		err = d.depot().publish(r.Context(), f)
	}
	if err != nil {
		return err
	}
	return writeAs(w, "text/json", metadataOf(f, d.self))
}

// take keeps the body of a request, raw or in a form. What is or must be a
// data package is checked.
func (d *desk) take(w http.ResponseWriter, r *http.Request, name, hash string, isPackage bool) (entry, error) {
	name = path.Base(strings.ReplaceAll(name, "\\", "/")) // a name is no path
	if name == "." || name == "/" || name == ".." || len(name) > maxFileName || !utf8.ValidString(name) {
		return entry{}, bad("a file needs a name of 1 to %d bytes", maxFileName)
	}
	if isPackage && !strings.Contains(name, ".") {
		name += ".zip"
	}
	body, kind, err := bodyOf(w, r)
	if err != nil {
		return entry{}, err
	}
	if kind == "" || kind == "application/octet-stream" {
		kind = typeOf(name)
	}
	if strings.Contains(param(r, "keywords"), "missionpackage") && !strings.Contains(name, ".") { // as iTAK names its packages
		name, kind = name+".zip", packageType
	}
	f, err := d.spool.add(entry{Name: name, Type: kind, Creator: param(r, "creatorUid"), Tool: cmp.Or(param(r, "tool"), "public"), Room: param(r, "groups")}, hash, body)
	if err != nil {
		return f, err
	}
	if isPackage || isZip(File{Name: name, MediaType: kind}) {
		if _, err := d.checkPackage(f); err != nil && (isPackage || !errors.Is(err, datapkg.ErrNoManifest)) {
			return f, errors.Join(err, d.spool.remove(f.Hash))
		}
	}
	return f, nil
}

// bodyOf returns what is uploaded: the file of a form, or the whole body. It
// bounds size, and the time between two pieces.
func bodyOf(w http.ResponseWriter, r *http.Request) (io.Reader, string, error) {
	if r.ContentLength > MaxPackage+64<<10 {
		return nil, "", ErrTooLarge
	}
	r.Body = http.MaxBytesReader(w, r.Body, MaxPackage+64<<10)
	rc := http.NewResponseController(w)
	if err := rc.SetWriteDeadline(time.Time{}); err != nil {
		return nil, "", err
	}
	r.Body = pacedBody{r.Body, rc}
	kind, _, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if err != nil || !strings.HasPrefix(kind, "multipart/") {
		return bodyReader{r.Body}, kind, nil
	}
	form, err := r.MultipartReader()
	if err != nil {
		return nil, "", bad("the form is none")
	}
	for range 16 {
		part, err := form.NextPart()
		if err != nil {
			return nil, "", bad("the form has no file")
		}
		if n := part.FormName(); n == "assetfile" || n == "resource" || part.FileName() != "" {
			return bodyReader{part}, part.Header.Get("Content-Type"), nil
		}
	}
	return nil, "", bad("the form has no file")
}

// pacedBody gives each read of an upload a new deadline.
type pacedBody struct {
	io.ReadCloser
	rc *http.ResponseController
}

func (p pacedBody) Read(b []byte) (int, error) {
	if err := p.rc.SetReadDeadline(time.Now().Add(progress)); err != nil {
		return 0, err
	}
	return p.ReadCloser.Read(b)
}

// bodyReader turns the errors of a body into ours.
type bodyReader struct{ r io.Reader }

func (b bodyReader) Read(p []byte) (int, error) {
	n, err := b.r.Read(p)
	var large *http.MaxBytesError
	switch {
	case errors.As(err, &large):
		err = ErrTooLarge
	case err != nil && !errors.Is(err, io.EOF):
		err = bad("the upload broke off")
	case errors.Is(err, io.ErrUnexpectedEOF):
		err = bad("the upload broke off")
	}
	return n, err
}

// content sends a file from an offset on; HEAD has the header only.
func (s *Server) content(w http.ResponseWriter, r *http.Request, d *desk) error {
	if err := http.NewResponseController(w).SetWriteDeadline(time.Now().Add(10 * progress)); err != nil { // a file of a drawer is copied first
		return err
	}
	f, err := d.depot().file(r.Context(), cmp.Or(param(r, "hash"), param(r, "uid")))
	if err != nil {
		return err
	}
	from, err := strconv.ParseInt(cmp.Or(param(r, "offset"), "0"), 10, 64)
	if err != nil || from < 0 || from > f.Size {
		return bad("offset must be 0 to the file's size")
	}
	file, err := d.spool.open(f)
	if err != nil {
		return err
	}
	defer file.Close()
	h := w.Header()
	h.Set("Content-Type", cmp.Or(f.Type, packageType))
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Content-Length", strconv.FormatInt(f.Size-from, 10))
	h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": f.Name}))
	if r.Method == http.MethodHead {
		return nil
	}
	rc := http.NewResponseController(w)
	_, err = io.Copy(pacedWriter{w, rc}, io.NewSectionReader(file, from, f.Size-from))
	if err != nil && r.Context().Err() == nil {
		s.log.Debug("atak: a download broke off", "err", err)
	}
	return nil // the header is out
}

type pacedWriter struct {
	w  io.Writer
	rc *http.ResponseController
}

func (p pacedWriter) Write(b []byte) (int, error) {
	if err := p.rc.SetWriteDeadline(time.Now().Add(progress)); err != nil {
		return 0, err
	}
	return p.w.Write(b)
}

// metadataOf describes a file in the words of the lists.
func metadataOf(f entry, self Person) map[string]any {
	return map[string]any{
		"UID": f.Hash, "Name": f.Name, "Hash": f.Hash, "PrimaryKey": "0", "SubmissionDateTime": f.At.UTC().Format("2006-01-02T15:04:05.000Z"),
		"SubmissionUser": self.Name, "CreatorUid": f.Creator, "Keywords": []string{"missionpackage"}, "MIMEType": f.Type,
		"Size": strconv.FormatInt(f.Size, 10), "Tool": f.Tool, "EXPIRATION": "-1",
	}
}

// search lists the files that are here for the user, and those in the drawers of their rooms.
func (s *Server) search(w http.ResponseWriter, r *http.Request, d *desk) error {
	own, err := d.spool.list()
	if err != nil {
		return err
	}
	public, err := d.depot().missions().Public(r.Context())
	if err != nil {
		return err
	}
	var rows []map[string]any
	for _, e := range public {
		rows = append(rows, metadataOf(entryOf(e), Person{Name: e.Author.Name}))
	}
	for _, f := range own {
		rows = append(rows, metadataOf(f, d.self))
	}
	tool, uid, found, seen := param(r, "tool"), cmp.Or(param(r, "uid"), param(r, "hash")), []map[string]any{}, map[any]bool{}
	for _, row := range rows {
		if !seen[row["Hash"]] && (tool == "" || row["Tool"] == tool) && (uid == "" || row["Hash"] == uid) {
			seen[row["Hash"]], row["PrimaryKey"] = true, strconv.Itoa(len(found)+1)
			found = append(found, row)
		}
	}
	return writeAs(w, "text/json", map[string]any{"resultCount": len(found), "results": found})
}

// remove takes a file off this node, and out of the drawers that the user has put it in.
func (s *Server) remove(_ http.ResponseWriter, r *http.Request, d *desk) error {
	hash := strings.ToLower(param(r, "hash"))
	if _, _, err := d.depot().describe(r.Context(), hash); err != nil {
		return err
	}
	others, err := d.depot().withdraw(r.Context(), hash)
	if err = cmp.Or(err, d.spool.remove(hash)); err == nil && others {
		return &Forbidden{"somebody else has put it on the server, and only they take it off"}
	}
	return err
}

func (s *Server) metadata(w http.ResponseWriter, r *http.Request, d *desk) error {
	f, by, err := d.depot().describe(r.Context(), r.PathValue("hash"))
	if err != nil {
		return err
	}
	return writeAs(w, "application/json", metadataOf(f, by))
}

// setMetadata takes the tool of a file: a public one goes to everybody. Other notes
// are accepted and of no effect here, as clients send them unasked.
func (s *Server) setMetadata(w http.ResponseWriter, r *http.Request, d *desk) error {
	b, err := io.ReadAll(io.LimitReader(r.Body, 257))
	if err != nil || len(b) > 256 {
		return bad("the value has more than 256 bytes")
	}
	f, err := d.spool.find(r.PathValue("hash"))
	if err != nil || r.PathValue("what") != "tool" {
		return err
	}
	if !slices.Contains([]string{"public", "private"}, string(b)) {
		return bad("the tool is public or private")
	}
	// Clients say private of whatever they send to somebody, so that withdraws nothing.
	if err := d.spool.change(f.Hash, func(f *entry) { f.Tool = string(b) }); err != nil || string(b) == "private" {
		return err
	}
	return cmp.Or(http.NewResponseController(w).SetWriteDeadline(time.Now().Add(10*progress)), d.depot().publish(r.Context(), f))
}
