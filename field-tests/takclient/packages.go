package takclient

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"net/url"
	"time"

	"outrider/atak/cot"
)

// An Upload is a data package on the client's node.
type Upload struct {
	Name, Hash, URL string
	Size            int
}

// Marti makes a request to a path below /Marti/. Any status but 200 is an error.
func (c *Client) Marti(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	return c.call(ctx, method, "https://"+c.o.HTTPS+"/Marti/"+path, "", bytes.NewReader(body))
}

// Upload stores a data package and sets its tool: "public" for the server's list, or "private".
func (c *Client) Upload(ctx context.Context, name string, data []byte, tool string) (Upload, error) {
	u := Upload{Name: name, Hash: fmt.Sprintf("%x", sha256.Sum256(data)), Size: len(data)}
	query := url.Values{"hash": {u.Hash}, "filename": {name}, "creatorUid": {c.o.UID}}
	where, err := c.Marti(ctx, "POST", "sync/missionupload?"+query.Encode(), data)
	if err != nil {
		return u, err
	}
	u.URL = string(where)
	_, err = c.Marti(ctx, "PUT", "api/sync/metadata/"+u.Hash+"/tool", []byte(tool))
	return u, err
}

// Offer offers an upload to one contact. For a team, ATAK sends one offer for each member.
func (c *Client) Offer(u Upload, callsign string) error {
	return c.Send(Event(NewID(), "b-f-t-r", "h-e", 10*time.Second,
		cot.E("fileshare", "filename", u.Name, "senderUrl", u.URL, "sizeInBytes", fmt.Sprint(u.Size), "sha256", u.Hash, "senderUid", c.o.UID,
			"senderCallsign", c.o.Callsign, "name", u.Name),
		cot.E("ackrequest", "uid", NewID(), "ackrequested", "true", "tag", u.Name), cot.E("marti").With(cot.E("dest", "callsign", callsign))))
}

// FailDownload answers an offer as ATAK does when its download has failed.
func (c *Client) FailDownload(offer Received) error {
	return c.Send(Event(NewID(), "b-f-t-a", "m-g", 10*time.Second,
		cot.E("ackresponse", "uid", offer.Find("ackrequest").Attr("uid"), "senderUid", c.o.UID, "success", "false", "reason", "no space")))
}
