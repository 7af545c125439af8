package main

import (
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"regexp"
)

var (
	routePattern = regexp.MustCompile(`^(GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS) /\S*$`)
	wildcardName = regexp.MustCompile(`\{\w+`)
)

// routes lists the patterns for an http.ServeMux that the product's sources spell.
// Of a pattern that is put together at run time it has the constant beginning.
func (m *module) routes() (lines []string) {
	for path, files := range m.syntax {
		for _, f := range files {
			ast.Inspect(f, func(n ast.Node) bool {
				s, ok := constantString(m.packages[path].Scope(), n)
				if ok && routePattern.MatchString(s) {
					lines = append(lines, wildcardName.ReplaceAllString(s, "{"))
				}
				return !ok
			})
		}
	}
	return lines
}

// constantString evaluates a sum of string literals and constants of the package.
func constantString(scope *types.Scope, n ast.Node) (string, bool) {
	switch n := n.(type) {
	case *ast.BasicLit:
		if n.Kind == token.STRING {
			return constant.StringVal(constant.MakeFromLiteral(n.Value, n.Kind, 0)), true
		}
	case *ast.Ident:
		if c, ok := scope.Lookup(n.Name).(*types.Const); ok && c.Val().Kind() == constant.String {
			return constant.StringVal(c.Val()), true
		}
	case *ast.BinaryExpr:
		x, okX := constantString(scope, n.X)
		y, okY := constantString(scope, n.Y)
		return x + y, okX && okY && n.Op == token.ADD
	}
	return "", false
}
