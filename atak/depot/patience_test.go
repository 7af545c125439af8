package depot

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"outrider/atak/mission"
)

// slowHost takes a minute for each look into its drawers, which are empty.
type slowHost struct{ Host }

func (slowHost) Items(ctx context.Context, _ string) ([]mission.Item, error) {
	select {
	case <-time.After(time.Minute):
		return nil, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// A door hands a server the connections that are put into it.
type door chan net.Conn

func (d door) Accept() (net.Conn, error) {
	if c, open := <-d; open {
		return c, nil
	}
	return nil, net.ErrClosed
}
func (d door) Close() error   { return nil }
func (d door) Addr() net.Addr { return &net.TCPAddr{} }

// The bridge gives each request 15 s, for reading too, and net/http ends a request's context with that.
func TestCallsThatCopyFilesOutlastTheLimitOfRequests(t *testing.T) {
	for path, want := range map[string]error{"/Marti/sync/content": ErrNotFound, mission.Prefix: nil} {
		synctest.Test(t, func(t *testing.T) {
			spool, err := OpenSpool(t.TempDir(), time.Now, [32]byte{1})
			if err != nil {
				t.Fatal(err)
			}
			call := Calls()[path]
			if call == nil {
				call = Calls()["GET "+path]
			}
			client, server := net.Pipe()
			defer client.Close()
			d := make(door, 1)
			d <- server
			close(d)
			go http.Serve(d, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				_ = server.SetDeadline(time.Now().Add(15 * time.Second))
				if err := call(Depot{Host: slowHost{}, Spool: spool}, w, r); err != want {
					t.Errorf("%s: %v", path, err)
				}
			}))
			fmt.Fprintf(client, "GET %s?hash=00 HTTP/1.0\r\n\r\n", path)
			answer, err := http.ReadResponse(bufio.NewReader(client), nil)
			if err == nil {
				_, err = io.ReadAll(answer.Body)
			}
			if err != nil {
				t.Errorf("%s: no answer: %v", path, err)
			}
		})
	}
}
