package keep

import (
	"bytes"
	"crypto/rand"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
)

const part = 512 << 10

// stall lets parts pass up to an offset, counts their bytes, and holds those beyond it.
func stall(net *wifi) (upTo, passed *atomic.Int64) {
	upTo, passed = new(atomic.Int64), new(atomic.Int64)
	net.with(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodPost || !strings.HasPrefix(r.URL.Path, "/v1/uploads/") && r.URL.Path != "/v1/files" {
			return false
		}
		if at, _ := strconv.ParseInt(r.URL.Query().Get("at"), 10, 64); at >= upTo.Load() {
			panic(http.ErrAbortHandler)
		}
		r.Body = counted{r.Body, passed}
		return false
	})
	return upTo, passed
}

func survey(size int) []byte {
	data := make([]byte, size)
	rand.Read(data)
	copy(data[1000:], "QZ-survey")
	return data
}

func uploadsAt(p rig.Person) []string {
	list, err := filepath.Glob(filepath.Join(p.Dir, "uploads", "*"))
	rig.Must(p.TB, err)
	return list
}

func TestUploadGoesOnWhereItStopped(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	net := newWiFi(alice)
	upTo, passed := stall(net)
	s := phone(alice, net.URL, "bob")
	data := survey(6*part + 77)
	path := file(t, "survey.bin", data)

	upTo.Store(2 * part)
	s.Must(s.Attach(path))
	s.Shows(".upload[data-kept]", "Waiting for the node")
	s.Must(s.Send("a text does not wait for it"))
	rig.Must(t, os.Remove(path))
	upTo.Store(4 * part)
	s.Reload()
	s.Must(s.Wait("two more parts", `document.querySelector('.upload progress')?.value >= `+strconv.Itoa(4*part)))
	s.Judge("upload")

	alice.Kill()
	disk, err := os.ReadFile(uploadsAt(alice)[0])
	if err != nil || len(disk) < 4*part || bytes.Contains(disk, []byte("QZ-survey")) {
		t.Errorf("%d bytes lie at the node, in the clear? %v", len(disk), err)
	}
	upTo.Store(1 << 40)
	rig.Must(t, alice.Up(alice.Ctx))
	if _, got := received(bob, "alice", "survey.bin"); !bytes.Equal(got, data) {
		t.Errorf("bob has %d other bytes", len(got))
	}
	if n := passed.Load(); n > int64(len(data))+part { // one may have been on its way at the reload
		t.Errorf("%d bytes crossed for a file of %d", n, len(data))
	}
	alice.Poll("the upload's end", func() (bool, error) { return len(uploadsAt(alice)) == 0, nil })
	if hasParts(s) {
		t.Error("the browser keeps the file that is sent")
	}

	// A file dropped on the messages is taken. Its stop key stays the same element, and frees the node.
	upTo.Store(part)
	if rig.Eval[bool](s, `(() => { const dataTransfer = new DataTransfer(); dataTransfer.items.add(new File([new Uint8Array(3 << 20)], 'dropped.bin'));
		return document.querySelector('#messages').dispatchEvent(new DragEvent('drop', {dataTransfer, bubbles: true, cancelable: true})); })()`) {
		t.Error("the browser is left to open the dropped file")
	}
	s.Must(s.Wait("the stop key", `(window.key = document.querySelector('.upload > button')) && (key.focus(), true)`))
	upTo.Store(3 * part)
	s.Must(s.Wait("progress", `document.querySelector('.upload progress').value >= `+strconv.Itoa(3*part)))
	if !rig.Eval[bool](s, `key.isConnected && document.activeElement === key`) {
		t.Error("progress has taken the stop key away")
	}
	s.Must(s.Press("\r"))
	s.Lacks(".upload", "")
	alice.Poll("the upload's end", func() (bool, error) { return len(uploadsAt(alice)) == 0, nil })
}

// A browser without room says so, asks before it is left, and goes on when the file is chosen again.
func TestFileThatCannotBeKept(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	net := newWiFi(alice)
	upTo, passed := stall(net)
	s := rig.Window(t, browser.PageOptions{Script: `{ const put = IDBObjectStore.prototype.put;
		IDBObjectStore.prototype.put = function (value, key) { return key.includes('/p/') ? this.transaction.abort() : put.call(this, value, key); }; }`})
	s.Must(s.Open(net.URL))
	login(s, alice)
	s.Must(s.OpenChat("bob"))
	s.Must(s.WaitKept())
	data := survey(3 * part)
	path := file(t, "survey.bin", data)
	upTo.Store(part)
	s.Must(s.Attach(path))
	s.Shows(".upload .waits-words", "Leave this tab open")
	s.Shows(".upload", "Waiting for the node")
	if rig.Eval[bool](s, `dispatchEvent(new Event('beforeunload', {cancelable: true}))`) {
		t.Error("the page can be left without a question")
	}
	s.Reload()
	s.Shows(".upload", "Choose it again")
	s.Judge("choose-again")
	upTo.Store(1 << 40)
	s.Must(s.Choose(".upload input", path))
	if _, got := received(bob, "alice", "survey.bin"); !bytes.Equal(got, data) || passed.Load() != int64(len(data)) {
		t.Errorf("bob has %d bytes, %d crossed", len(got), passed.Load())
	}
}
