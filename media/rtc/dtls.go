package rtc

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"time"

	"github.com/pion/dtls/v3"
	"github.com/pion/srtp/v3"
	"github.com/pion/transport/v5/packetio"
)

const (
	handshakeTime = 20 * time.Second
	flightTime    = 250 * time.Millisecond // until a lost part of the handshake is first repeated
	dtlsBuffer    = 32 << 10               // bytes that wait for the library
	replayWindow  = 1024                   // packets
)

// A dtlsPipe is the participant's paths as the DTLS library sees them.
type dtlsPipe struct {
	p *participant
	*packetio.Buffer
}

func newPipe(p *participant) dtlsPipe {
	b := packetio.NewBuffer()
	b.SetLimitSize(dtlsBuffer)
	return dtlsPipe{p, b}
}

// nowhere stands for both ends: the path may change under DTLS.
var nowhere = &net.UDPAddr{}

func (d dtlsPipe) ReadFrom(b []byte) (int, net.Addr, error) {
	n, _, err := d.Read(b, nil)
	return n, nowhere, err
}

func (d dtlsPipe) WriteTo(b []byte, _ net.Addr) (int, error) {
	d.p.room.mu.Lock()
	defer d.p.room.unlock()
	if d.p.path != nil {
		d.p.room.sendRaw(d.p.path, b)
	}
	return len(b), nil
}

func (d dtlsPipe) LocalAddr() net.Addr              { return nowhere }
func (d dtlsPipe) SetDeadline(t time.Time) error    { return d.SetReadDeadline(t) }
func (d dtlsPipe) SetWriteDeadline(time.Time) error { return nil }

// secure agrees on the keys of SRTP (RFC 5764), calls ready with them, and
// stays until ctx or the client ends the connection. It tells whether the
// client did.
func (p *participant) secure(ctx context.Context, ready func(in, out *srtp.Context)) (left bool) {
	select {
	case <-p.reached:
	case <-ctx.Done():
		return false
	}
	conn, err := p.newDTLS()
	if err != nil {
		return false
	}
	defer conn.Close()
	limited, cancel := context.WithTimeout(ctx, handshakeTime)
	defer cancel()
	if conn.HandshakeContext(limited) != nil {
		return false
	}
	in, out, err := srtpKeys(conn, p.offer.passive)
	if err != nil {
		return false
	}
	ready(in, out)
	defer context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Now()) })()
	for buf := make([]byte, 1); ctx.Err() == nil; { // no data is agreed on: only the end is read
		if _, err := conn.Read(buf); errors.Is(err, io.EOF) || errors.Is(err, dtls.ErrConnClosed) {
			return true
		}
	}
	return false
}

func (p *participant) newDTLS() (*dtls.Conn, error) {
	shared := []dtls.Option{
		dtls.WithCertificates(p.so.cert),
		dtls.WithSRTPProtectionProfiles(dtls.SRTP_AEAD_AES_128_GCM, dtls.SRTP_AEAD_AES_256_GCM, dtls.SRTP_AES128_CM_HMAC_SHA1_80),
		dtls.WithLoggerFactory(loggers{p.room.s.log}),
		dtls.WithFlightInterval(flightTime),
		dtls.WithInsecureSkipVerify(true), // no authority vouches for a client: the fingerprint of its offer does
		dtls.WithVerifyPeerCertificate(func(certs [][]byte, _ [][]*x509.Certificate) error {
			h := p.offer.hash.New()
			if len(certs) > 0 {
				h.Write(certs[0])
			}
			if len(certs) == 0 || !bytes.Equal(h.Sum(nil), p.offer.fingerprint) {
				return errors.New("the certificate is not that of the offer")
			}
			return nil
		}),
	}
	if p.offer.passive {
		var options []dtls.ClientOption
		for _, o := range shared {
			options = append(options, o)
		}
		return dtls.ClientWithOptions(p.pipe, nowhere, options...)
	}
	options := []dtls.ServerOption{dtls.WithClientAuth(dtls.RequireAnyClientCert), dtls.WithInsecureSkipVerifyHello(true)} // ICE has proven the address
	for _, o := range shared {
		options = append(options, o)
	}
	return dtls.ServerWithOptions(p.pipe, nowhere, options...)
}

func srtpKeys(conn *dtls.Conn, client bool) (in, out *srtp.Context, err error) {
	profile, agreed := conn.SelectedSRTPProtectionProfile()
	state, ok := conn.ConnectionState()
	if !agreed || !ok {
		return nil, nil, errors.New("no profile of SRTP is agreed")
	}
	c := srtp.Config{Profile: srtp.ProtectionProfile(profile)} // both are IANA's numbers
	if err := c.ExtractSessionKeysFromDTLS(&state, client); err != nil {
		return nil, nil, err
	}
	in, err = srtp.CreateContext(c.Keys.RemoteMasterKey, c.Keys.RemoteMasterSalt, c.Profile, srtp.SRTPReplayProtection(replayWindow), srtp.SRTCPReplayProtection(replayWindow))
	if err != nil {
		return nil, nil, err
	}
	out, err = srtp.CreateContext(c.Keys.LocalMasterKey, c.Keys.LocalMasterSalt, c.Profile)
	return in, out, err
}
