// Echobot is an example bot. It answers each message once, even if it or the node is
// restarted at any moment. It needs only the standard library, so copy it and change answer.
//
//	export OUTRIDER_TOKEN=$(outrider user token echo --scope read,send)
//	go run ./node/api/echobot
package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"
)

var (
	node       = flag.String("node", "http://127.0.0.1:7480", "the node's web address")
	cursorFile = flag.String("cursor", "echobot.cursor", "the file that keeps the cursor")
	client     = http.Client{Timeout: time.Minute}
)

type message struct{ ID, In, Type, Text string }

type response struct {
	Messages []message
	Cursor   string
	Error    struct{ Code, Message string }
}

func main() {
	flag.Parse()
	for {
		if err := poll(); err != nil {
			log.Print(err)
			time.Sleep(time.Second)
		}
	}
}

// poll saves the cursor only after it has answered, so a crash repeats messages and skips none.
func poll() error {
	cursor, _ := os.ReadFile(*cursorFile) // without one, the node starts at the oldest message
	page, err := call("GET", "/v1/events/messages?wait_s=30&after="+string(cursor), "", nil)
	if err != nil || page.Cursor == string(cursor) {
		return err
	}
	for _, m := range page.Messages {
		if err := answer(m); err != nil {
			return err
		}
	}
	if err := os.WriteFile(*cursorFile+".new", []byte(page.Cursor), 0o600); err != nil {
		return err
	}
	return os.Rename(*cursorFile+".new", *cursorFile)
}

// final errors concern one message, and must not hold up the others.
var final = []string{"key_reused", "not_allowed", "not_found", "policy", "room_state", "wrong_state", "bad_request"}

// answer names its reply after the message, so that the node sends it once however often it is asked.
func answer(m message) error {
	if strings.HasPrefix(m.Text, "echo: ") { // two bots would never stop
		return nil
	}
	reply, _ := json.Marshal(map[string]string{"in": m.In, "text": fmt.Sprintf("echo: %.200s", cmp.Or(m.Text, m.Type))})
	r, err := call("POST", "/v1/messages", "echo-"+m.ID, reply)
	if slices.Contains(final, r.Error.Code) {
		log.Print("skipped: ", err)
		return nil
	}
	return err
}

func call(method, path, idempotencyKey string, body []byte) (r response, err error) {
	req, err := http.NewRequest(method, *node+path, bytes.NewReader(body))
	if err != nil {
		return r, err
	}
	req.Header.Set("Authorization", "Bearer "+os.Getenv("OUTRIDER_TOKEN"))
	req.Header.Set("Content-Type", "application/json")
	if idempotencyKey != "" {
		req.Header.Set("Idempotency-Key", idempotencyKey)
	}
	resp, err := client.Do(req)
	if err != nil {
		return r, err
	}
	defer resp.Body.Close()
	if err = json.NewDecoder(resp.Body).Decode(&r); resp.StatusCode >= 400 {
		err = fmt.Errorf("%s: %s", resp.Status, r.Error.Message)
	}
	return r, err
}
