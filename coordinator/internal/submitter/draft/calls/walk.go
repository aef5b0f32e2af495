package calls

import (
	"slices"

	"mvdan.cc/sh/v3/syntax"
)

func (r *reader) readCode(script string) { r.walkAll(r.parse(script)) }

func (r *reader) walkAll(statements []*syntax.Stmt) {
	for _, statement := range statements {
		r.walk(statement)
	}
}

// walk reads a node in the order in which a shell runs it.
func (r *reader) walk(node syntax.Node) {
	if !r.spend(1) {
		return
	}
	r.ancestors = append(r.ancestors, node)
	if r.text != nil {
		r.describe(node)
	}
	r.visit(node)
	r.ancestors = r.ancestors[:len(r.ancestors)-1]
}

func (r *reader) walkChildren(node syntax.Node) {
	syntax.Walk(node, func(child syntax.Node) bool {
		if child != nil && child != node {
			r.walk(child)
		}
		return child == node
	})
}

func (r *reader) visit(node syntax.Node) {
	switch node := node.(type) {
	case *syntax.Lit:
	case *syntax.Stmt:
		r.visitStatement(node)
	case *syntax.CallExpr:
		r.visitCall(node)
	case *syntax.DeclClause:
		r.visitDeclaration(node)
	case *syntax.FuncDecl:
		if node.Name != nil {
			r.bind(binding{name: node.Name.Value + "()", value: r.file, function: node})
		}
	case *syntax.Subshell, *syntax.CmdSubst, *syntax.ProcSubst:
		r.inSubshell(func() { r.walkChildren(node) })
	case *syntax.BinaryCmd:
		r.visitBinary(node)
	case *syntax.IfClause:
		r.walkAll(node.Cond)
		r.inBranches(func() { r.walkAll(node.Then) }, func() {
			if node.Else != nil {
				r.walk(node.Else)
			}
		})
	case *syntax.CaseClause:
		r.walk(node.Word)
		var branches []func()
		for _, item := range node.Items {
			branches = append(branches, func() { r.walk(item) })
		}
		r.inBranches(branches...)
	case *syntax.WhileClause:
		r.inLoop(func() { r.walkChildren(node) })
	case *syntax.ForClause:
		r.visitFor(node)
	case *syntax.ArithmExp, *syntax.ArithmCmd, *syntax.LetClause, *syntax.CStyleLoop:
		r.visitArithmetic(node)
	default:
		r.walkChildren(node)
	}
}

func (r *reader) visitStatement(s *syntax.Stmt) {
	outer := r.stdin
	for _, redirect := range s.Redirs {
		switch {
		case redirect.N != nil:
		case redirect.Op == syntax.RdrIn:
			r.stdin = invocation{source: fromScript, text: r.value(redirect.Word)}
		case redirect.Op == syntax.WordHdoc:
			r.stdin = invocation{source: fromCode, text: r.value(redirect.Word)}
		case redirect.Hdoc != nil:
			r.stdin = invocation{source: fromCode, text: r.hereDocument(redirect)}
		case redirect.Op == syntax.RdrOut:
			r.recordOutput(r.value(redirect.Word))
		}
	}
	r.walkChildren(s)
	r.stdin = outer
}

func isPipe(c *syntax.BinaryCmd) bool { return c.Op == syntax.Pipe || c.Op == syntax.PipeAll }

func (r *reader) visitBinary(c *syntax.BinaryCmd) {
	if isPipe(c) {
		r.inSubshell(func() { r.walk(c.X) })
		r.inSubshell(func() {
			r.stdin = invocation{source: fromScript, text: Unknown}
			r.walk(c.Y)
		})
		return
	}
	first, rest := c.X, []*syntax.Stmt{c.Y} // In a && b && c, the command c runs only after b.
	for {
		inner, isBinary := first.Cmd.(*syntax.BinaryCmd)
		if !isBinary || inner.Op != c.Op {
			break
		}
		first, rest = inner.X, append(rest, inner.Y)
	}
	slices.Reverse(rest)
	r.walk(first)
	r.inBranches(func() { r.walkAll(rest) })
}

// inLoop reads the body of a loop. It reads the body again if later rounds start with other values.
func (r *reader) inLoop(read func()) {
	if r.inBranches(read) {
		r.inBranches(read)
	}
}

func (r *reader) visitFor(loop *syntax.ForClause) {
	r.walk(loop.Loop)
	iterator, hasItems := loop.Loop.(*syntax.WordIter)
	if !hasItems {
		r.inLoop(func() { r.walkAll(loop.Do) })
		return
	}
	items, rounds := r.args[1:], &memo{}
	if iterator.InPos.IsValid() {
		items = r.fields(iterator.Items)
	}
	if len(items) == 0 && r.text != nil {
		items = []string{Unknown}
	}
	r.forget(iterator.Name.Value)
	for _, item := range items {
		r.once(rounds, []string{item}, func(placeholders []string) {
			r.inLoop(func() {
				r.bind(binding{name: iterator.Name.Value, value: placeholders[0]})
				r.walkAll(loop.Do)
			})
		})
	}
}

// visitArithmetic assumes that an expression reads and changes each variable that it names.
func (r *reader) visitArithmetic(node syntax.Node) {
	r.walkChildren(node)
	r.inspect(node, func(part syntax.Node) {
		if name, ok := part.(*syntax.Lit); ok && r.lookup(name.Value) != nil {
			r.forget(name.Value)
		}
	})
}

// inspect calls visit for all nodes of a tree, without running them.
func (r *reader) inspect(root syntax.Node, visit func(syntax.Node)) {
	depth := 0
	syntax.Walk(root, func(node syntax.Node) bool {
		switch {
		case node == nil:
			depth--
		case depth < maxTreeDepth && r.spend(1):
			depth++
			visit(node)
			return true
		}
		return false
	})
}

// visitCall reads a simple command. The assignments before its name apply only to it, and not to the expansion of its words.
func (r *reader) visitCall(call *syntax.CallExpr) {
	for _, word := range call.Args {
		if literal(word) == "" {
			r.walk(word)
		}
	}
	words, before, hasProgram := r.fields(call.Args), r.bindings, len(call.Args) > 0
	for _, a := range call.Assigns {
		r.assign(a, binding{isExported: hasProgram, isLocal: hasProgram})
	}
	if r.text != nil {
		r.describeCommand(call.Args)
	}
	r.command = call
	r.runCommand(words)
	if hasProgram && len(call.Assigns) > 0 {
		r.restoreLocals(before)
	}
}

// assign reads an assignment. b has the attributes of the variable.
func (r *reader) assign(a *syntax.Assign, b binding) {
	if r.walk(a); a.Name == nil {
		return
	}
	if b.name, b.value = a.Name.Value, r.value(a.Value); a.Index != nil || a.Array != nil {
		b.value = Unknown
	} else if old := r.lookup(b.name); a.Append && old != nil && r.spendOn(old.value) {
		b.value = old.value + b.value
	}
	r.bind(b)
}

func (r *reader) visitDeclaration(d *syntax.DeclClause) {
	attributes, suffix := binding{isExported: d.Variant.Value == "export", isLocal: d.Variant.Value == "local"}, ""
	for _, a := range d.Assigns { // as in A=$(command) export B
		r.walk(a)
	}
	for _, a := range d.Args {
		switch {
		case a.Name == nil:
			r.walk(a)
			option := r.value(a.Value)
			attributes.isExported = attributes.isExported || isListed(option, "-x -fx -xf -rx")
			if isListed(option, "-f -fx -xf") {
				suffix = "()"
			}
		case !a.Naked || attributes.isLocal:
			r.assign(a, attributes)
		case attributes.isExported:
			if b := r.lookup(a.Name.Value + suffix); b != nil {
				r.bind(binding{name: b.name, value: b.value, function: b.function, isExported: true})
			}
		}
	}
}
