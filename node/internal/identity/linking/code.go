package linking

import (
	"encoding/base32"
	"strings"

	"outrider/media/cascade"
	"outrider/mesh/identity"
)

const (
	label identity.Label = "device-link"

	secretLength = 18 // characters, so 90 bits
	checkLength  = 2
)

var crockford = base32.NewEncoding("0123456789ABCDEFGHJKMNPQRSTVWXYZ")

// A code is the hash of a one-time public key that is never sent in the clear. It is thus a
// secret, and also authenticates the node that made it.
type code string

func digest(purpose string, data []byte, characters int) string {
	sum := identity.Hash(label, []byte(purpose), data)
	return crockford.EncodeToString(sum[:])[:characters]
}

func codeOf(publicKey []byte) code { return code(digest("code", publicKey, secretLength)) }

func (c code) check() string { return digest("check", []byte(c), checkLength) }
func (c code) key() [32]byte { return identity.Hash(label, []byte("key"), []byte(c)) }

// codeOfTopic returns the code of a visit. It is public, since a signature authenticates the node.
func codeOfTopic(t cascade.Topic) code { return code(t[:]) }

func (c code) topic() cascade.Topic {
	if len(c) == len(cascade.Topic{}) {
		return cascade.Topic([]byte(c))
	}
	return cascade.TopicOf(string(label), []byte(c))
}

func (c code) text() string {
	s := string(c) + c.check()
	return s[:5] + "-" + s[5:10] + "-" + s[10:15] + "-" + s[15:]
}

// parseCode catches typing errors, which would otherwise cost a search of the network.
func parseCode(text string) (code, bool) {
	s := strings.NewReplacer("-", "", "O", "0", "I", "1", "L", "1").Replace(strings.Join(strings.Fields(strings.ToUpper(text)), ""))
	if len(s) != secretLength+checkLength {
		return "", false
	}
	c := code(s[:secretLength])
	return c, c.check() == s[secretLength:]
}
