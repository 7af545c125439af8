package week

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"outrider/node/api"
	"outrider/node/api/wire"
	"outrider/node/stick"
	"outrider/offline/carry"
)

// carry syncs the unit's USB drive with a node, as `outrider carry` does. It does nothing if
// the node is off.
func (w *world) carry(b *board) {
	l := b.running()
	if l == nil {
		return
	}
	r, err := w.syncDrive(l)
	if err != nil {
		w.trace("the stick at %s: %v", b.name, err)
		return
	}
	w.trace("the stick took %d from %s and gave %d", r.Took, b.name, r.Gave)
}

// syncDrive opens the drive's directory and exchanges bundles with the node over an upgraded
// API connection.
func (w *world) syncDrive(l *nodeRun) (r stick.Result, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	terms, err := l.socket.carryTerms(ctx)
	if err != nil {
		return r, err
	}
	if terms.Root == nil {
		return r, errors.New("the node has not met its network yet")
	}
	if err := os.MkdirAll(w.driveDir, 0o700); err != nil {
		return r, err
	}
	m, err := carry.Open(w.driveDir, terms.Network)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, m.Close()) }()
	if err := m.SetRoot(terms.Root); err != nil {
		return r, err
	}
	post := func(file []byte) (next []byte, err error) {
		err = l.socket.request(ctx, apiCall{method: "POST", path: "/v1/carry/secrets", body: file}, &next)
		return next, err
	}
	handOver := func() {
		if err := stick.HandOver(m, post); err != nil {
			w.trace("no hand-over of secrets: %v", err)
		}
	}
	handOver()
	defer handOver()
	terms, err = l.socket.carryTerms(ctx)
	if err != nil {
		return r, err
	}
	conn, err := l.socket.dial(ctx)
	if err != nil {
		return r, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	fmt.Fprintf(conn, "POST /v1/carry HTTP/1.1\r\nHost: node\r\nConnection: Upgrade\r\nUpgrade: outrider-carry/1\r\nOutrider-Medium: %s\r\n\r\n", m.ID())
	in := bufio.NewReader(conn)
	resp, err := http.ReadResponse(in, nil)
	if err != nil {
		return r, err
	}
	if resp.StatusCode != http.StatusSwitchingProtocols {
		return r, fmt.Errorf("the node answers %s", resp.Status)
	}
	return stick.Contact(ctx, m, terms, conn.(duplex), in, w.log, nil)
}

// carryTerms fetches the parameters that a USB drive needs to sync with the node, such as the
// network and its root record.
func (d *memSocket) carryTerms(ctx context.Context) (t api.CarryTerms, err error) {
	var in wire.CarryTerms
	if err := d.request(ctx, apiCall{method: "GET", path: "/v1/carry"}, &in); err != nil {
		return t, err
	}
	return api.ReadCarryTerms(in)
}

func driveDirIn(dir string) string { return filepath.Join(dir, "stick") }
