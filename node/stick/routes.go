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
	"outrider/node/internal/httpapi/httpd"
)

// A Carrier is the node's side of a sync with a USB drive. The drive's mesh agent runs in the
// operator's `outrider carry` command, and speaks the mesh protocol over the API socket.
type Carrier interface {
	CarryTerms() CarryTerms
	// TakeRoot accepts the network's root record from a drive. It is for a node that has joined
	// but met no peer, and so has no record yet (CarryTerms.Root is nil).
	TakeRoot(ctx context.Context, raw []byte) error
	// Carry syncs with the drive at the other end of conn, and returns when the link ends.
	Carry(ctx context.Context, conn net.Conn, medium identity.NodeID) error
	// Carried receives the command's result of a finished sync.
	Carried(wire.CarryResult)
}

// CarryTerms are the network parameters that a drive's agent needs in order to sync.
type CarryTerms struct {
	Node         identity.NodeID
	Network      identity.NetworkID
	Root         []byte        // the network's root record; if nil, only TakeRoot is possible
	Salt         [16]byte      // for set reconciliation
	Generation   uint64        // of the network secret
	Opsec        bool          // the network uses the opsec preset
	Ceiling      time.Duration // longest lifetime of a bundle
	ClockTrusted bool          // the clock may be used to measure how long the drive was unplugged
}

// ReadCarryTerms decodes the node's answer to GET /v1/carry.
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
	out.Root = t.Root
	out.Salt = [16]byte(salt)
	out.Generation = t.Generation
	out.Opsec = t.Opsec
	out.Ceiling, out.ClockTrusted = time.Duration(t.CeilingS)*time.Second, t.ClockTrusted
	return out, nil
}

// Routes returns the routes for syncing with a USB drive.
func Routes(c Carrier, self func(context.Context) identity.NodeID, log *slog.Logger) (t httpd.Table) {
	r := carryRoutes{c, self, log}
	t.Handle("GET /v1/carry", httpd.Operator, r.terms).Describe(httpd.Doc{
		Summary: "Get the parameters for a USB drive", Response: wire.CarryTerms{},
		Text: "Returns what the drive's agent needs: `node`, `network`, `root`, `salt`, `generation`, `opsec`, `ceiling_s` and " +
			"`clock_trusted`. `root` is missing while the node has joined a network but has met none of its nodes.",
	})
	t.Handle("POST /v1/carry", httpd.Operator, r.carry).Describe(httpd.Doc{
		Summary: "Upgrade to a link with a USB drive", Status: 101,
		Text: "Needs `Connection: Upgrade`, `Upgrade: outrider-carry/1`, and `Outrider-Medium` with the id in the drive's " +
			"label. The connection then becomes a link of the mesh: frames of mesh/PROTOCOL.md, each preceded by its length " +
			"as a uvarint. Without the upgrade the response is `426 upgrade`, and with an invalid id `400 bad_medium`.",
	})
	t.Handle("POST /v1/carry/root", httpd.Operator, r.takeRoot).Describe(httpd.Doc{
		Summary: "Supply the network's root record", Request: httpd.Binary,
		Text: "The body is the network's root record, with which a node that lacks it can enrol. It has at most 8 KiB " +
			"(`too_large`). A record of another network is `bad_request`.",
	})
	t.Handle("POST /v1/carry/result", httpd.Operator, r.result).Describe(httpd.Doc{
		Summary: "Report the result of a USB sync", Request: wire.CarryResult{},
		Text: "Sent after a contact that was not cut short. `full` says that some data did not fit on the drive, and `damaged` " +
			"that part of its content could not be read. `GET /v1/health` shows this as `carry`, with `ended`, until the next " +
			"contact or until the node stops.",
	})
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

// maxRootRecord is the size limit of a root record, in bytes (/outrider/root/1).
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

// carry serves POST /v1/carry, which upgrades the connection to a mesh link.
func (c carryRoutes) carry(w http.ResponseWriter, r *httpd.Request) error {
	if !strings.EqualFold(r.Header.Get("Upgrade"), wire.CarryProtocol) {
		w.Header().Set("Upgrade", wire.CarryProtocol)
		return httpd.Fail(http.StatusUpgradeRequired, "upgrade", "this endpoint needs a connection upgrade", "use outrider carry, or ask for Upgrade: "+wire.CarryProtocol)
	}
	medium, err := identity.ParseNodeID(r.Header.Get("Outrider-Medium"))
	if err != nil {
		return httpd.Fail(http.StatusBadRequest, "bad_medium", "Outrider-Medium is not a valid USB drive id", "")
	}
	if h, ok := c.Carrier.(*Host); ok && h.Prepare != nil {
		stop := h.keepPrepared(r.Context()) // before the upgrade, because the drive ends a sync that is idle
		defer stop()
	}
	rc := http.NewResponseController(w)
	conn, buf, err := rc.Hijack()
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Time{})
	if buf.Reader.Buffered() > 0 {
		return nil // a client that sends before the 101 response violates the protocol
	}
	if _, err := conn.Write([]byte("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + wire.CarryProtocol + "\r\n\r\n")); err != nil {
		return nil // the client has disconnected
	}
	if err := c.Carry(r.Context(), conn, medium); err != nil {
		c.log.Warn("sync with a USB drive failed", "err", err)
	}
	return nil
}
