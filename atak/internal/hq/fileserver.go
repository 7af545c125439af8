package hq

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"mime/multipart"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"net/url"
	"slices"
	"strings"
	"time"

	"outrider/atak/depot"
	"outrider/offline/inflight"
)

const (
	stallTime = 2 * time.Minute // without progress, a transfer fails

	errNoFile = Refusal("the TAK server does not have the file")
)

var errServerFault = errors.New("the TAK server cannot answer at present")

// A fileServer is a client of the server's HTTPS port. It contacts only that address, whatever URL
// an offer or a redirect names.
type fileServer struct {
	address   string
	transport *http.Transport
	uploading table[bool] // hashes of this gateway's uploads that may still be public
}

func newFileServer(c Config, s Store) *fileServer {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		conn, err := c.DialFiles(ctx)
		if err != nil {
			return nil, err
		}
		return fileConn{conn, inflight.SocketOf(conn)}, nil
	}
	return &fileServer{c.FilesAddress, &http.Transport{DialTLSContext: dial, DisableKeepAlives: true, MaxResponseHeaderBytes: 64 << 10}, table[bool]{s, "hq/uploading"}}
}

// A fileConn keeps an upload from filling the queue that it shares with alerts and chat. It fails
// when neither direction has progressed for stallTime.
type fileConn struct {
	net.Conn
	socket *inflight.Socket
}

func (c fileConn) Read(b []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(stallTime)) // if it fails, so does the read
	return c.Conn.Read(b)
}

func (c fileConn) Write(b []byte) (written int, err error) {
	for part := range slices.Chunk(b, inflight.Step/2) {
		n, err := c.writePart(part)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

func (c fileConn) writePart(b []byte) (int, error) {
	deadline := time.Now().Add(stallTime)
	_ = c.SetDeadline(deadline)
	// After the deadline the write fails. Closing the connection also ends the wait.
	for pause := c.socket.Pause(len(b)); pause > 0 && time.Now().Before(deadline); pause = c.socket.Pause(len(b)) {
		time.Sleep(pause)
	}
	return c.Conn.Write(b)
}

// A payload is the body of a request.
type payload struct {
	io.Reader
	size      int64
	mediaType string
}

func (fs *fileServer) open(ctx context.Context, method, path string, body payload) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(ctx, method, "https://"+fs.address+"/Marti/"+path, body.Reader)
	if err != nil {
		return nil, err
	}
	if body.Reader != nil {
		req.ContentLength = body.size
		req.Header.Set("Content-Type", body.mediaType)
	}
	resp, err := fs.transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	status := resp.StatusCode
	if status/100 == 2 {
		return resp.Body, nil
	}
	resp.Body.Close()
	switch {
	case status == http.StatusNotFound:
		return nil, errNoFile
	case status >= 500, status == http.StatusRequestTimeout, status == http.StatusTooManyRequests:
		return nil, fmt.Errorf("%w: status %d", errServerFault, status)
	}
	return nil, Refusal(fmt.Sprintf("the TAK server refuses the file with status %d", status))
}

// call makes a request whose answer is a line of text.
func (fs *fileServer) call(ctx context.Context, method, path string, body payload) (string, error) {
	r, err := fs.open(ctx, method, path, body)
	if err != nil {
		return "", err
	}
	defer r.Close()
	line, err := io.ReadAll(io.LimitReader(r, 2048))
	return strings.TrimSpace(string(line)), err
}

// locate returns the server's URL for a file, or errNoFile.
func (fs *fileServer) locate(ctx context.Context, hash string) (string, error) {
	return fs.call(ctx, http.MethodGet, "sync/missionquery?hash="+url.QueryEscape(hash), payload{})
}

// upload stores a package as ATAK does before it sends an offer, and tries to hide it.
func (fs *fileServer) upload(ctx context.Context, p Package, creator string) (share, error) {
	where, err := fs.locate(ctx, p.Hash)
	if errors.Is(err, errNoFile) {
		fs.uploading.set(p.Hash, true)
		query := url.Values{"hash": {p.Hash}, "filename": {storedName(p.Hash)}, "creatorUid": {creator}}
		where, err = fs.call(ctx, http.MethodPost, "sync/missionupload?"+query.Encode(), formOf(p))
	}
	if err == nil {
		_ = fs.hide(ctx, p.Hash) // listings repeats it, and reports the result
	}
	if !strings.HasPrefix(where, "http") {
		where = "https://" + fs.address + "/Marti/sync/content?hash=" + p.Hash
	}
	return share{p.Name, p.Hash, p.Size, where}, err
}

// hide marks this gateway's upload as private, because servers list a new one for all their clients.
// It leaves a file alone that the server had already.
func (fs *fileServer) hide(ctx context.Context, hash string) error {
	if _, ours := fs.uploading.get(hash); !ours {
		return nil
	}
	const private = "private"
	_, err := fs.call(ctx, http.MethodPut, "api/sync/metadata/"+hash+"/tool", payload{strings.NewReader(private), int64(len(private)), "text/plain"})
	if err == nil {
		fs.uploading.delete(hash)
	}
	return err
}

func formOf(p Package) payload {
	var frame bytes.Buffer // writing to it cannot fail
	form := multipart.NewWriter(&frame)
	_, _ = form.CreatePart(textproto.MIMEHeader{"Content-Disposition": {multipart.FileContentDisposition("assetfile", storedName(p.Hash))}, "Content-Type": {depot.PackageType}})
	head := frame.Len()
	_ = form.Close()
	b := frame.Bytes()
	return payload{io.MultiReader(bytes.NewReader(b[:head]), p, bytes.NewReader(b[head:])), int64(len(b)) + p.Size, form.FormDataContentType()}
}

// download opens a file. Its reader ends with an error unless the content has the hash.
func (fs *fileServer) download(ctx context.Context, sha string) (io.ReadCloser, error) {
	body, err := fs.open(limited(ctx), http.MethodGet, "sync/content?hash="+url.QueryEscape(sha), payload{})
	if errors.Is(err, errServerFault) { // taky answers like this for a file that it lacks
		_, missing := fs.locate(ctx, sha)
		if errors.Is(missing, errNoFile) {
			return nil, errNoFile
		}
	}
	if err != nil {
		return nil, err
	}
	return &verifier{ReadCloser: body, want: sha, sum: sha256.New()}, nil
}

// limited returns the context for a request whose answer must not fill the path's queue.
func limited(ctx context.Context) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: limitServer})
}

// limitServer limits what the server sends, until the connection ends with its request.
func limitServer(got httptrace.GotConnInfo) {
	if conn, ok := got.Conn.(fileConn); ok {
		go conn.socket.LimitPeer()
	}
}

type verifier struct {
	io.ReadCloser
	want string
	sum  hash.Hash
	size int64
}

// errInterrupted replaces io.ErrUnexpectedEOF, which a caller of io.ReadFull takes for a short last block.
var errInterrupted = errors.New("the download was interrupted")

func (v *verifier) Read(b []byte) (int, error) {
	n, err := v.ReadCloser.Read(b)
	v.sum.Write(b[:n])
	v.size += int64(n)
	switch {
	case v.size > depot.MaxPackage:
		return 0, Refusal(fmt.Sprintf("the file has more than %d MiB", depot.MaxPackage>>20))
	case err == io.EOF && !strings.EqualFold(hex.EncodeToString(v.sum.Sum(nil)), v.want):
		return 0, Refusal("the file on the TAK server is not the one that was offered")
	case err != nil && err != io.EOF:
		return 0, errInterrupted
	}
	return n, err
}
