package web

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// The service worker is served from the root, because a worker controls only the URLs below its
// own directory. It contains the versioned URL prefix of the web app's files, so its bytes
// change with every upgrade, which is how browsers detect one.
const (
	serviceWorkerFile = "keep/sw.js"
	serviceWorkerPath = "/sw.js"
	placeholderFiles  = "['@files']"
)

// serviceWorkerCSP lets the service worker fetch the page's files and nothing else.
const serviceWorkerCSP = "default-src 'none'; connect-src 'self'"

// addServiceWorker adds script as the service worker, after inserting the URL prefix and the
// list of files to cache.
func (t *tree) addServiceWorker(script []byte, files map[string][]byte) error {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(files)), func(name string) bool {
		return strings.HasPrefix(name, "door/") || strings.HasPrefix(name, "admin/") || name == "handbook.css" // these pages do not work offline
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
