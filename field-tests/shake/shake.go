package main

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"hash/crc32"
	"slices"
	"strings"
)

const stopPackage = "outrider/field-tests/shake/stop"

// syncCalls are the names of the functions and methods that synchronize goroutines.
var syncCalls = []string{"close", "cancel", "Lock", "RLock", "Unlock", "RUnlock", "Go", "Wait", "Done", "Store", "Swap", "CompareAndSwap", "Close", "Broadcast", "Signal"}

// shake returns src with a possible pause before and after each statement that synchronizes
// goroutines, or nil if it has none. In a test file it adds one before every statement.
func shake(path string, src []byte) ([]byte, error) {
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, path, src, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	test := strings.HasSuffix(path, "_test.go")
	put := map[int]string{}
	stop := func(at token.Pos, how string) {
		offset := fset.Position(at).Offset
		put[offset] += fmt.Sprintf("%s_stop.Maybe(%d);", how, uint16(crc32.ChecksumIEEE(fmt.Append(nil, path, offset))))
	}
	block := func(list []ast.Stmt, afterSync bool) {
		for _, s := range list {
			switch s := s.(type) {
			case *ast.CaseClause, *ast.CommClause:
				continue
			case *ast.DeferStmt:
				if synchronizes(s) {
					stop(s.Pos(), "defer ")
				}
			}
			isSync := synchronizes(s)
			if test || afterSync || isSync {
				stop(s.Pos(), "")
			}
			afterSync = isSync
		}
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BlockStmt:
			block(n.List, false)
		case *ast.CaseClause:
			block(n.Body, false)
		case *ast.CommClause:
			block(n.Body, true)
		}
		return true
	})
	if len(put) == 0 {
		return nil, nil
	}
	put[fset.Position(file.Name.End()).Offset] = fmt.Sprintf("; import _stop %q", stopPackage)
	var out bytes.Buffer
	for i, c := range src {
		out.WriteString(put[i])
		out.WriteByte(c)
	}
	return out.Bytes(), nil
}

// synchronizes reports whether s itself, not a block within it, starts or communicates with
// another goroutine.
func synchronizes(s ast.Stmt) (found bool) {
	ast.Inspect(s, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BlockStmt:
			return false
		case *ast.GoStmt, *ast.SendStmt, *ast.SelectStmt:
			found = true
		case *ast.UnaryExpr:
			found = found || n.Op == token.ARROW
		case *ast.CallExpr:
			name, _ := n.Fun.(*ast.Ident)
			if sel, ok := n.Fun.(*ast.SelectorExpr); ok {
				name = sel.Sel
			}
			found = found || name != nil && slices.Contains(syncCalls, name.Name)
		}
		return !found
	})
	return found
}
