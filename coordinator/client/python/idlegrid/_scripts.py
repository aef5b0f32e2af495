"""Recovers the source of the code that calls run, so that the files and variables which it mentions can be found."""

import ast
import copy
import functools
import linecache
import os
import re
from collections.abc import Iterator
from pathlib import Path
from types import CellType, CodeType, FunctionType
from typing import NamedTuple

from ._files import is_record, looks_like_path, strings_in
from ._imports import parse_module

MAX_NAME_LENGTH = 300


class Script(NamedTuple):
    name: str
    text: str
    words: frozenset[str]  # the parts between slashes of its strings
    version: int = 0  # changes with the code, but not with the values of its variables; 0 if the text stands for values only
    variables: frozenset[tuple[str, str]] = frozenset()  # the names and values of a function's string variables


@functools.lru_cache(maxsize=4096)
def script_of_module(path: Path, name: str, modified: int) -> Script:
    return _script(name, parse_module(path, modified), hash((path, modified)))


def script_of_function(function: FunctionType) -> tuple[Script, set[str]]:
    """Return the function alone, because the rest of its file runs here. The values of its variables replace their names.

    The set has the strings of its variables that the script lacks.
    """
    code = function.__code__
    variables = {name: function.__globals__[name] for name in _names_in(code) if name in function.__globals__ and name != "__file__"}
    variables |= {name: cell.cell_contents for name, cell in zip(code.co_freevars, function.__closure__ or ()) if not _is_empty(cell)}
    literals, others, strings = [], set(), set()
    for name, value in sorted(variables.items()):
        if isinstance(value, str) and len(value) <= MAX_NAME_LENGTH:
            literals.append((name, repr(str(value))))
        elif isinstance(value, Path) and os.path.abspath(value) == os.getcwd():
            literals.append((name, "Path('.')"))
        elif isinstance(value, (list, tuple, dict)):
            strings |= (found := strings_in(value))
            others |= {text for text in found if looks_like_path(text) or text.isupper()}  # files and variables
        elif isinstance(value, str) or is_record(type(value)):
            strings |= strings_in(value)
    script = _script_of_code(code, code.co_filename, tuple(literals), frozenset(others))
    texts = frozenset((name, str.__str__(value)) for name, value in variables.items() if isinstance(value, str))
    return script._replace(variables=texts), strings - others


def _is_empty(cell: CellType) -> bool:
    try:
        cell.cell_contents
    except ValueError:
        return True
    return False


def _nested(code: CodeType) -> Iterator[CodeType]:
    yield code
    for constant in code.co_consts:
        yield from _nested(constant) if isinstance(constant, CodeType) else ()


def _names_in(code: CodeType) -> set[str]:
    return {name for part in _nested(code) for name in part.co_names}


@functools.lru_cache(maxsize=1024)
def _script_of_code(code: CodeType, filename: str, literals: tuple[tuple[str, str], ...], others: frozenset[str]) -> Script:
    definitions = _definitions("".join(linecache.getlines(filename))).get((code.co_firstlineno, code.co_name))
    lines = [f"open({text!r})" for text in sorted(others)]
    if not definitions:  # Without the source, only the strings are known.
        strings = [repr(c) for part in _nested(code) for c in part.co_consts if isinstance(c, str)] + [text for _, text in literals]
        if _names_in(code) & {"environb", "getenvb"}:
            lines += [f"os.getenvb({c!r})" for part in _nested(code) for c in part.co_consts if isinstance(c, bytes)]
        calls = ["open", "os.getenv"] if _names_in(code) & {"environ", "getenv"} else ["open"]
        lines += [f"{call}({text})" for text in strings for call in calls]
    body = [_Substitution(dict(literals)).visit(copy.deepcopy(node)) for node in definitions or ()]
    return _script(code.co_name, ast.Module(body + ast.parse("\n".join(lines)).body, []), hash(code))


@functools.lru_cache(maxsize=16)
def _definitions(source: str) -> dict[tuple[int, str], list[ast.AST]]:
    """Return the functions in a source by their first line and name."""
    try:
        tree = ast.parse(source)
    except (SyntaxError, ValueError):  # The file is being edited, or is a notebook's cell with special commands.
        return {}
    found: dict[tuple[int, str], list[ast.AST]] = {}
    for node in ast.walk(tree):
        if isinstance(node, ast.Lambda):
            found.setdefault((node.lineno, "<lambda>"), []).append(ast.Expr(node))
        elif isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)):
            found[min(part.lineno for part in [node, *node.decorator_list]), node.name] = [node]
    return found


class _Substitution(ast.NodeTransformer):
    def __init__(self, literals: dict[str, str]) -> None:
        self._literals = literals

    def visit_Name(self, node: ast.Name) -> ast.AST:
        is_known = node.id in self._literals and isinstance(node.ctx, ast.Load)
        return ast.parse(self._literals[node.id], mode="eval").body if is_known else node

    def visit_JoinedStr(self, node: ast.JoinedStr) -> ast.AST:
        """Turn an f-string into a plain one. The calls in its fields follow it, because their quotes would end it."""
        parts = [self.visit(part.value) if isinstance(part, ast.FormattedValue) else part for part in node.values]
        text = ast.Constant("".join(str(part.value) if isinstance(part, ast.Constant) else "{}" for part in parts))
        quoted = [part for part in parts if not isinstance(part, ast.Constant) and "'" in ast.unparse(part)]
        return ast.Tuple([text, *quoted], ast.Load()) if quoted else text


def _environ_aliases(tree: ast.AST) -> dict[str, str]:
    """Return the names that the code gives to os.environ and its readers, with their usual spellings."""
    bound = []
    for node in ast.walk(tree):
        if isinstance(node, ast.ImportFrom) and node.module == "os":
            bound += [(alias.asname, alias.name) for alias in node.names if alias.asname]
        elif isinstance(node, ast.Assign) and isinstance(node.value, (ast.Name, ast.Attribute)):
            bound += [(target.id, ast.unparse(node.value)) for target in node.targets if isinstance(target, ast.Name)]
    return {name: value for name, value in bound if re.fullmatch(r"(os\.)?(environb?(\.get)?|getenvb?)", value)}


def _script(name: str, tree: ast.AST, version: int) -> Script:
    if aliases := _environ_aliases(tree):
        tree = _Substitution(aliases).visit(copy.deepcopy(tree))
    strings = (node.value for node in ast.walk(tree) if isinstance(node, ast.Constant) and isinstance(node.value, str))
    words = frozenset(word for text in strings if len(text) <= MAX_NAME_LENGTH for word in re.split(r"[/\\]", text))
    source = re.sub(r"\b(environ|getenv)b(\[|\(|\.get\()b'", r"\1\2'", ast.unparse(tree))
    return Script(name, source.replace("Path('.').glob(", "Path().glob("), words, version)
