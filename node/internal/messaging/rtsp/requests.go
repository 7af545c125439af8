package rtsp

import (
	"errors"
	"slices"
	"strings"

	"github.com/bluenviron/gortsplib/v5"
	"github.com/bluenviron/gortsplib/v5/pkg/base"
	"github.com/bluenviron/gortsplib/v5/pkg/headers"
	"github.com/bluenviron/gortsplib/v5/pkg/liberrors"
)

// errRefused makes the library close the connection after its response.
var errRefused = errors.New("rtsp: refused")

func status(code base.StatusCode) *base.Response { return &base.Response{StatusCode: code} }

// authenticate answers alike for a wrong password and for a camera that does not exist.
func (s *server) authenticate(sc *gortsplib.ServerConn, req *base.Request, path string, publish bool) (*client, error) {
	var given headers.Authorization
	c, direct := sc.NetConn().(*conn) // not an HTTP tunnel
	if !direct || given.Unmarshal(req.Header["Authorization"]) != nil {
		return nil, liberrors.ErrServerAuth{}
	}
	login := Login{Camera: strings.Trim(path, "/"), User: given.Username, Password: given.BasicPass, Publish: publish}
	if !s.cfg.Admit(login) {
		return nil, liberrors.ErrServerAuth{}
	}
	return &client{login: login, conn: c, local: addrOf(c.LocalAddr()), remote: addrOf(c.RemoteAddr())}, nil
}

func (s *server) OnAnnounce(ctx *gortsplib.ServerHandlerOnAnnounceCtx) (*base.Response, error) {
	if _, err := s.authenticate(ctx.Conn, ctx.Request, ctx.Path, true); err != nil {
		return status(base.StatusUnauthorized), err
	}
	if len(ctx.Description.Medias) > maxTracks {
		return status(base.StatusUnsupportedMediaType), errRefused
	}
	return status(base.StatusOK), nil
}

func (s *server) OnDescribe(ctx *gortsplib.ServerHandlerOnDescribeCtx) (*base.Response, *gortsplib.ServerStream, error) {
	c, err := s.authenticate(ctx.Conn, ctx.Request, ctx.Path, false)
	if err != nil {
		return status(base.StatusUnauthorized), nil, err
	}
	return s.streamOf(c.login.Camera)
}

func (s *server) streamOf(camera string) (*base.Response, *gortsplib.ServerStream, error) {
	if r := s.source(camera); r != nil {
		return status(base.StatusOK), r.stream, nil
	}
	return status(base.StatusNotFound), nil, errRefused
}

func (s *server) OnSetup(ctx *gortsplib.ServerHandlerOnSetupCtx) (*base.Response, *gortsplib.ServerStream, error) {
	state := ctx.Session.State()
	c, err := s.authenticate(ctx.Conn, ctx.Request, ctx.Path, state == gortsplib.ServerSessionStatePreRecord)
	switch {
	case err != nil:
		return status(base.StatusUnauthorized), nil, err
	case state == gortsplib.ServerSessionStateInitial:
		return s.streamOf(c.login.Camera)
	}
	return status(base.StatusOK), ctx.Session.Stream(), nil // the library panics at any other, though the publisher may have changed
}

func (s *server) OnRecord(ctx *gortsplib.ServerHandlerOnRecordCtx) (*base.Response, error) {
	c, err := s.authenticate(ctx.Conn, ctx.Request, ctx.Path, true)
	if err != nil {
		return status(base.StatusUnauthorized), err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.fits(c) {
		return status(base.StatusNotEnoughBandwidth), errRefused
	}
	if c.relay, err = fromRTSP(s.lib, s.cfg.Forwarder, c.login.Camera, ctx.Session); err != nil {
		return status(base.StatusServiceUnavailable), err
	}
	s.live(c.login.Camera) // closes the one that was just replaced
	s.add(c.login.Camera, c.relay)
	return s.start(c, ctx.Session), nil
}

func (s *server) OnPlay(ctx *gortsplib.ServerHandlerOnPlayCtx) (*base.Response, error) {
	c, err := s.authenticate(ctx.Conn, ctx.Request, ctx.Path, false)
	if err != nil {
		return status(base.StatusUnauthorized), err
	}
	if ctx.Session.State() == gortsplib.ServerSessionStatePlay {
		return status(base.StatusOK), nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	c.relay = s.live(c.login.Camera)
	if c.relay == nil || c.relay.stream != ctx.Session.Stream() {
		return status(base.StatusNotFound), errRefused
	}
	if !s.fits(c) {
		return status(base.StatusNotEnoughBandwidth), errRefused
	}
	c.relay.feed.AskKey()
	return s.start(c, ctx.Session), nil
}

// fits reports whether the budget has room for one more client. The caller holds mu.
func (s *server) fits(c *client) bool {
	over := s.congestion.refuses(c) || slices.Contains(s.cfg.excess(append(slices.Clip(s.clients), c)), c)
	if over {
		s.warnOfRate()
	}
	return !over
}

// start registers a client. The caller holds mu.
func (s *server) start(c *client, session *gortsplib.ServerSession) *base.Response {
	c.session = session
	c.conn.streaming(true)
	s.clients = append(s.clients, c)
	s.report(c.relay)
	return status(base.StatusOK)
}

func (s *server) OnSessionClose(ctx *gortsplib.ServerHandlerOnSessionCloseCtx) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.clients, func(c *client) bool { return c.session == ctx.Session })
	if i < 0 {
		return
	}
	c := s.clients[i]
	c.conn.streaming(false)
	s.clients = slices.Delete(s.clients, i, i+1)
	s.report(c.relay)
	if c.login.Publish {
		c.relay.close()
	}
}

// OnStreamWriteError disconnects a viewer who has fallen behind: it would fill its link for a broken picture.
func (*server) OnStreamWriteError(ctx *gortsplib.ServerHandlerOnStreamWriteErrorCtx) {
	ctx.Session.Close()
}

// Without these two, the library writes a line for each bad packet to the standard logger.

func (*server) OnPacketsLost(*gortsplib.ServerHandlerOnPacketsLostCtx) {}
func (*server) OnDecodeError(*gortsplib.ServerHandlerOnDecodeErrorCtx) {}
