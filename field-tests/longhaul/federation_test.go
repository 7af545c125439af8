package longhaul

import (
	"encoding/json"
	"fmt"
	"path/filepath"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// toFederation puts the gateway of one network at each end.
func toFederation(s *stage) []direction {
	found := func(end, network, name string) user {
		b := s.box(end, name, fmt.Sprintf("[federation]\nlisten = \"%s:7413\"\n", s.addr(end)))
		s.Found(b, network, name)
		s.Start(b, name)
		return user{b, name + "@" + network}
	}
	alice, erin := found("near", "eagle", "alice"), found("far", "hawk", "erin")
	offer, code := s.paper(alice.Box, "federation", "offer", "--group", "default", "--for", "1d")
	answer, code := s.paper(erin.Box, "federation", "accept", offer, "--code", code, "--group", "default")
	s.admin(alice.Box, "federation", "accept", answer, "--code", code)
	return []direction{s.between("out", "near", alice, erin), s.between("in", "far", erin, alice)}
}

func (s *stage) admin(b *scenario.Box, args ...string) string {
	out, err := b.CLI(s.Step(), scenario.AdminPassword+"\n", append(args, "--admin-password-file", "-")...)
	s.Must(err)
	return out
}

// paper runs a command that writes half of an agreement, and returns the file and its code.
func (s *stage) paper(b *scenario.Box, args ...string) (file, code string) {
	file = filepath.Join(s.TempDir(), "paper.txt")
	var v wire.AgreementPaper
	s.Must(json.Unmarshal([]byte(s.admin(b, append(args, "--out", file, "--json")...)), &v))
	return file, v.PaperCode
}
