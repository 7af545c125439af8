// Package hosthelper is the client of node/dist/host-helper, which runs a few fixed commands as
// root for a node that has no privileges. Start with [Socket].
//
// A request is three lines: a job and two arguments. The response is the job's exit status on
// one line, and then its output.
package hosthelper

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"time"
	"unicode"

	"outrider/node/api/wire"
	"outrider/node/chat"
)

// SocketVariable is the environment variable in which the package's services name the socket.
const SocketVariable = "OUTRIDER_HOST_HELPER"

// Limits, in bytes.
const (
	maxArgument = 128
	maxWiFi     = 8000 // of a request to the Wi-Fi service
	maxResponse = 64 << 10
)

var errNoHelper = failure("this needs the helper of the Debian package, which does not run here; ask whoever installed the node")

func failure(text string) error { return &chat.Plain{Text: text, Is: chat.ErrState} }

// A Socket is the path of the helper's socket. With the zero value, every request fails.
type Socket string

// Available reports whether the socket exists.
func (s Socket) Available() bool {
	_, err := os.Stat(string(s))
	return err == nil
}

// SetClock sets the machine's clock, to the second.
func (s Socket) SetClock(ctx context.Context, now time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	_, err := s.run(ctx, "clock", strconv.FormatInt(now.Round(time.Second).Unix(), 10), "")
	return err
}

// HotspotOn runs `outrider hotspot on`. An empty argument keeps the saved value.
func (s Socket) HotspotOn(ctx context.Context, ssid, passphrase string) error {
	_, err := s.run(ctx, "hotspot-on", ssid, passphrase)
	return err
}

// HotspotOff runs `outrider hotspot off`.
func (s Socket) HotspotOff(ctx context.Context) error {
	_, err := s.run(ctx, "hotspot-off", "", "")
	return err
}

// WiFi passes a request to the Wi-Fi service, and decodes its answer.
func (s Socket) WiFi(ctx context.Context, request, answer any) error {
	line, err := json.Marshal(request)
	if err != nil {
		return err
	}
	if len(line) > maxWiFi {
		return failure("the request is too long for the node's helper")
	}
	output, err := s.send(ctx, "wifi", string(line), "")
	if err == nil && !findJSON(output, answer) {
		err = failure("the Wi-Fi service gave no answer; try again")
	}
	return err
}

// Drives lists the USB drives that Sync accepts.
func (s Socket) Drives(ctx context.Context) ([]wire.NodeDrive, error) {
	output, err := s.run(ctx, "drives", "", "")
	return parseDrives(output), err
}

// Sync mounts a drive, runs `outrider carry`, and returns once the drive is unmounted.
func (s Socket) Sync(ctx context.Context, drive string) (result wire.NodeSync, err error) {
	output, err := s.run(ctx, "sync", drive, "")
	if err == nil && !findJSON(output, &result) {
		err = failure("the sync gave no result; try again")
	}
	return result, err
}

// run returns a job's output. If ctx ends first, the job still runs to its end.
func (s Socket) run(ctx context.Context, job, first, second string) (string, error) {
	if max(len(first), len(second)) > maxArgument || strings.ContainsFunc(first+second, unicode.IsControl) {
		return "", &chat.Plain{Text: fmt.Sprintf("a name or passphrase must be one line of at most %d bytes", maxArgument), Is: chat.ErrInvalid}
	}
	return s.send(ctx, job, first, second)
}

func (s Socket) send(ctx context.Context, job, first, second string) (string, error) {
	if !s.Available() {
		return "", errNoHelper
	}
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Net: "unix", Name: string(s)})
	if err != nil {
		return "", errNoHelper
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	// If writing fails, so does reading.
	_, _ = fmt.Fprintf(conn, "%s\n%s\n%s\n", job, first, second)
	_ = conn.CloseWrite()
	response, err := io.ReadAll(io.LimitReader(conn, maxResponse))
	if err != nil {
		return "", failure("the node's helper did not answer; check whether the change was made")
	}
	return parseResponse(string(response))
}

func parseResponse(response string) (output string, err error) {
	status, output, _ := strings.Cut(response, "\n")
	if status == "0" {
		return output, nil
	}
	var failed struct{ Error struct{ Message string } }
	findJSON(output, &failed)
	firstLine, _, _ := strings.Cut(output, "\n")
	return "", failure(fmt.Sprintf("%.300s", cmp.Or(failed.Error.Message, firstLine, "the node's helper is busy; try again in a minute")))
}

// findJSON decodes the first line that is a JSON object. Other lines come from tools such as mount.
func findJSON(output string, into any) bool {
	for line := range strings.Lines(output) {
		if strings.HasPrefix(line, "{") && json.Unmarshal([]byte(line), into) == nil {
			return true
		}
	}
	return false
}

// parseDrives reads lines of a name, a size and a label with lsblk's \xNN escapes.
func parseDrives(output string) []wire.NodeDrive {
	drives := []wire.NodeDrive{}
	for line := range strings.SplitSeq(output, "\n") {
		name, rest, _ := strings.Cut(line, " ")
		size, escaped, _ := strings.Cut(rest, " ")
		bytes, err := strconv.ParseInt(size, 10, 64)
		if err != nil {
			continue
		}
		label, _ := strconv.Unquote(`"` + escaped + `"`) // an unreadable label is left out
		drives = append(drives, wire.NodeDrive{Name: name, Label: label, Bytes: bytes})
	}
	return drives
}
