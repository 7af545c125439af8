// Package openapi describes a route table in three forms: OpenAPI 3.0 ([Document]), a web page
// ([Page]), and the endpoints of API.md ([UpdateReference]).
//
// Everything comes from the routes: paths, audiences, policy options and scopes, the text of
// each [httpd.Doc], and schemas from the Go types of its bodies.
package openapi

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"outrider/mesh/lazyregexp"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

const introduction = "The HTTP API of an Outrider node, on its web addresses and its Unix socket. " +
	"Ignore response fields that you do not know. API.md, installed with the node, explains the shared objects and error codes."

// Document returns the description of the routes, to be encoded as JSON.
func Document(routes httpd.Table, version string) any {
	paths, components := map[string]object{}, object{}
	for _, route := range routes {
		method, path, _ := strings.Cut(route.Pattern, " ")
		if paths[path] == nil {
			paths[path] = object{}
		}
		paths[path][strings.ToLower(method)] = describe(route, components)
	}
	return object{
		"openapi": "3.0.3",
		"info":    object{"title": "Outrider", "version": version, "description": introduction},
		"paths":   paths,
		"components": object{
			"schemas":   components,
			"responses": object{"Error": object{"description": "An error", "content": schemas{components: components}.content(wire.Failed{})}},
			"securitySchemes": object{
				"bearer": object{"type": "http", "scheme": "bearer", "description": "An API token, or the token of a login or camera"},
			},
		},
	}
}

// docOf returns the route's Doc, which is empty if the route was not described.
func docOf(route httpd.Route) httpd.Doc {
	if route.Doc == nil {
		return httpd.Doc{}
	}
	return *route.Doc
}

var (
	wildcard = lazyregexp.New(`\{(\w+)\}`)
	word     = lazyregexp.New(`[a-z0-9]+`)
)

func describe(route httpd.Route, components object) object {
	doc := docOf(route)
	words := slices.Delete(word().FindAllString(strings.ToLower(route.Pattern), -1), 1, 2) // without v1
	security := []object{{"bearer": []string{}}}
	if route.Audience.Has(httpd.Public) {
		security = append(security, object{})
	}
	out := object{
		"operationId": strings.Join(words, "_"), "tags": words[1:2], "summary": doc.Summary, "description": strings.TrimSpace(doc.Text + "\n\n" + access(route)),
		"security": security, "parameters": parameters(route, doc), "responses": responses(doc, schemas{components: components}),
	}
	if doc.Request != nil {
		out["requestBody"] = object{"content": schemas{components, true}.content(doc.Request)}
	}
	return out
}

func access(route httpd.Route) string {
	text := "Audience: " + route.Audience.String() + "."
	if scope := httpd.UserScopes.Of(route.Pattern); scope != "" {
		text += " Scope of a user's API token: " + scope + "."
	}
	if scope := httpd.AdminScopes.Of(route.Pattern); scope != "" {
		text += " Scope of an admin's API token: " + scope + "."
	}
	for _, s := range route.Switches {
		if !s.PerItem {
			text += " Needs the policy option " + s.Name + "."
		}
	}
	return text
}

func parameters(route httpd.Route, doc httpd.Doc) []object {
	list := []object{}
	text := object{"type": "string"}
	one := object{"type": "string", "enum": []string{"1"}}
	header := func(name, description string, schema object) {
		list = append(list, object{"name": name, "in": "header", "description": description, "schema": schema})
	}
	for _, m := range wildcard().FindAllStringSubmatch(route.Pattern, -1) {
		list = append(list, object{"name": m[1], "in": "path", "required": true, "schema": text})
	}
	for name := range strings.FieldsSeq(doc.Query) {
		list = append(list, object{"name": name, "in": "query", "schema": text})
	}
	if doc.Idempotent {
		header("Idempotency-Key", "Makes the request safe to repeat", text)
	}
	if !strings.HasPrefix(route.Pattern, "GET ") {
		header("X-Outrider", "Required, except on the socket or with an API token", one)
	} else if route.Audience.Has(httpd.Users) {
		header(wire.RoomsHeader, "Includes groups and rooms in lists", one)
	}
	return list
}

func successStatus(doc httpd.Doc) int {
	if doc.Response == nil {
		return cmp.Or(doc.Status, http.StatusNoContent)
	}
	return cmp.Or(doc.Status, http.StatusOK)
}

func responses(doc httpd.Doc, s schemas) object {
	failure := object{"$ref": "#/components/responses/Error"}
	all := object{"4XX": failure, "5XX": failure}
	add := func(status int, body any) {
		response := object{"description": http.StatusText(status)}
		if body != nil && status != http.StatusNoContent {
			response["content"] = s.content(body)
		}
		all[strconv.Itoa(status)] = response
	}
	add(successStatus(doc), doc.Response)
	if doc.OtherStatus != 0 {
		add(doc.OtherStatus, doc.Response)
	}
	if doc.Progress != nil {
		add(http.StatusOK, doc.Progress)
	}
	return all
}
