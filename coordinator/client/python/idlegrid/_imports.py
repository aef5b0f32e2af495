"""Finds the local modules and the installed distributions that a set of modules needs. It imports nothing."""

import ast
import dis
import functools
import importlib.machinery
import importlib.metadata
import importlib.util
import os
import re
import site
import sys
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass, field
from importlib.machinery import ModuleSpec
from pathlib import Path
from types import CodeType

from ._errors import GridError


@dataclass
class Dependencies:
    files: dict[str, tuple[Path, str]] = field(default_factory=dict)  # the path and the name on the PCs of each local module
    distributions: set[str] = field(default_factory=set)  # normalized names


def normalize(distribution: str) -> str:
    return re.sub(r"[-_.]+", "-", distribution).lower()


@functools.lru_cache(maxsize=4096)
def imported_by_code(code: CodeType) -> frozenset[str]:
    """Return the modules that a function's absolute imports may load, without those of its nested functions."""
    instructions = [i for i in dis.get_instructions(code) if i.opname != "EXTENDED_ARG"]
    names: set[str] = set()
    for level, members, load in zip(instructions, instructions[1:], instructions[2:]):
        if load.opname == "IMPORT_NAME" and level.argval == 0:
            names.update([load.argval], (f"{load.argval}.{member}" for member in members.argval or ()))
    return frozenset(names)


def find_dependencies(modules: Iterable[str], followed: Collection[str] = ()) -> Dependencies:
    """Follow the imports of local modules, and of the pure-Python distributions in followed.

    A module that is not found is skipped: its import may be optional.
    """
    found, seen, parsed, todo = Dependencies(), set(), set(), list(modules)
    while todo:
        name = todo.pop()
        top = name.partition(".")[0]
        if name in seen or top == "__main__" or (spec := _top_level_spec(top)) is None or _is_standard(spec):
            continue
        seen.add(name)
        if top == __package__:  # A local module may import this package, which conda-forge does not have.
            found.files.update(_own_modules())
            continue
        found.distributions.update(owners := distributions_of(name))
        for module, path in _source_files(name, spec) if owners.issubset(followed) else ():
            if module not in parsed:
                parsed.add(module)
                is_package = path.name == "__init__.py"
                todo += _imported_by_file(path, module if is_package else module.rpartition(".")[0], path.stat().st_mtime_ns)
                if not owners:
                    found.files[module] = path, module.replace(".", "/") + ("/__init__.py" if is_package else ".py")
    return found


def distributions_of(module: str) -> set[str]:
    """Return the installed distributions that provide a module. There are none for a local module or an editable install."""
    top = module.partition(".")[0]
    spec = _top_level_spec(top)
    places = _locations(spec) if spec else []
    if not places or not any(map(_is_installed, places)):
        return set()
    if top not in _distributions_by_module():  # It may have been installed since.
        _distributions_by_module.cache_clear()
    owners = set(_distributions_by_module().get(top, ()))
    if len(owners) > 1 and "." in module:  # a namespace package
        prefix = tuple(module.split(".")[:2])
        owners = {o for o in owners if any(f.with_suffix("").parts[:2] == prefix for f in importlib.metadata.files(o) or ())}
    elif len(owners) > 1 and spec and not spec.has_location:
        return set()
    return set(map(normalize, owners))


@functools.cache
def _distributions_by_module() -> dict[str, list[str]]:
    return {module: [name for name in names if name] for module, names in importlib.metadata.packages_distributions().items()}


def _top_level_spec(name: str) -> ModuleSpec | None:
    try:
        return importlib.util.find_spec(name)
    except ValueError:  # The module was created at run time.
        return None


def _locations(spec: ModuleSpec) -> list[Path]:
    return [Path(spec.origin)] if spec.origin and spec.has_location else list(map(Path, spec.submodule_search_locations or ()))


def _is_installed(path: Path) -> bool:
    folders = [*site.getsitepackages(), site.getusersitepackages()]
    return not {"site-packages", "dist-packages"}.isdisjoint(path.parts) or any(
        path.is_relative_to(folder) for folder in folders if folder not in (sys.prefix, sys.base_prefix))


@functools.lru_cache(maxsize=1024)
def is_library_file(name: str) -> bool:
    """Report whether a source file belongs to Python, to an installed package or to this one."""
    path = Path(name)
    return _is_installed(path) or any(map(path.is_relative_to, (os.path.dirname(os.__file__), os.path.dirname(__file__))))


def _is_standard(spec: ModuleSpec) -> bool:
    """A local module may hide a standard one, so the name alone does not decide."""
    if spec.name not in sys.stdlib_module_names:
        return False
    return all(path.suffix != ".py" or path.is_relative_to(os.path.dirname(os.__file__)) for path in _locations(spec))


def _source_files(name: str, top: ModuleSpec) -> Iterator[tuple[str, Path]]:
    """Yield the files of a local module and of its parent packages. The last part of name need not be a module."""
    parts = name.split(".")
    spec: ModuleSpec | None = top
    for depth in range(1, len(parts) + 1):
        if spec is None:
            return
        module = ".".join(parts[:depth])
        if spec.origin and spec.has_location:
            if not spec.origin.endswith(".py"):
                raise GridError(f"the local module {module} ({spec.origin}) is not Python source, so it cannot be sent\n"
                                "hint: build a wheel for the PCs, install the project here too, and pass wheels=")
            yield module, Path(spec.origin).resolve()
        if depth == len(parts) or not spec.submodule_search_locations:
            return
        spec = importlib.machinery.PathFinder.find_spec(parts[depth], list(spec.submodule_search_locations))


def _own_modules() -> Iterator[tuple[str, tuple[Path, str]]]:
    for path in Path(__file__).resolve().parent.glob("*.py"):
        yield f"{__package__}.{path.stem}", (path, f"{__package__}/{path.name}")


@functools.lru_cache(maxsize=256)
def parse_module(path: Path, modified: int) -> ast.Module:
    """Return a module's code without the parts that an import skips. modified is part of the cache's key."""
    try:
        return executed_code(ast.parse(path.read_bytes(), path), is_main=False)
    except SyntaxError as error:
        raise GridError(f"the local module {path} cannot be sent: line {error.lineno}: {error.msg}") from None


def executed_code(tree: ast.Module, is_main: bool) -> ast.Module:
    """Remove docstrings, and the parts that never run in a main script or in an imported module."""
    pending: list[ast.AST] = [tree]  # Recursion would overflow on a long formula or a long chain of elif.
    while pending:
        node = pending.pop()
        if isinstance(node, ast.If) and _is_never_true(node.test, is_main):
            node.body = [ast.Pass()]
        for _, block in ast.iter_fields(node):
            if isinstance(block, list):
                block[:] = [ast.Pass() if isinstance(part, ast.Expr) and isinstance(part.value, ast.Constant) else part for part in block]
        pending += [child for child in ast.iter_child_nodes(node) if not isinstance(child, ast.expr)]
    return tree


def _is_never_true(condition: ast.expr, is_main: bool) -> bool:
    match condition:
        case ast.Name("TYPE_CHECKING") | ast.Attribute(ast.Name("typing"), "TYPE_CHECKING"):
            return True
        case ast.Compare(ast.Name("__name__"), [ast.Eq()], [ast.Constant("__main__")]):
            return not is_main
    return False


@functools.lru_cache(maxsize=4096)
def _imported_by_file(path: Path, package: str, modified: int) -> list[str]:
    """Return the modules that a file may import. modified is part of the cache's key."""
    return imported_by_tree(parse_module(path, modified), package)


def imported_by_tree(tree: ast.Module, package: str) -> list[str]:
    """Return the modules that some code may import. Its relative imports start from package."""
    names = []
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            names += [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            parent = package.rsplit(".", node.level - 1)[0] if node.level else ""
            if module := ".".join(filter(None, [parent, node.module])):
                names += [module, *(f"{module}.{alias.name}" for alias in node.names)]
    return names
