package web

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// What lies in the vendor folder is what its list says, by version, hash and
// licence, and the page asks for just these files.
func TestVendoredLibrariesAreListed(t *testing.T) {
	file := func(name string) []byte {
		t.Helper()
		data, err := fs.ReadFile(static, name)
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	asks := sourceOf(t, "static", vendorDir)
	says := map[string]string{"MIT": "Permission is hereby granted", "ISC": "Permission to use, copy, modify", "Unlicense": "released into the public domain", "BSD-3-Clause": "Redistribution and use in source and binary forms"}
	listed := []string{vendorDir + "/LIST"}
	for line := range strings.Lines(string(file(listed[0]))) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		f := strings.Fields(line)
		if len(f) != 6 {
			t.Fatalf("%q has not six fields", line)
		}
		version, licence, name, sum := f[1], f[2], f[4], f[5]
		notice := vendorDir + "/licences/" + path.Base(f[0]) + ".txt"
		listed = append(listed, vendorDir+"/"+name+".gz", notice)
		if says[licence] == "" || !bytes.Contains(file(notice), []byte(says[licence])) || bytes.Contains(file(notice), []byte("GNU ")) {
			t.Errorf("%s: %s is no free licence that we know, or %s is not its text", name, licence, notice)
		}
		top, _, _ := strings.Cut(name, "/") // the files of a folder import each other
		if !strings.Contains(top, "-"+version) || !strings.Contains(asks, vendorPath+top) {
			t.Errorf("%s has not its version in its name, or the page does not ask for it", name)
		}
		mediaType := "text/javascript"
		if ext := path.Ext(name); ext == ".json" || ext == ".wasm" {
			mediaType = "application/" + ext[1:]
		}
		for _, coding := range []string{"gzip", "identity"} {
			res := get(t, Handler(), http.MethodGet, vendorPath+name, map[string]string{"Accept-Encoding": coding})
			if got := fmt.Sprintf("%x", sha256.Sum256(body(t, res))); got != sum || (res.Header.Get("Content-Encoding") == "gzip") != (coding == "gzip") {
				t.Errorf("%s as %s has the hash %s", name, coding, got)
			}
			if h := res.Header; h.Get("Cache-Control") != cacheImmutable || h.Get("Content-Security-Policy") != WorkerCSP || !strings.HasPrefix(h.Get("Content-Type"), mediaType) {
				t.Errorf("%s: %v", name, h)
			}
		}
	}
	for _, m := range regexp.MustCompile(`'`+vendorPath+`([^']+(?:js|wasm))'`).FindAllStringSubmatch(asks, -1) {
		if !slices.Contains(listed, vendorDir+"/"+m[1]+".gz") {
			t.Errorf("the page asks for %s, which is not listed", m[1])
		}
	}
	err := fs.WalkDir(static, vendorDir, func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && !slices.Contains(listed, name) {
			t.Errorf("%s is not listed", name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for name := range site().assets {
		if strings.Contains(name, "/vendor/") {
			t.Errorf("%s is held in memory", name)
		}
	}
	for _, name := range []string{"", "LIST", "nothing.js", "../app.mjs", "licences"} {
		if res := get(t, Handler(), http.MethodGet, vendorPath+name, nil); res.StatusCode != http.StatusNotFound {
			t.Errorf("%q: %d", name, res.StatusCode)
		}
	}
}
