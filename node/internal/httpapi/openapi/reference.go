package openapi

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"outrider/mesh/lazyregexp"
	"outrider/node/internal/httpapi/httpd"
)

// generatedBlock matches a generated part of API.md. Its first group lists path prefixes.
var generatedBlock = lazyregexp.New(`(?s)<!-- generated: ([^\n]+) -->\n.*?<!-- end -->\n`)

// UpdateReference returns the text of API.md with its generated blocks rewritten. A block is
//
//	<!-- generated: /v1/files /v1/photos -->
//	<!-- end -->
//
// and gets a table of the routes under those paths, followed by their texts. A route belongs
// to the block with its longest prefix. It is an error if a route has no block, or if a
// prefix has no route.
func UpdateReference(text string, routes httpd.Table) (string, error) {
	blockOf := map[string]string{} // by prefix: the block's list of prefixes
	for _, m := range generatedBlock().FindAllStringSubmatch(text, -1) {
		for prefix := range strings.FieldsSeq(m[1]) {
			blockOf[prefix] = m[1]
		}
	}
	var errs []error
	blocks, used := map[string]httpd.Table{}, map[string]bool{}
	for _, route := range sortedByPath(routes) {
		prefix := pathOf(route)
		for prefix != "" && blockOf[prefix] == "" {
			prefix = prefix[:strings.LastIndex(prefix, "/")]
		}
		if prefix == "" {
			errs = append(errs, fmt.Errorf("no <!-- generated: --> line lists a prefix of %s", route.Pattern))
		}
		used[prefix] = true
		blocks[blockOf[prefix]] = append(blocks[blockOf[prefix]], route)
	}
	for prefix := range blockOf {
		if !used[prefix] {
			errs = append(errs, fmt.Errorf("the prefix %s has no route", prefix))
		}
	}
	return generatedBlock().ReplaceAllStringFunc(text, func(block string) string {
		prefixes := generatedBlock().FindStringSubmatch(block)[1]
		return "<!-- generated: " + prefixes + " -->\n\n" + markdown(blocks[prefixes]) + "\n<!-- end -->\n"
	}), errors.Join(errs...)
}

func pathOf(route httpd.Route) string {
	_, path, _ := strings.Cut(route.Pattern, " ")
	return path
}

// sortedByPath returns the routes in order of path, and those of one path in the order below.
func sortedByPath(routes httpd.Table) httpd.Table {
	methods := []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete, http.MethodOptions}
	rank := func(route httpd.Route) int {
		method, _, _ := strings.Cut(route.Pattern, " ")
		return slices.Index(methods, method)
	}
	return slices.SortedFunc(slices.Values(routes), func(a, b httpd.Route) int {
		return cmp.Or(cmp.Compare(pathOf(a), pathOf(b)), cmp.Compare(rank(a), rank(b)))
	})
}

// markdown returns a table of the routes, and a section for each route that has a text.
func markdown(routes httpd.Table) string {
	var table, sections strings.Builder
	table.WriteString("| Endpoint | Purpose | Callers | Request | Response |\n|---|---|---|---|---|\n")
	for _, route := range routes {
		doc := docOf(route)
		callers := strings.NewReplacer(httpd.Users.String(), "all users", httpd.Public.String(), "public").Replace(route.Audience.String())
		fmt.Fprintf(&table, "| `%s` | %s | %s | %s | %s |\n", route.Pattern, doc.Summary, callers, requestCell(doc), responseCell(doc))
		if doc.Text != "" {
			fmt.Fprintf(&sections, "\n### %s\n\n%s\n", route.Pattern, wrap(doc.Text))
		}
	}
	return table.String() + sections.String()
}

func requestCell(doc httpd.Doc) string {
	var parts []string
	if doc.Request != nil {
		parts = append(parts, bodyName(doc.Request))
	}
	if doc.Query != "" {
		parts = append(parts, "query `"+strings.Join(strings.Fields(doc.Query), "`, `")+"`")
	}
	if doc.Idempotent {
		parts = append(parts, "repeatable")
	}
	return strings.Join(parts, "; ")
}

func responseCell(doc httpd.Doc) string {
	cell := fmt.Sprint(successStatus(doc))
	if doc.Response != nil {
		cell += " " + bodyName(doc.Response)
	}
	if doc.Progress != nil {
		cell += ", 200 " + bodyName(doc.Progress)
	}
	if doc.OtherStatus != 0 {
		cell += fmt.Sprintf(" or %d", doc.OtherStatus)
	}
	return cell
}

// bodyName returns the media type of a body, the name of its schema, or "JSON" if it has neither.
func bodyName(body any) string {
	switch body := body.(type) {
	case httpd.MediaType:
		return "`" + string(body) + "`"
	case httpd.Fields:
		return "JSON"
	}
	if t := reflect.TypeOf(body); t.Name() != "" {
		return schemaName(t)
	}
	return "JSON"
}

// wrap breaks the lines of text at spaces, so that they have at most 120 bytes where possible.
func wrap(text string) string {
	const width = 120
	lines := strings.Split(text, "\n")
	var out []string
	for _, line := range lines {
		for len(line) > width {
			space := strings.LastIndex(line[:width+1], " ")
			if space < 0 {
				break
			}
			out = append(out, line[:space])
			line = line[space+1:]
		}
		out = append(out, line)
	}
	return strings.Join(out, "\n")
}
