package takclient

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"net/url"
	"time"

	"outrider/atak"
	"outrider/atak/cot"
)

const viaServer = "*:-1:stcp"

// Position reports the device's position, in degrees.
func (c *Client) Position(lat, lon float64) error {
	e := Event(c.o.UID, "a-f-G-U-C", "m-g", 75*time.Second, cot.E("contact", "callsign", c.o.Callsign, "endpoint", viaServer),
		cot.E("takv", "device", "scenario", "platform", "takclient", "os", "linux", "version", "1"), cot.E("track", "speed", "1.5", "course", "90"))
	e.Point = cot.Point{Lat: lat, Lon: lon, HAE: 41.5, CE: 5, LE: cot.Unknown}
	return c.Send(e)
}

// Somebody identifies a TAK contact, as events refer to one.
type Somebody struct{ UID, Callsign string }

// Chat sends a text to one contact. id identifies the message: sending it again with the same
// id is a retransmission.
func (c *Client) Chat(to Somebody, id, text string) error {
	return c.chat("RootContactGroup", to, id, text)
}

// Answer sends a text to the chat room from which the chat event in came.
func (c *Client) Answer(in Received, id, text string) error {
	chat := in.Find("__chat")
	return c.chat(chat.Attr("parent"), Somebody{chat.Attr("id"), chat.Attr("chatroom")}, id, text)
}

func (c *Client) chat(folder string, to Somebody, id, text string) error {
	e := Event("GeoChat."+c.o.UID+"."+to.UID+"."+id, "b-t-f", "h-g-i-g-o", 24*time.Hour,
		cot.E("__chat", "parent", folder, "groupOwner", "false", "messageId", id, "chatroom", to.Callsign, "id", to.UID, "senderCallsign", c.o.Callsign).
			With(cot.E("chatgrp", "uid0", c.o.UID, "uid1", to.UID, "id", to.UID)),
		cot.E("link", "uid", c.o.UID, "type", "a-f-G-U-C", "relation", "p-p"))
	r := cot.E("remarks", "source", "BAO.F.ATAK."+c.o.UID, "to", to.UID)
	r.Text = text
	e.Detail = append(e.Detail, r)
	return c.Send(e)
}

// Read sends a read receipt for a chat event, and waits until the node has processed it.
func (c *Client) Read(ctx context.Context, chat Received) error {
	id := chat.Find("__chat").Attr("messageId")
	if err := c.Send(Event(id, "b-t-f-r", "m-g", 24*time.Hour)); err != nil {
		return err
	}
	return c.Ping(ctx)
}

// Text returns a filter that matches chat events with exactly that text.
func Text(text string) func(Received) bool {
	return func(e Received) bool {
		return e.Type == "b-t-f" && e.Find("remarks") != nil && e.Find("remarks").Text == text
	}
}

// Ping waits for the node's answer to a ping. The node processes a client's events in order, so
// it has then handled all earlier ones.
func (c *Client) Ping(ctx context.Context) error {
	pong := Is("t-x-c-t-r")
	before := len(c.All(pong))
	if err := c.Send(Event(c.o.UID+"-ping", "t-x-c-t", "m-g", 10*time.Second)); err != nil {
		return err
	}
	n := 0
	_, err := c.Wait(ctx, "an answer to a ping", func(e Received) bool {
		if pong(e) {
			n++
		}
		return n > before
	})
	return err
}

// Share uploads a data package and then offers it to the contact with the callsign, as ATAK
// does. It returns the package's SHA-256 in hexadecimal.
func (c *Client) Share(ctx context.Context, name string, data []byte, callsign string) (hash string, err error) {
	sum := sha256.Sum256(data)
	hash = hex.EncodeToString(sum[:])
	var form bytes.Buffer
	w := multipart.NewWriter(&form)
	part, err := w.CreateFormFile("assetfile", name)
	if err == nil {
		_, err = part.Write(data)
	}
	if err = errors.Join(err, w.Close()); err != nil {
		return "", err
	}
	query := url.Values{"hash": {hash}, "filename": {name}, "creatorUid": {c.o.UID}}
	where, err := c.call(ctx, "POST", "https://"+c.o.HTTPS+"/Marti/sync/missionupload?"+query.Encode(), w.FormDataContentType(), &form)
	if err != nil {
		return "", err
	}
	return hash, c.Offer(Upload{Name: name, Hash: hash, URL: string(where), Size: len(data)}, callsign)
}

// Fetch downloads the data package of an offer, verifies its hash, and acknowledges it.
func (c *Client) Fetch(ctx context.Context, offer Received) ([]byte, error) {
	share := offer.Find("fileshare")
	data, err := c.call(ctx, "GET", share.Attr("senderUrl"), "", nil)
	if err != nil {
		return nil, err
	}
	if sum := sha256.Sum256(data); hex.EncodeToString(sum[:]) != share.Attr("sha256") {
		return nil, errors.New("takclient: what was downloaded is not what was offered")
	}
	ask := offer.Find("ackrequest")
	return data, c.Send(Event(NewID(), "b-f-t-a", "m-g", 10*time.Second, cot.E("ackresponse", "uid", ask.Attr("uid"), "senderUid", c.o.UID,
		"success", "true", "tag", ask.Attr("tag"), "reason", "", "sha256", share.Attr("sha256"), "sizeInBytes", fmt.Sprint(len(data)))))
}

// call makes one request to the node's HTTPS interface for data packages. kind is the Content-Type.
func (c *Client) call(ctx context.Context, method, where, kind string, body io.Reader) ([]byte, error) {
	tr := &http.Transport{DialTLSContext: c.o.dial}
	defer tr.CloseIdleConnections()
	req, err := http.NewRequestWithContext(ctx, method, where, body)
	if err != nil {
		return nil, fmt.Errorf("takclient: %w", err)
	}
	if kind != "" {
		req.Header.Set("Content-Type", kind)
	}
	resp, err := (&http.Client{Transport: tr}).Do(req)
	if err != nil {
		return nil, fmt.Errorf("takclient: %w", err)
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, atak.MaxPackage))
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("the node answers %s: %s", resp.Status, bytes.TrimSpace(answer))
	}
	if err != nil {
		return nil, fmt.Errorf("takclient: %w", err)
	}
	return answer, nil
}
