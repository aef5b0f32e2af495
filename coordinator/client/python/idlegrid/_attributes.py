"""Finds the attributes of local modules that importing those modules on a PC would not reproduce.

An attribute has changed if it differs from the literal or function in the module's source, or if the source does not define it.
The source does not show the value of any other attribute. A PC reports a digest of those after its own import, so that values which
may come from environment variables never leave this machine.

A changed attribute is sent only if the code mentions its name. Text may be a secret, so it is never sent with a public job.
"""

import ast
import functools
import os
import re
import sys
from collections import Counter
from collections.abc import Container, Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from types import BuiltinMethodType, FunctionType, MethodType, ModuleType
from typing import Any

from ._contents import texts_in
from ._imports import parse_module
from ._lazy import dumps
from ._runner_state import LAZY_IMPORT
from ._state import is_generator

# Shorter values of variables also occur in data by chance.
MIN_SECRET_LENGTH = 8
_MUTATORS = ("add", "append", "extend", "insert", "setdefault", "update")
_FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda)


@dataclass
class Attributes:
    changed: list[tuple[str, str, object]] = field(default_factory=list)  # the module, name and value
    unsendable: list[str] = field(default_factory=list)  # changed too
    unmentioned: list[str] = field(default_factory=list)  # changed, but the code does not mention them
    private: list[str] = field(default_factory=list)  # changed, but they have text and the job is public
    computed: dict[str, list[str]] = field(default_factory=dict)  # the other names of each module
    unused: set[str] = field(default_factory=set)  # those of them that the code does not mention, as module.name
    generators: list[str] = field(default_factory=list)  # random generators that start in the same state in every unit


@dataclass
class _Source:
    """What a module's source shows about its global names."""

    bound: Counter[str] = field(default_factory=Counter)
    literals: dict[str, object] = field(default_factory=dict)
    functions: set[str] = field(default_factory=set)
    imported: dict[str, str] = field(default_factory=dict)  # the name in the other module
    unseeded: set[str] = field(default_factory=set)  # the results of calls without arguments
    unseeded_members: set[str] = field(default_factory=set)  # the same for the attributes of classes and instances
    mentioned: set[str] = field(default_factory=set)  # the names and attributes that it reads or imports, and its strings
    binds_dynamically: bool = False


def find_attributes(modules: dict[str, Path], sent_variables: Container[str], pickled_names: set[str], is_public: bool) -> Attributes:
    """Examine those of the modules that this process has imported. pickled_names are the names that pickled functions mention."""
    found, aliases = Attributes(), []
    sources = {module: _analyze(path, path.stat().st_mtime_ns) for module, path in sorted(modules.items())}
    mentions = [pickled_names, *(source.mentioned for source in sources.values())]
    unseeded_members = {name for source in sources.values() for name in source.unseeded_members}
    for module, source in sources.items():
        if module not in sys.modules:
            continue
        namespace = vars(sys.modules[module])
        found.computed[module] = []
        for name, value in list(namespace.items()):
            if name.startswith("__") or issubclass(type(value), ModuleType) or type(value) is LAZY_IMPORT:
                continue
            changed = _has_changed(source, namespace, name)
            if _draws_numbers(value, namespace):
                if changed or name not in source.unseeded and name not in source.imported:
                    found.generators.append(f"{module}.{name}")
            elif changed or name not in source.imported:
                found.generators += [f"{module}.{name}.{member}" for member, part in _members(value)
                                     if _draws_numbers(part, namespace) and (changed or member not in unseeded_members)
                                     and not _is_in(part, namespace)]
            is_mentioned = any(name in names for names in mentions)
            if changed and not is_mentioned:
                found.unmentioned.append(f"{module}.{name}")
            elif changed and not _can_send(value, sent_variables):
                found.unsendable.append(f"{module}.{name}")
            elif changed and is_public and _has_new_text(value, source.literals.get(name)):
                found.private.append(f"{module}.{name}")
            elif changed:
                found.changed.append((module, name, value))
            elif changed is None and not re.search("(?i)cache|memo(?!ry)", name):
                found.computed[module].append(name)
                found.unused.update([] if is_mentioned else [f"{module}.{name}"])
                aliases += [(module, name, value, source.imported[name])] if name in source.imported else []
    originals = {(name, id(value)) for _, name, value in found.changed}
    found.changed += [(module, name, value) for module, name, value, original in aliases if (original, id(value)) in originals]
    return found


def _draws_numbers(value: Any, namespace: dict[str, Any]) -> bool:
    """Report whether value is a generator, or a method of one that has no name of its own in the namespace."""
    if type(value) in (MethodType, BuiltinMethodType):
        return is_generator(value.__self__) and not _is_in(value.__self__, namespace)
    return is_generator(value)


def _is_in(value: object, namespace: dict[str, Any]) -> bool:
    return any(value is other for other in list(namespace.values()))


def _members(value: Any) -> list[tuple[str, object]]:
    """Return the attributes of a class, an instance, or a method's instance. This bypasses __getattr__, which may load something."""
    owner = value.__self__ if type(value) is MethodType else value
    if is_generator(owner):
        return []
    try:
        return list((vars(owner) if issubclass(type(owner), type) else object.__getattribute__(owner, "__dict__")).items())
    except (AttributeError, TypeError):  # It has no attributes of its own.
        return []


def _has_changed(source: _Source, namespace: dict[str, Any], name: str) -> bool | None:
    """Return None if the source does not decide that."""
    value = namespace[name]
    if name in source.literals:
        return not _is_same(source.literals[name], value)
    if name in source.functions:
        return not (type(value) is FunctionType and value.__globals__ is namespace and value.__name__ == name)
    if name in source.bound or source.binds_dynamically:
        return None
    # A reloaded module keeps the definitions that were removed from its source.
    return not (issubclass(type(value), (type, FunctionType)) and value.__module__ == namespace["__name__"])


def _is_same(literal: Any, value: Any) -> bool:
    if type(literal) is not type(value):
        return False
    if isinstance(literal, (list, tuple, dict)):
        parts = (literal.items(), value.items()) if isinstance(literal, dict) else (literal, value)
        return len(literal) == len(value) and all(map(_is_same, *parts))
    return bool(literal == value)


def _has_new_text(value: object, literal: object) -> bool:
    """The text of the literal, such as a dictionary's keys, is sent with the source anyway."""
    known = set(texts_in(literal))
    return any(text not in known for text in texts_in(value))


def _can_send(value: object, sent_variables: Container[str]) -> bool:
    try:
        data = dumps(value)
    except Exception:  # The caller names the attribute instead.
        return False
    secrets = (text for name, text in os.environ.items() if len(text) >= MIN_SECRET_LENGTH and name not in sent_variables)
    return not any(os.fsencode(text) in data for text in secrets if not os.path.isdir(text))


@functools.lru_cache(maxsize=4096)
def _analyze(path: Path, modified: int) -> _Source:
    """modified is part of the cache's key."""
    tree, source = parse_module(path, modified), _Source()
    at_import = list(_outside_functions(tree.body))
    for node in at_import:
        if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
            source.bound[node.id] += 1
        elif isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)):
            source.bound[node.name] += 1
        elif isinstance(node, ast.alias):
            source.bound[name := node.asname or node.name.partition(".")[0]] += 1
            source.imported[name] = node.name
    source.mentioned = set(_mentioned_names(tree))
    members = list(_member_assignments(tree))
    source.unseeded_members = {name for name, _ in members} - {name for name, value in members if not _is_unseeded(value)}
    written_later = set(_written_in_place(ast.walk(tree)))
    source.binds_dynamically = "*" in source.bound or any(
        isinstance(node, ast.Name) and node.id in ("globals", "locals", "vars", "setattr", "exec") for node in ast.walk(tree))
    source.bound.update(_written_in_place(at_import))
    for statement in tree.body:
        if isinstance(statement, ast.FunctionDef) and not statement.decorator_list and source.bound[statement.name] == 1:
            source.functions.add(statement.name)
        elif isinstance(statement, (ast.Assign, ast.AnnAssign)) and statement.value is not None:
            for target in statement.targets if isinstance(statement, ast.Assign) else [statement.target]:
                if isinstance(target, ast.Name) and source.bound[target.id] == 1:
                    _add_assignment(source, target.id, statement.value, target.id in written_later)
    source.bound.update(written_later)
    return source


def _mentioned_names(tree: ast.AST) -> Iterator[str]:
    for node in ast.walk(tree):
        if isinstance(node, (ast.Name, ast.Attribute)) and isinstance(node.ctx, ast.Load):
            yield node.id if isinstance(node, ast.Name) else node.attr
        elif isinstance(node, ast.AugAssign) and isinstance(node.target, (ast.Name, ast.Attribute)):
            yield node.target.id if isinstance(node.target, ast.Name) else node.target.attr
        elif isinstance(node, ast.alias):
            yield node.name
        elif isinstance(node, ast.Constant) and isinstance(node.value, str):  # as in getattr(settings, "RATE")
            yield node.value


def _member_assignments(tree: ast.AST) -> Iterator[tuple[str, ast.expr]]:
    """Yield the name and value of each assignment to an attribute, or in the body of a class."""
    in_classes = {statement for node in ast.walk(tree) if isinstance(node, ast.ClassDef) for statement in node.body}
    for node in ast.walk(tree):
        if isinstance(node, (ast.Assign, ast.AnnAssign)) and node.value is not None:
            for target in node.targets if isinstance(node, ast.Assign) else [node.target]:
                if isinstance(target, ast.Attribute):
                    yield target.attr, node.value
                elif isinstance(target, ast.Name) and node in in_classes:
                    yield target.id, node.value


def _is_unseeded(expression: ast.expr) -> bool:
    """Report whether an expression is a call without arguments, or a method of its result, such as Random().random."""
    call = expression.value if isinstance(expression, ast.Attribute) else expression
    return isinstance(call, ast.Call) and not call.args and not call.keywords


def _add_assignment(source: _Source, name: str, expression: ast.expr, is_written_later: bool) -> None:
    if _is_unseeded(expression):
        source.unseeded.add(name)
    try:
        value = ast.literal_eval(expression)
    except (ValueError, TypeError):  # It is computed.
        return
    # What a module fills in by itself, such as a registry, a connection or a login, is not a setting.
    if not (is_written_later and value in (None, "", [], {}, set())):
        source.literals[name] = value


def _outside_functions(nodes: Iterable[ast.AST]) -> Iterator[ast.AST]:
    """Walk the code that runs in the module's own namespace."""
    todo = list(nodes)
    while todo:
        yield (node := todo.pop())
        if not isinstance(node, (*_FUNCTIONS, ast.ClassDef)):
            todo += ast.iter_child_nodes(node)


def _written_in_place(nodes: Iterable[ast.AST]) -> Iterator[str]:
    """Yield the names that are declared global, or whose items are changed."""
    for node in nodes:
        if isinstance(node, ast.Global):
            yield from node.names
        elif (isinstance(node, ast.Subscript) and isinstance(node.ctx, ast.Store)
              or isinstance(node, ast.Attribute) and node.attr in _MUTATORS):
            base = node.value
            while isinstance(base, ast.Subscript):
                base = base.value
            if isinstance(base, ast.Name):
                yield base.id
