"""Finds the code that installed programs such as papermill run. Like _script_packages, it may use only the standard library."""

import ast
import importlib.metadata
import json
import re
from collections.abc import Iterator
from pathlib import Path

from ._notice import Notify, evidence

# These programs only start others, which belong to separate distributions.
_SUBCOMMANDS = {"jupyter": ("jupyter-nbconvert", "jupyter-execute")}
_EXTENSION = re.compile(r"(?m)^(\s*)%(?:load|reload)_ext +(?=\w)")
_MAGIC = re.compile(r"(?m)^([ \t]*)(?:[\w, ]+= *)?[%!].*")
_IMPORT = re.compile(r"(?m)^[ \t]*(?:import|from) +([^\W\d]\w*)")


def entry_modules(programs: list[str]) -> dict[str, set[str]]:
    """Return the modules that each program starts, with its plugins. Programs that are not entry points are left out."""
    if not programs:
        return {}
    entries = [entry for distribution in importlib.metadata.distributions() for entry in distribution.entry_points]
    scripts = {entry.name: entry.module for entry in reversed(entries) if entry.group == "console_scripts"}
    found = {program: {scripts[name] for name in (program, *_SUBCOMMANDS.get(program, ())) if name in scripts}
             for program in programs if program in scripts}
    for modules in found.values():
        # A group of plugins is named after its package, as pygments.lexers and pytest11 are.
        packages = "|".join(re.escape(module.partition(".")[0].lstrip("_")) for module in modules)
        modules.update(entry.module for entry in entries if re.match(rf"({packages})\d*(\.|$)", entry.group))
    return found


def notebook_code(name: str, notify: Notify) -> Iterator[ast.Module]:
    """Parse the code cells of a notebook, and import its kernel."""
    yield ast.parse("import ipykernel")
    try:
        cells = ["".join(cell["source"]) for cell in json.loads(Path(name).read_bytes())["cells"] if cell["cell_type"] == "code"]
    except (ValueError, KeyError, TypeError) as error:
        notify(evidence("unknown", f"cannot read the notebook {name}, so packages may be missing: {error}"))
        return
    for cell in cells:
        yield _parse_cell(_EXTENSION.sub(r"\1import ", cell))


def _parse_cell(cell: str) -> ast.Module:
    """Parse a cell without IPython's own syntax. If that fails too, keep only the lines that look like imports."""
    for text in (cell, _MAGIC.sub(r"\1pass", cell)):
        try:
            return ast.parse(text)
        except (SyntaxError, ValueError):
            continue
    return ast.Module([ast.Import([ast.alias(module)]) for module in _IMPORT.findall(cell)], [])
