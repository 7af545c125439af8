package stick

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/internal/httpd"
)

// A Carrier syncs with USB drives, whose agent runs in the operator's command
// and speaks the mesh's protocol over the socket.
type Carrier interface {
	CarryTerms() CarryTerms
	// TakeRoot takes the root record of the network from a drive, while the
	// node has none (CarryTerms.Root is nil): it has joined and met nobody.
	TakeRoot(ctx context.Context, raw []byte) error
	// Carry is a contact; conn is the drive's. It returns when it has ended.
	Carry(ctx context.Context, conn net.Conn, medium identity.NodeID) error
	// Carried is told of a contact that ended well by whoever has the drive.
	Carried(wire.CarryResult)
}

// CarryTerms is what a drive's agent must know to take part.
type CarryTerms struct {
	Node         identity.NodeID
	Network      identity.NetworkID
	Root         []byte   // the network's root record; nil: the node looks for it, and nothing else can be done
	Salt         [16]byte // of reconciliation
	Generation   uint64   // of the network's keys
	Opsec        bool
	Ceiling      time.Duration // longest lifetime
	ClockTrusted bool          // time on the shelf can be counted
}

// ReadCarryTerms decodes the terms for the command that has the drive.
func ReadCarryTerms(t wire.CarryTerms) (out CarryTerms, err error) {
	salt, err := hex.DecodeString(t.Salt)
	if err != nil || len(salt) != len(out.Salt) {
		return out, errors.New("carry: the node's answer has no salt")
	}
	if out.Node, err = identity.ParseNodeID(t.Node); err != nil {
		return out, fmt.Errorf("carry: the node's answer: %w", err)
	}
	if out.Network, err = identity.ParseNetworkID(t.Network); err != nil {
		return out, fmt.Errorf("carry: the node's answer: %w", err)
	}
	out.Root, out.Salt, out.Generation, out.Opsec = t.Root, [16]byte(salt), t.Generation, t.Opsec
	out.Ceiling, out.ClockTrusted = time.Duration(t.CeilingS)*time.Second, t.ClockTrusted
	return out, nil
}

// Routes returns the routes for syncing with a USB drive.
func Routes(c Carrier, self func(context.Context) identity.NodeID, log *slog.Logger) (t httpd.Table) {
	r := carryRoutes{c, self, log}
	t.Handle("GET /v1/carry", httpd.Operator, r.terms)
	t.Handle("POST /v1/carry", httpd.Operator, r.carry)
	t.Handle("POST /v1/carry/root", httpd.Operator, r.takeRoot)
	t.Handle("POST /v1/carry/result", httpd.Operator, r.result)
	return t
}

type carryRoutes struct {
	Carrier
	self func(context.Context) identity.NodeID
	log  *slog.Logger
}

func (c carryRoutes) terms(w http.ResponseWriter, r *httpd.Request) error {
	t := c.CarryTerms()
	httpd.WriteJSON(w, http.StatusOK, wire.CarryTerms{
		Node: c.self(r.Context()).String(), Network: t.Network.String(), Root: t.Root, Salt: hex.EncodeToString(t.Salt[:]), Generation: t.Generation,
		Opsec: t.Opsec, CeilingS: int64(t.Ceiling / time.Second), ClockTrusted: t.ClockTrusted,
	})
	return nil
}

// maxRootRecord is the most a root record has, in bytes (/outrider/root/1).
const maxRootRecord = 8 << 10

func (c carryRoutes) takeRoot(w http.ResponseWriter, r *httpd.Request) error {
	raw, err := io.ReadAll(io.LimitReader(r.Body, maxRootRecord+1))
	if err != nil {
		return err
	}
	if len(raw) > maxRootRecord {
		return httpd.Fail(http.StatusRequestEntityTooLarge, "too_large", "a root record has at most 8 KiB", "")
	}
	if err := c.TakeRoot(r.Context(), raw); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (c carryRoutes) result(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.CarryResult
	if err := r.Decode(&in); err != nil {
		return err
	}
	c.Carried(in)
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// carry turns the connection into a link of the mesh.
func (c carryRoutes) carry(w http.ResponseWriter, r *httpd.Request) error {
	if !strings.EqualFold(r.Header.Get("Upgrade"), wire.CarryProtocol) {
		w.Header().Set("Upgrade", wire.CarryProtocol)
		return httpd.Fail(http.StatusUpgradeRequired, "upgrade", "this endpoint needs a connection upgrade", "use outrider carry, or ask for Upgrade: "+wire.CarryProtocol)
	}
	medium, err := identity.ParseNodeID(r.Header.Get("Outrider-Medium"))
	if err != nil {
		return httpd.Fail(http.StatusBadRequest, "bad_medium", "Outrider-Medium is not a valid USB drive id", "")
	}
	rc := http.NewResponseController(w)
	conn, buf, err := rc.Hijack()
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Time{})
	if buf.Reader.Buffered() > 0 {
		return nil // whoever speaks before the answer is not of this protocol
	}
	if _, err := conn.Write([]byte("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + wire.CarryProtocol + "\r\n\r\n")); err != nil {
		return nil // gone
	}
	if err := c.Carry(r.Context(), conn, medium); err != nil {
		c.log.Warn("sync with a USB drive failed", "err", err)
	}
	return nil
}
