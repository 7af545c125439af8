package policy

import (
	"errors"
	"regexp"
	"strings"
)

// A Bridge lets one node connect a Meshtastic channel to a room of a security group.
type Bridge struct {
	Channel string
	Node    string // a prefix of the node's id; with a second node, each text would cross twice
}

// Title returns the title of the bridge's default room. The room's id is derived from its
// title, so every client and release shows the room as public from its first message on.
func (b Bridge) Title() string { return "PUBLIC Meshtastic " + b.Channel }

func readBridge(line string) (key, canonical string, err error) {
	channel, _, _ := strings.Cut(line, "@")
	// Digits alone would be an index, which differs between devices.
	if ok, _ := regexp.MatchString(`^[\w.-]{1,16}@[a-z0-9]{8,64}$`, line); !ok || strings.Trim(channel, "0123456789") == "" {
		return "", "", errors.New("give CHANNEL@NODE, or none: a channel's name of up to 16 letters, digits and . _ -, and at least 8 characters of a node's id")
	}
	return strings.ToLower(channel), line, nil
}

// Bridges returns the entries of MeshtasticBridges.
func (s Switches) Bridges() (out []Bridge) {
	for _, line := range SplitLines(s.MeshtasticBridges) {
		if channel, node, ok := strings.Cut(line, "@"); ok {
			out = append(out, Bridge{channel, node})
		}
	}
	return out
}
