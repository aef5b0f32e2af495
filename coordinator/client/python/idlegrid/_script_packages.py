"""Chooses the packages for the scripts of gridctl parallel, which runs this module in the user's Python.

It only parses the scripts, and their folders are never added to sys.path. gridctl contains this module and the modules that it imports,
so they may use only the standard library. The messages are lines of JSON, which gridctl's package pythonenv defines.
"""

import ast
import importlib.machinery
import importlib.metadata
import importlib.util
import json
import re
import sys
import zipfile
from pathlib import Path
from typing import Any

from ._distributions import editable_distribution, file_stem, installed_files, is_editable, metadata_of, package_files
from ._errors import GridError
from ._imports import Dependencies, executed_code, find_dependencies, imported_by_tree, normalize
from ._notice import Notice, evidence, info
from ._packages import DATA_PACKAGES, PackageChooser, Unavailable, project_of, required_by
from ._program_imports import entry_modules, notebook_code

# The modules that pandas imports only when a script uses one of these names.
_OPTIONAL_IN_PANDAS = {
    "openpyxl": "read_excel to_excel ExcelFile ExcelWriter", "xlrd": "read_excel ExcelFile", "xlsxwriter": "to_excel ExcelWriter",
    "matplotlib": "plot hist boxplot",
}
# A copy is held in memory, and the folder of an editable install may contain whole data sets.
MAX_COPY_MIB = 500
_CODE_SUFFIXES = (".py", ".pyi", ".typed")
_WHEEL = b"Wheel-Version: 1.0\nGenerator: idlegrid\nRoot-Is-Purelib: true\nTag: py3-none-any\n"

Files = dict[str, Path]  # by their names below site-packages


def _send(**message: object) -> None:
    print("\n" + json.dumps(message), flush=True)  # Start-up code of the environment may have printed a part of a line.


def _notify(notice: Notice) -> None:
    _send(note={"Kind": notice.level, "Text": notice.text, "Hint": notice.hint, "Name": notice.name})


def _report(name: str, text: str, hint: str) -> None:
    _notify(evidence(name, text, hint))


def _receive() -> dict[str, Any]:
    message: dict[str, Any] = json.loads(sys.stdin.buffer.readline())
    return message


def _parse_inline(code: list[str]) -> list[ast.Module]:
    """Parse the values of -c. One that is wrong, or that only the shell completes, must not cost the others their packages."""
    trees, unparsed = [], []
    for text in code:
        try:
            trees.append(ast.parse(text, "the command"))
        except SyntaxError:
            unparsed.append(text)
    if unparsed:
        others = f" and {len(unparsed) - 1} more" if unparsed[1:] else ""
        _report("unknown", f"cannot read the imports of -c {unparsed[0][:60]!r}{others}, so packages may be missing",
                "pass values as arguments, or list the packages with -p (x stands for a computed part)")
    return trees


def _report_unread(modules: set[str], files: list[str]) -> None:
    """Name the modules of -m and -c that are neither installed nor among the files that gridctl has found, as after cd."""
    found = {part for name in files for part in Path(name).with_suffix("").parts} | {"__main__"}
    tops = {module.partition(".")[0] for module in modules} - found
    if unread := sorted(top for top in tops if not top.isidentifier() or not importlib.util.find_spec(top)):
        _report("unknown", f"cannot follow the module {unread[0]} of -m or -c, so files and packages may be missing",
                "list its packages with -p, and send any missing files with --input")


def _imported_modules(request: dict[str, Any]) -> set[str]:
    """Return the modules that the command and its files import, without those that Python finds in the project."""
    scripts, modules, code = (request.get(key, []) for key in ("scripts", "modules", "code"))
    trees = _parse_inline(code)
    _report_unread(set(modules).union(*(imported_by_tree(tree, "__main__") for tree in trees)), scripts + request.get("imports", []))
    for name in scripts + request.get("imports", []):
        dotted = ".".join(Path(name.removeprefix(request["start"] + "/")).with_suffix("").parts).removesuffix(".__main__")
        trees.append(executed_code(ast.parse(Path(name).read_bytes(), name), is_main=name in scripts or dotted in modules))
    notebooks = request.get("notebooks", [])
    trees += [tree for name in notebooks for tree in notebook_code(name, _notify)]
    # gridctl has followed the relative imports, and find_dependencies skips the package __main__.
    imported = set(modules).union(*(imported_by_tree(tree, "__main__") for tree in trees))
    nodes = [node for tree in trees for node in ast.walk(tree)]
    imported |= _loaded_on_demand(nodes, imported)
    folders = [Path(name).resolve().parent for name in scripts] + ([Path.cwd() / request["start"]] if modules or code or notebooks else [])
    if any(isinstance(node, ast.Call) and ast.unparse(node.func) == "sys.path.insert" for node in nodes):
        folders += [_import_root(Path(name), imported) for name in request.get("imports", [])]
    specs = {name: importlib.machinery.PathFinder.find_spec(name.partition(".")[0], list(map(str, folders))) for name in imported}
    return {name for name, spec in specs.items() if spec is None or not spec.has_location}


def _loaded_on_demand(nodes: list[ast.AST], imported: set[str]) -> set[str]:
    """Return the modules that calls such as import_module("name") and pandas.read_excel load."""
    modules, used = set(), {name.removeprefix("pandas.") for name in imported}
    for node in nodes:
        match node:
            case ast.Attribute(attr=name):
                used.add(name)
            case ast.Call(func=ast.Name(id=name) | ast.Attribute(attr=name), args=[ast.Constant(value=str(module))]):
                if name in ("import_module", "find_spec", "__import__") and module.partition(".")[0].isidentifier():
                    modules.add(module)
    return modules | {module for module, names in _OPTIONAL_IN_PANDAS.items() if "pandas" in imported and used.intersection(names.split())}


def _import_root(file: Path, imported: set[str]) -> Path:
    """Return the folder that must be on sys.path for a local module's file."""
    packages = {part for name in imported for part in name.split(".")[:-1]}
    roots = (folder for folder in file.parents if folder.name not in packages and not (folder / "__init__.py").exists())
    return next(roots, Path()).resolve()


def _find_needed(modules: set[str], followed: set[str]) -> Dependencies:
    """Also follow the editable installs that other distributions require, because their records do not list their modules."""
    needed, more = find_dependencies(modules, followed), set()
    for name in required_by(needed.distributions, set()):
        if is_editable(distribution := importlib.metadata.distribution(name)):
            more.update((distribution.read_text("top_level.txt") or name.replace("-", "_")).split())
    return needed if more <= modules else _find_needed(modules | more, followed)


def _editable_installs(needed: Dependencies, sent: set[Path]) -> dict[str, Files]:
    """Return the files of each editable install that the job does not send yet. Report the other missing modules."""
    installs: dict[str, Files] = {}
    handled = set()
    for module, (path, name) in sorted(needed.files.items()):
        if (top := module.partition(".")[0]) in handled:
            continue
        handled.add(top)
        if path in sent:
            continue
        if module == top and (distribution := editable_distribution(top, path, tuple(sys.path))):
            files = installs.setdefault(normalize(distribution.name), {})
            files[name] = path
            if path.name == "__init__.py":
                members, links = package_files(path.parent)
                files.update({f"{top}/{file.relative_to(path.parent).as_posix()}": file for file in members})
                if links:
                    _report(f"package:{top}", f"the units will not have the links in the package {top}, such as {links[0]}", "replace them by copies")
        else:
            _report(f"package:{top}", f"the units will not have the module {top} ({path})", "install it with pip but without -e, or copy it here")
    return installs


def _report_unsent_data(request: dict[str, Any]) -> None:
    """An editable install that the scripts import from the job's folder is sent as local modules, so the user chooses its data."""
    sent = set(map(Path, request.get("inputs", [])))
    for path in map(Path, request.get("imports", [])):
        is_top = path.name == "__init__.py" and not (path.parent.parent / path.name).exists()
        if is_top and editable_distribution(path.parent.name, path.resolve(), tuple(sys.path)):
            files, links = package_files(path.parent)
            if data := [file for file in files + links if file.is_file() and file.suffix not in _CODE_SUFFIXES and file not in sent]:
                _report("unknown", f"the units will not have the data of the package {path.parent.name}, such as {data[0].as_posix()}",
                        "if they need it, send it with --input")


def _write_wheel(project: str, files: Files, folder: Path) -> dict[str, object]:
    """Write a wheel, and describe it. Equal contents give an equal file, so that results can be reused."""
    if sum(path.stat().st_size for path in files.values()) > MAX_COPY_MIB << 20:
        raise GridError(f"the package {project} has more than {MAX_COPY_MIB} MiB; move its data out, and send that with --input")
    distribution = importlib.metadata.distribution(project)
    stem, contents = file_stem(distribution), {name: path.read_bytes() for name, path in files.items()}
    members, info = contents | dict(metadata_of(distribution)), f"{stem}.dist-info/"
    # The pins cover the dependencies. pip would try to download one that has a URL, and that URL may contain a login.
    members[info + "METADATA"] = re.sub(rb"(?mi)^Requires-Dist:.*\n?", b"", members[info + "METADATA"])
    members |= {info + "WHEEL": _WHEEL, info + "RECORD": b""}  # pip records the files that it installs.
    with zipfile.ZipFile(path := folder / f"{stem}-py3-none-any.whl", "w") as archive:
        for name, data in sorted(members.items()):
            archive.writestr(zipfile.ZipInfo(name), data)
    return {"name": path.name, "project": project, "files": {name: len(data) for name, data in contents.items()}}


def _choose(request: dict[str, Any], imported: set[str], followed: set[str]) -> None:
    """Propose packages until gridctl accepts them. followed has the distributions that are already known to be copied."""
    needed = _find_needed(imported, followed)
    editable = _editable_installs(needed, {Path(name).resolve() for name in request.get("imports", [])})
    for name in editable:
        _notify(info(f"sending your copy of {name}, because it is an editable install"))

    def propose(pins: set[str], copied: set[str]) -> None:
        if copied != followed:  # Private packages often declare no dependencies, so their imports count too.
            return _choose(request, imported, set(copied))
        copies = editable | {name: installed_files(importlib.metadata.distribution(name)) for name in copied}
        wheels = [_write_wheel(name, files, Path(request["folder"])) | {"editable": name in editable} for name, files in sorted(copies.items())]
        unpinned = required_by(needed.distributions, set()).difference(copies, map(project_of, pins))
        _send(proposal={"python": "{}.{}".format(*sys.version_info), "pins": sorted(pins), "wheels": wheels, "programs": request["programs"],
                        "unpinned": {name: importlib.metadata.version(name) for name in unpinned}})
        if refusal := _receive():
            raise Unavailable(refusal["package"], refusal["reason"])

    skipped = {name for name in required_by(needed.distributions, set()) if is_editable(importlib.metadata.distribution(name))}
    chooser = PackageChooser(_notify, "to send yours, use --save and add its wheel to the job", set(), skipped)
    chooser.choose(needed.distributions, imported.union(DATA_PACKAGES), followed, propose)


def main() -> None:
    try:
        _report_unsent_data(request := _receive())
        entries = entry_modules(request.get("programs", []))
        _choose(request | {"programs": list(entries)}, _imported_modules(request).union(*entries.values()), set())
    except SyntaxError as error:
        _send(error=f"{error.filename}, line {error.lineno}: {error.msg}")
    except (GridError, OSError) as error:
        _send(error=str(error).partition("\nhint: ")[0])  # The hints are about the executor's options.
