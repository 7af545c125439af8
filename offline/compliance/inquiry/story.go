package inquiry

import (
	"errors"
	"strconv"
	"strings"

	"outrider/offline/compliance"
)

// A Story is everything that the archive has about one message.
type Story struct {
	Record    *compliance.Record   `json:"record"`
	Where     string               `json:"conversation"`
	Witnesses []Witness            `json:"could_see"` // the users who could see the message
	Reads     []*compliance.Record `json:"reads"`     // the first read receipt of each reader
	Later     []*compliance.Record `json:"later"`     // edits, replies and its recall
}

// ErrNoRecord means that the archive has no record of that number or id.
var ErrNoRecord = errors.New("the archive has no such record")

// Story returns the Story of the record with the given number or message_id.
func (c *Cast) Story(o compliance.Options, name string) (Story, error) {
	s := Story{Reads: []*compliance.Record{}, Later: []*compliance.Record{}}
	n, err := strconv.ParseUint(name, 10, 64)
	byNumber, key := err == nil && len(name) < 20, compliance.IDKey(name)
	err = o.Scan(func(g *compliance.Glimpse) bool { return byNumber && g.N == n || g.ID == key }, func(_ []byte, r *compliance.Record) error {
		if s.Record == nil && (byNumber && r.X().N == n || strings.EqualFold(r.MessageID, name)) {
			s.Record = r
		}
		return nil
	})
	if err == nil && s.Record == nil {
		err = ErrNoRecord
	}
	if err != nil {
		return s, err
	}
	s.Where = c.Where(s.Record)
	s.Witnesses = c.Witnesses(s.Record)
	key = compliance.IDKey(s.Record.MessageID)
	about := func(in compliance.Options, take func(*compliance.Record)) error {
		return in.Scan(func(g *compliance.Glimpse) bool { return g.About == key }, func(_ []byte, r *compliance.Record) error {
			if r.About() == s.Record.MessageID {
				take(r)
			}
			return nil
		})
	}
	read := map[string]bool{}
	err = errors.Join(about(o, func(r *compliance.Record) { s.Later = append(s.Later, r) }), about(o.Book(compliance.Reads), func(r *compliance.Record) {
		if !read[r.MessageID] {
			read[r.MessageID] = true
			s.Reads = append(s.Reads, r)
		}
	}))
	return s, err
}
