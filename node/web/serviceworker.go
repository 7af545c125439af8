package web

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// The service worker is served beside the document, since a worker answers only
// for what lies below its own folder. It names the tree, so that its bytes change
// with every upgrade, which is how browsers learn of one.
const (
	serviceWorkerFile = "keep/sw.js"
	serviceWorkerPath = "/sw.js"
	placeholderFiles  = "['@files']"
)

// serviceWorkerCSP lets the service worker fetch the page's files and nothing else.
const serviceWorkerCSP = "default-src 'none'; connect-src 'self'"

// addServiceWorker serves script, which is told the tree and the page's files in it.
func (t *tree) addServiceWorker(script []byte, files map[string][]byte) error {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(files)), func(name string) bool {
		return strings.HasPrefix(name, "door/") || strings.HasPrefix(name, "admin/") || name == "handbook.css" // of documents that need the node
	})
	list, err := json.Marshal(names)
	if err != nil {
		return err
	}
	script = bytes.ReplaceAll(script, []byte(placeholderFiles), list)
	script = bytes.ReplaceAll(script, []byte(placeholder), []byte(t.prefix))
	t.assets[serviceWorkerPath], err = newAsset(serviceWorkerFile, script, cacheIndex)
	return err
}
