// Command api lists the public Go API of the module in the current folder, one fact per line. check.sh compares two such lists.
//
// The API is the exported names of the public packages, and the module's other types that those expose, with their constants.
package main

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"log"
	"os"
	"os/exec"
	"strings"
)

var (
	packages = importer.ForCompiler(token.NewFileSet(), "gc", openExportData)
	listed   = map[types.Object]bool{}
)

func main() {
	for _, path := range []string{"idlegrid/coordinator/client", "idlegrid/jobs/guest"} {
		for _, object := range exported(path) {
			list(object)
		}
	}
	for _, object := range exported("idlegrid/jobs") {
		if object.Name() == "KindOf" || object.Name() == "HintOf" { // The client's documentation names them for its errors.
			list(object)
		}
	}
}

func openExportData(path string) (io.ReadCloser, error) {
	command := exec.Command("go", "list", "-export", "-f", "{{.Export}}", path)
	command.Stderr = os.Stderr
	file, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("compile %s: %w", path, err)
	}
	return os.Open(strings.TrimSpace(string(file)))
}

func exported(path string) (objects []types.Object) {
	pkg, err := packages.Import(path)
	if err != nil {
		log.Fatal(err)
	}
	for _, name := range pkg.Scope().Names() {
		if token.IsExported(name) {
			objects = append(objects, pkg.Scope().Lookup(name))
		}
	}
	return objects
}

// list prints an object of this module once, and all that it exposes.
func list(object types.Object) {
	if listed[object] || object.Pkg() == nil || !strings.HasPrefix(object.Pkg().Path(), "idlegrid/") {
		return
	}
	listed[object] = true
	name := object.Pkg().Path() + "." + object.Name()
	switch object := object.(type) {
	case *types.Const:
		fmt.Println("const", name, describe(object.Type()), "=", object.Val().ExactString())
	case *types.Func:
		fmt.Println("func", name, describe(object.Type()))
	case *types.Var:
		fmt.Println("var", name, describe(object.Type()))
	case *types.TypeName:
		if object.IsAlias() {
			fmt.Println("type", name, "=", describe(types.Unalias(object.Type())))
		} else {
			listType(name, object)
		}
	}
}

// listType gives each field and method its own line, so that adding one changes no other line.
func listType(name string, object *types.TypeName) {
	t := object.Type()
	if fields, ok := t.Underlying().(*types.Struct); ok {
		fmt.Println("type", name, "struct")
		for field := range fields.Fields() {
			if field.Exported() || field.Embedded() {
				fmt.Println("field", name+"."+field.Name(), describe(field.Type()))
			}
		}
	} else {
		fmt.Println("type", name, describe(t.Underlying()))
	}
	if types.Comparable(t) {
		fmt.Println("comparable", name)
	}
	for _, receiver := range []types.Type{t, types.NewPointer(t)} {
		for method := range types.NewMethodSet(receiver).Methods() {
			if method.Obj().Exported() {
				fmt.Printf("method (%s).%s %s\n", receiver, method.Obj().Name(), describe(method.Type()))
			}
		}
	}
	for _, other := range exported(object.Pkg().Path()) {
		if _, ok := other.(*types.Const); ok && types.Identical(other.Type(), t) {
			list(other)
		}
	}
}

// describe returns a type without the names of parameters, and lists the named types in it.
func describe(t types.Type) string {
	switch t := t.(type) {
	case *types.Named:
		list(t.Obj())
		for argument := range t.TypeArgs().Types() {
			describe(argument)
		}
	case *types.Alias:
		list(t.Obj())
		return describe(t.Rhs())
	case *types.Signature:
		variadic := ""
		if t.Variadic() {
			variadic = "variadic "
		}
		return variadic + "func" + describe(t.Params()) + " " + describe(t.Results())
	case *types.Tuple:
		var parts []string
		for v := range t.Variables() {
			parts = append(parts, describe(v.Type()))
		}
		return "(" + strings.Join(parts, ", ") + ")"
	case *types.Struct:
		for field := range t.Fields() {
			describe(field.Type())
		}
	case *types.Interface:
		for method := range t.Methods() {
			describe(method.Type())
		}
	case *types.Map:
		describe(t.Key())
		describe(t.Elem())
	case interface{ Elem() types.Type }: // a pointer, slice, array or channel
		describe(t.Elem())
	}
	return t.String()
}
