package rtc

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/pion/sdp/v3"

	"outrider/media"
	"outrider/mesh/lazyregexp"
)

// Limits of an offer.
const (
	MaxOffer      = 128 << 10 // bytes, for conferences and feeds; a browser spends 5 kB on each section of video
	MaxAudioSlots = 3
	MaxVideoSlots = 9
)

// A codec identifies a track's media format. The node never decodes media, and needs the codec only
// for negotiation and to recognise key frames.
type codec uint8

const (
	opus codec = iota // RFC 7587
	vp8               // RFC 7741
	h264              // RFC 6184; feeds only
)

func (c codec) String() string { return [...]string{"opus/48000/2", "VP8/90000", "H264/90000"}[c] }

// Header extensions that the node reads; it writes none.
const (
	extMid = iota
	extRid
	extRepairedRid
	extLevel
	extTransport
	extensions
)

var extensionURIs = [extensions]string{sdp.SDESMidURI, sdp.SDESRTPStreamIDURI, sdp.SDESRepairRTPStreamIDURI, sdp.AudioLevelURI, sdp.TransportCCURI}

// An offer holds the parts of a client's session description that the node needs.
type offer struct {
	sections []section
}

// A section is one media section (m= line) of an offer. Its direction is from the client's point of
// view.
type section struct {
	mid             string
	video           bool
	sends, receives bool
	formats         []format          // the formats that the node supports, in the client's order
	format          format            // the agreed format
	ext             [extensions]uint8 // header extension IDs; zero if not offered
	rids            []string          // IDs of the simulcast layers that it sends, lowest first
}

// A format is a codec with the payload type that the client gave it.
type format struct {
	codec       codec
	typ, repair uint8 // repair is the type of retransmissions (RFC 4588), or zero
	parameters  string
	feedback    []string
}

// errOffer returns the error for an unacceptable offer, which is the client's fault.
func errOffer(why string) error {
	return fmt.Errorf("rtc: the offer cannot be answered: %s: %w", why, media.ErrInvalid)
}

// Names and parameters in an offer must match these patterns.
var (
	token      = lazyregexp.New(`^[\w-]{1,32}$`)
	parameters = lazyregexp.New(`^[ -~]*$`)
)

// parseOffer parses and checks an offer. It does not return pion's errors, because they quote parts
// of the offer.
func parseOffer(text string) (*offer, error) {
	if len(text) > MaxOffer {
		return nil, errOffer(fmt.Sprintf("it has %d bytes, at most %d", len(text), MaxOffer))
	}
	var d sdp.SessionDescription
	if d.UnmarshalString(text) != nil || len(d.MediaDescriptions) == 0 {
		return nil, errOffer("it was not understood")
	}
	if len(d.MediaDescriptions) > 3+MaxAudioSlots+MaxVideoSlots {
		return nil, errOffer("it has too many sections")
	}
	attribute := func(key string) string {
		v, ok := d.MediaDescriptions[0].Attribute(key)
		if !ok {
			v, _ = d.Attribute(key)
		}
		return v
	}
	o := &offer{}
	name, _, _ := strings.Cut(strings.ToLower(attribute("fingerprint")), " ")
	if !slices.Contains([]string{"sha-256", "sha-384", "sha-512"}, name) || attribute("ice-ufrag") == "" {
		return nil, errOffer("it needs ICE and a fingerprint of SHA-256 or longer")
	}
	group, _ := d.Attribute("group")
	for _, m := range d.MediaDescriptions {
		s, err := parseSection(m)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(o.sections, func(t section) bool { return t.mid == s.mid }) ||
			len(d.MediaDescriptions) > 1 && !slices.Contains(strings.Fields(group), s.mid) {
			return nil, errOffer("its sections must be in one bundle, each with a name of its own")
		}
		o.sections = append(o.sections, s)
	}
	return o, nil
}

func parseSection(m *sdp.MediaDescription) (section, error) {
	s := section{video: m.MediaName.Media == "video", sends: true, receives: true}
	if !s.video && m.MediaName.Media != "audio" {
		return s, errOffer("it may have sections of audio and video only")
	}
	for _, a := range m.Attributes {
		first, rest, _ := strings.Cut(a.Value, " ")
		switch a.Key {
		case "mid":
			s.mid = a.Value
		case "sendonly", "recvonly", "inactive":
			s.sends, s.receives = a.Key == "sendonly", a.Key == "recvonly"
		case "extmap":
			id, _, _ := strings.Cut(first, "/")
			if i := slices.Index(extensionURIs[:], strings.TrimSpace(rest)); i >= 0 {
				s.ext[i] = uint8(number(id, 8))
			}
		case "rid":
			if strings.HasPrefix(rest, "send") && token().MatchString(first) && len(s.rids) < 2 {
				s.rids = append(s.rids, first)
			}
		}
	}
	if !token().MatchString(s.mid) {
		return s, errOffer("a section has no name")
	}
	s.formats = parseFormats(m, s.video)
	return s, nil
}

func parseFormats(m *sdp.MediaDescription, video bool) (out []format) {
	var names, fmtp [128]string
	var feedback [128][]string
	for _, a := range m.Attributes {
		first, rest, _ := strings.Cut(a.Value, " ")
		switch typ := number(first, 7); {
		case a.Key == "rtpmap":
			names[typ] = rest
		case a.Key == "fmtp" && len(rest) <= 512 && parameters().MatchString(rest):
			fmtp[typ] = rest
		case a.Key == "rtcp-fb" && slices.Contains([]string{"nack", "nack pli", "ccm fir", "transport-cc"}, rest) && !slices.Contains(feedback[typ], rest):
			feedback[typ] = append(feedback[typ], rest)
		}
	}
	for _, text := range m.MediaName.Formats[:min(len(m.MediaName.Formats), len(names))] {
		typ := uint8(number(text, 7))
		for _, c := range []codec{opus, vp8, h264} {
			if typ == 0 || typ >= 64 && typ < 96 /* RTCP: RFC 5761, section 4 */ || video != (c != opus) || !strings.EqualFold(names[typ], c.String()) {
				continue
			}
			f := format{codec: c, typ: typ, parameters: fmtp[typ], feedback: feedback[typ]}
			for r, name := range names {
				if strings.EqualFold(name, "rtx/90000") && parameter(fmtp[r], "apt") == text {
					f.repair = uint8(r)
				}
			}
			out = append(out, f)
		}
	}
	return out
}

// number parses a decimal number of at most the given bits. It returns zero if s is invalid or too
// large.
func number(s string, bits int) uint32 {
	n, err := strconv.ParseUint(s, 10, bits)
	if err != nil {
		return 0
	}
	return uint32(n)
}

// parameter finds a value in "a=1;b=2".
func parameter(list, name string) string {
	for p := range strings.SplitSeq(list, ";") {
		if v, ok := strings.CutPrefix(strings.TrimSpace(p), name+"="); ok {
			return v
		}
	}
	return ""
}

// count returns how many video or audio sections send, and how many receive.
func (o *offer) count(video bool) (sends, receives int) {
	for _, s := range o.sections {
		if s.video == video {
			sends += boolInt(s.sends)
			receives += boolInt(s.receives)
		}
	}
	return sends, receives
}

// selectFormats picks the format with the highest rank for each section. Rank zero means
// unacceptable. acceptable names the acceptable formats, for the error message.
func (o *offer) selectFormats(rank func(format) int, acceptable string) error {
	for i := range o.sections {
		s, best := &o.sections[i], 0
		// Chromium skips the encoded transforms of a sendrecv section, so its frames would not be
		// encrypted.
		if s.sends == s.receives {
			return errOffer("each section must either send or receive")
		}
		for _, f := range s.formats {
			if r := rank(f); r > best {
				s.format, best = f, r
			}
		}
		if best == 0 {
			return errOffer("it needs " + acceptable)
		}
	}
	return nil
}

// sealable is the rank function for calls. It accepts the codecs whose encrypted frames the node
// can forward.
func sealable(f format) int { return boolInt(f.codec != h264) }

// forPair checks that an offer suits a one-to-one call, and selects the formats.
func (o *offer) forPair() error {
	if sends, receives := o.count(false); len(o.sections) != 2 || sends != 1 || receives != 1 {
		return errOffer("it must have one audio section that sends and one that receives")
	}
	return o.selectFormats(sealable, "Opus")
}

// forConference checks that an offer suits a conference, and selects the formats.
func (o *offer) forConference() error {
	audioSends, audioSlots := o.count(false)
	videoSends, videoSlots := o.count(true)
	if audioSends > 1 || videoSends > 2 || audioSlots > MaxAudioSlots || videoSlots > MaxVideoSlots {
		return errOffer(fmt.Sprintf("it may send one voice, a camera and a screen, and receive %d voices and %d pictures", MaxAudioSlots, MaxVideoSlots))
	}
	return o.selectFormats(sealable, "Opus and VP8")
}
