package openapi

import (
	"cmp"
	"fmt"
	"html"
	"maps"
	"path"
	"slices"
	"strings"

	"outrider/mesh/lazyregexp"
	"outrider/node/internal/httpapi/httpd"
)

// Page returns the description as HTML that loads nothing else, with a curl command for each route.
func Page(routes httpd.Table) []byte {
	page := []byte(`<!doctype html><html lang="en"><meta name="viewport" content="width=device-width"><meta name="color-scheme" content="light dark">` +
		`<title>Outrider API</title><h1>Outrider API</h1><p>` + introduction + ` Tools read <a href="openapi.json">openapi.json</a>.` +
		`<p>In the commands, NODE is an address such as http://127.0.0.1:7480.<h2>Endpoints</h2>`)
	components := object{}
	for _, route := range sortedByPath(routes) {
		doc := docOf(route)
		page = fmt.Appendf(page, "\n<details><summary><code>%s</code> — %s</summary>%s<p>%s<ul><li>Query: %s<li>Request: %s<li>Response %d: %s</ul><p><code>%s</code></details>",
			route.Pattern, html.EscapeString(doc.Summary), textHTML(doc.Text), html.EscapeString(access(route)), cmp.Or(doc.Query, "none"),
			bodyHTML(schemas{components, true}, doc.Request), successStatus(doc), bodyHTML(schemas{components, false}, doc.Response), html.EscapeString(curl(route, doc)))
	}
	page = append(page, "<h2>Types</h2>"...)
	for _, name := range slices.Sorted(maps.Keys(components)) {
		page = fmt.Appendf(page, "\n<h3 id=%q>%[1]s</h3>%s", name, schemaHTML(components[name].(object)))
	}
	return page
}

var (
	codeSpan = lazyregexp.New("`([^`]+)`")
	boldSpan = lazyregexp.New(`\*\*([^*]+)\*\*`)
)

// textHTML converts the Markdown of httpd.Doc.Text.
func textHTML(text string) string {
	if text == "" {
		return ""
	}
	text = codeSpan().ReplaceAllString(html.EscapeString(text), "<code>$1</code>")
	text = boldSpan().ReplaceAllString(text, "<b>$1</b>")
	return "<p>" + strings.ReplaceAll(text, "\n\n", "<p>")
}

func bodyHTML(s schemas, body any) string {
	switch body := body.(type) {
	case nil:
		return "no body"
	case httpd.MediaType:
		return string(body)
	}
	return schemaHTML(s.content(body)["application/json"].(object)["schema"].(object))
}

func schemaHTML(schema object) string {
	if ref, ok := schema["$ref"].(string); ok {
		return fmt.Sprintf(`<a href="#%s">%[1]s</a>`, path.Base(ref))
	}
	if all, ok := schema["allOf"].([]object); ok {
		return schemaHTML(all[0]) + " or null"
	}
	if items, ok := schema["items"].(object); ok {
		return "array of " + schemaHTML(items)
	}
	properties, ok := schema["properties"].(object)
	if !ok {
		return fmt.Sprint(cmp.Or(schema["format"], schema["type"], "any"))
	}
	var list strings.Builder
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		fmt.Fprintf(&list, "<li><code>%s</code>: %s", name, schemaHTML(properties[name].(object)))
	}
	return "<ul>" + list.String() + "</ul>"
}

func curl(route httpd.Route, doc httpd.Doc) string {
	method, target, _ := strings.Cut(route.Pattern, " ")
	target = wildcard().ReplaceAllStringFunc(target, func(name string) string { return "$" + strings.ToUpper(name) })
	command := `curl "$NODE` + target + `" -H "Authorization: Bearer $TOKEN"`
	if route.Audience&^httpd.Admins == 0 && httpd.AdminScopes.Of(route.Pattern) == "" {
		command = `curl --unix-socket outrider.sock "http://outrider` + target + `"`
	}
	if method != "GET" {
		command += " -X " + method + " -H 'X-Outrider: 1'"
	}
	if kind, ok := doc.Request.(httpd.MediaType); ok {
		command += " -H 'Content-Type: " + string(kind) + "' --data-binary @FILE"
	} else if doc.Request != nil {
		command += " --json @request.json"
	}
	return command
}
