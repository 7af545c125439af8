package longhaul

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"time"

	"outrider/atak/cot"
	"outrider/field-tests/scenario"
	"outrider/field-tests/takclient"
	"outrider/field-tests/takserver"
	"outrider/field-tests/takserver/site"
)

// toHeadquarters puts a gateway and alice's TAK client at the near end, and a TAK server with the
// client COMMAND at the far end. An emergency alert takes the place of FLASH.
func toHeadquarters(s *stage) []direction {
	const contact = "COMMAND (not end-to-end)"
	pkg, options := site.Start(s.T, s.world.Node("far"), s.addr("far"), takserver.TAKServer)
	b := s.box("near", "alpha", "[atak]\nenabled = true\nlisten = \"127.0.0.1:8089\"\nlisten_https = \"127.0.0.1:8443\"\n")
	s.Found(b, "eagle", "alice")
	s.Must(b.HostUser(s.Step(), "tower"))
	s.Start(b, "alice")
	s.admin(b, "config", "push", "default", "--network-room", "Camp", "--in-the-clear", "Camp")
	s.admin(b, "policy", "set", "scouts", "--new", "--member", "alice", "--tak-gateway", "tower")
	enrolment := filepath.Join(s.TempDir(), "alice.zip")
	s.asUser(b, "atak", "enroll", "alice", "--to", enrolment, "--address", "127.0.0.1")
	s.asUser(b, "atak", "connect", "tower", pkg, "--room", "Camp")
	raw, err := os.ReadFile(enrolment)
	s.Must(err)
	id, err := takclient.Import(raw)
	s.Must(err)
	alice := s.device(takclient.Options{Identity: id, Stream: "127.0.0.1:8089", HTTPS: "127.0.0.1:8443", UID: "ANDROID-alice", Callsign: "alice", Dial: s.world.Node("near").Dial})
	command := s.device(options)
	s.gets(alice, contact, "endpoint")
	s.gets(command, `callsign="alice"`, "endpoint")

	way := func(name, sender string, from, to *takclient.Client, callsign string) direction {
		return direction{
			name: name, sender: sender,
			flash: func(text string) {
				s.Must(from.Send(takclient.Event(text, "b-a-o-tbl", "h-e", time.Minute, cot.Element{Name: "emergency", Text: text})))
				s.gets(to, "b-a-o-tbl", text)
				// A gateway repeats all active alerts in one burst, which would delay the next one without any file.
				s.Must(from.Send(takclient.Event(text, "b-a-o-can", "h-e", time.Minute, cot.E("emergency", "cancel", "true"))))
			},
			file: func(data []byte) func() bool {
				_, err := from.Share(s.Step(), name+".zip", site.Zip(map[string]string{"noise.bin": string(data)}), callsign)
				s.Must(err)
				return func() bool { return len(to.All(contains(`filename="`+name))) > 0 }
			},
		}
	}
	return []direction{way("upload", "near", alice, command, contact), way("download", "far", command, alice, "alice")}
}

// asUser repeats a command until the node is ready for it.
func (s *stage) asUser(b *scenario.Box, args ...string) {
	s.Await(strings.Join(args, " "), func() (bool, error) {
		_, err := b.CLI(s.Context(), scenario.UserPassword+"\n", append(args, "--password-file", "-")...)
		return err == nil, err
	})
}

// device connects a TAK client that reports its position, as a server expects.
func (s *stage) device(o takclient.Options) *takclient.Client {
	c, err := takclient.Dial(s.Step(), o)
	s.Must(err)
	s.Cleanup(c.Close)
	go func() {
		for tick, lon := time.Tick(5*time.Second), 11.0; c.Position(48, lon) == nil; lon += 0.001 {
			<-tick
		}
	}()
	return c
}

func contains(parts ...string) func(takclient.Received) bool {
	return func(r takclient.Received) bool {
		xml := r.XML()
		for _, part := range parts {
			if !bytes.Contains(xml, []byte(part)) {
				return false
			}
		}
		return true
	}
}

func (s *stage) gets(c *takclient.Client, parts ...string) {
	_, err := c.Wait(s.Step(), strings.Join(parts, " and "), contains(parts...))
	s.Must(err)
}
