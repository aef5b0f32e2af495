"""Prepares the calls of one map or submit: pickles them, and collects the code, files and state that they need."""

import dataclasses
import functools
import pickle
import posixpath
import re
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from types import FunctionType
from typing import NamedTuple

from ._attach import Attacher, Listings
from ._attributes import Attributes, find_attributes
from ._calls import Call, Function
from ._contents import variables_set_by
from ._distributions import editable_distribution, metadata_of, package_files
from ._errors import GridError
from ._files import Attachment, FileAccess, Place, ValueStore, folder_named
from ._folders import Folders
from ._imports import Dependencies, find_dependencies, is_library_file
from ._notice import Notice, evidence, info
from ._offer import Offer, OtherFiles
from ._pickling import CallPickler, Pickled, name_of
from ._progress import Progress, listing
from ._risks import Lack, Risks, evidence_of
from ._runner_settings import ARITHMETIC_SETTINGS, Snapshot
from ._runner_state import UTF8_ENCODINGS, digest_attributes
from ._scripts import Script, script_of_function, script_of_module
from ._secrets import Secret, SecretNames
from ._sent import Destination
from ._server import Server
from ._state import Variables, default_encoding, new_seeds, process_state
from ._stdout import Stdout
from ._unsent import Unsent, file_names

# The number of recent generators in arguments that are remembered.
MAX_GENERATORS = 1000
# Unlike open, this class keeps the default encoding of the PC.
_WRAPPER_WITHOUT_ENCODING = re.compile(r"TextIOWrapper\((?!.*(encoding=|, '[\w-]{3,}'))")


class Settings(NamedTuple):
    """The options of an executor that apply to every call."""

    access: FileAccess
    inputs: list[tuple[Path, str]]
    send_folder: bool | None
    destination: Destination
    variables: Variables
    initializer: Callable[[], object] | None
    is_public: bool  # All PCs can read the calls.
    leaves_windows: bool  # The caller runs Windows, and the PCs may run Linux.


class Preparer:
    def __init__(self, server: Server, progress: Progress, risks: Risks, settings: Settings) -> None:
        self.unsent = Unsent(server, risks, settings.variables.names, settings.leaves_windows)
        self._progress, self._notify, self._settings = progress, risks.notify, settings
        self._values, self._listings = ValueStore(server.scratch), Listings(server)
        self._folders = Folders(server, risks.notify, settings.access, self._listings)
        self._offer = Offer(server, progress, risks.notify, self._values, settings.send_folder, settings.destination)
        self._secret_names = SecretNames(*(server.secret_names[field] for field in SecretNames._fields))
        self._generators: dict[int, object] = {}  # by id()

    def new_pickler(self) -> CallPickler:
        return CallPickler(self._values, Attacher(self._values, self._settings.access, self._listings), self._secret_names)

    def prepare(self, pickler: CallPickler, fn: object, arguments: list[Pickled], snapshot: Snapshot, name: str = "") -> list[Call]:
        """Return a call of fn for each of the pickled arguments."""
        if not callable(fn):
            raise TypeError(f"{type(fn).__name__!r} object is not callable")
        name, variables, place = name or name_of(fn), self._settings.variables.current(), pickler.files.place
        in_arguments = pickler.references.take_functions()
        notices = [evidence(f"value:{variable}", f"functions in the arguments of {name} have their own copies of {variable}, which the "
                            "initializer does not change", "keep such variables in a module, or pass their values as arguments")
                   for variable in variables_set_by(self._settings.initializer, in_arguments)]
        stored = pickler.function(fn, self._settings.initializer)
        _refuse_disk_shuffle(fn, pickler)
        needed, attributes, changed = self._store_attributes(pickler, variables)
        functions = list(_function_scripts(pickler, in_arguments))
        scripts = [*functions, *_other_scripts(pickler, needed)]
        spellings = _other_spellings(variables, scripts) if self._settings.leaves_windows else {}
        state = self._values.put(pickle.dumps(process_state(spellings | variables) | {
            "settings": snapshot.settings, "modules": attributes.computed, "attributes": changed.attachments[0].key if attributes.changed else ""}))
        additions, lacks = self._additions(needed, place)
        folders = self._folders.select(place, scripts, pickler.files.take_values())
        inputs = list(self._inputs(pickler))
        modules = [self._values.put_file(path, place.module_name(path, imported)) for path, imported in needed.files.values()]
        passed = [file for pickled in arguments for file in pickled.attachments if file.name]
        common = [*stored.attachments, *inputs, *modules, *additions, *changed.attachments]
        others = self._other_files(place, name, common, arguments, scripts)
        of_other_calls = (folder_named(".", others.of_other_calls),) if others.of_other_calls else ()
        function = Function(
            folder=place.folder, start=place.start,
            import_folders=frozenset(file.name.removesuffix(imported) for file, (_, imported) in zip(modules, needed.files.values())),
            name=name, submitted=time.monotonic(), stored=stored.attachments[0], state=state, seeds=new_seeds(),
            attachments=(*stored.attachments, *inputs, *modules, state, *of_other_calls,
                         folder_named(".", [*folders, *additions, *_flatten(changed.attachments), *others.attachments])),
            folder_names=tuple(folder.name for folder in (*folders, *others.attachments) if not folder.key),
            other_files=[file.name for file in others.attachments if file.key] if others.is_sent else None,
            of_other_calls=of_other_calls, scope=others.scope,
            references=pickler.references, distributions=needed.distributions, stdout=Stdout(self._progress, self._notify),
            own_modules=frozenset({"__main__", *(module.partition(".")[0] for module in needed.files)} - {__package__}),
            attribute_digests=digest_attributes(attributes.computed), unused_attributes=attributes.unused,
            settings=[*sorted(variables.items()), *attributes.changed, *filter(None, [self._settings.initializer]),
                      *(pickle.loads(values) for setting, values in snapshot.settings if values and setting in ARITHMETIC_SETTINGS)],
            user_files={
                "matches inputs=": inputs,
                f"an argument of {name} has its path": [*passed, *others.of_other_calls],
                f"a variable of {name} has its path": [*stored.attachments, *changed.attachments],
                "an imported module": [file for file in modules if not file.name.startswith(f"{__package__}/")],
                "part of an imported package": additions,
                "in the current folder": [file for file in others.attachments if file.key],
            },
            secrets=list(pickler.secrets.found(name, functions)),
        )
        if pickler.environ.is_copied(self._settings.variables.names):
            function.secrets.append(Secret("os.environ", f"{name}, its arguments or env= hold a copy of your environment"))
        calls = [Call(function, pickled, index) for index, pickled in enumerate(arguments)]
        if pickler.environ.is_replaced and not pickler.environ.read_names():  # Otherwise Unsent names the variables.
            notices.append(evidence("unknown", f"{name} or its arguments refer to os.environ, which is not sent",
                                    "on the PCs it has only those of your variables that you name in env="))
        notices += [*_about_attributes(attributes), *self._about_generators(name, [*stored.generators], attributes, arguments)]
        lacks += [Lack(setting, "it cannot be sent", topic="may-differ", remedy="if calls depend on it, set it with initializer=")
                  for setting in snapshot.unsendable]
        if sys.argv[1:] and any("sys.argv" in script.text for script in scripts if not script.name.endswith(".py")):
            lacks.append(Lack("sys.argv", f"mentioned in {name}", topic="value:sys.argv",
                              remedy="read it before the call, and pass the values as arguments"))
        if (encoding := default_encoding()) not in UTF8_ENCODINGS:
            lacks += [Lack(f"your default encoding {encoding}", f"for TextIOWrapper in {script.name}", topic="may-differ", remedy="pass encoding= to it")
                      for script in scripts if _WRAPPER_WITHOUT_ENCODING.search(script.text)]
        if self._settings.leaves_windows:
            lacks += [Lack(f"the Windows path {text}", "a string among the arguments", "spelling", "may-differ")
                      for text in pickler.files.with_backslashes[:1]]
        given = {name for _, name in self._settings.inputs} | {file.name for file in (*others.attachments, *others.of_other_calls)}
        lacks += [lack for lack in pickler.files.take_lacks() if lack.kind != "file" or not self._is_sent(place, lack, given, folders)]
        function.notices = [*notices, *evidence_of(lacks, others.unsent)]
        self.unsent.add(function, calls, scripts, others.unsent, [*variables.values(), *[str(place.folder)] * pickler.has_own_path])
        return calls

    def _other_files(self, place: Place, name: str, common: list[Attachment], arguments: list[Pickled], scripts: list[Script]) -> OtherFiles:
        names_of = functools.cache(lambda attachments: frozenset(file_names(attachments)))  # Many calls may have the same files.
        return self._offer.select(place, name, scripts, set(file_names(common)), [names_of(tuple(p.attachments)) for p in arguments])

    def _is_sent(self, place: Place, lack: Lack, given: set[str], folders: tuple[Attachment, ...]) -> bool:
        name = posixpath.normpath(posixpath.join(place.start, lack.value or lack.name))
        is_empty_folder = any(folder.name == name for folder in folders) and not self._listings.entries(str(place.folder / name))
        return is_empty_folder or any(name in (".", other) or other.startswith(name + "/") for other in given)

    def _store_attributes(self, pickler: CallPickler, variables: dict[str, str]) -> tuple[Dependencies, Attributes, Pickled]:
        """Pickle the changed attributes. A function among them may need further modules and attributes, so this repeats."""
        references = pickler.references
        while True:
            before = len(references.modules), len(references.names)
            needed = find_dependencies(references.modules)
            attributes = find_attributes(_own_files(needed), variables, references.names, self._settings.is_public)
            changed = pickler.stored(attributes.changed) if attributes.changed else Pickled(b"", ())
            if before == (len(references.modules), len(references.names)):
                return needed, attributes, changed

    def _inputs(self, pickler: CallPickler) -> Iterator[Attachment]:
        for real, name in self._settings.inputs:
            yield folder_named(name) if real.is_dir() else pickler.files.with_companions(real, name, str(pickler.files.place.folder / name))

    def _additions(self, needed: Dependencies, place: Place) -> tuple[list[Attachment], list[Lack]]:
        """Return the data and metadata of the packages that are sent as local modules.

        The second list has the data that stays here, because its package is neither installed nor in an allowed folder.
        """
        found: list[Attachment] = []
        lacks = []
        for module, path in _own_files(needed).items():
            if "." in module:
                continue
            if distribution := editable_distribution(module, path, tuple(sys.path)):
                for name, data in metadata_of(distribution):
                    copy = self._values.put(data)
                    found.append(dataclasses.replace(copy, name=name, snapshot=copy, source=path))
            # In the current folder, inputs= can choose a package's data.
            if path.name == "__init__.py" and (distribution or path.parent.parent != Path.cwd().resolve()):
                may_send = distribution or self._settings.access.locate(path.parent, hidden=True)
                files, links = package_files(path.parent)
                imported = {path.parent.parent / name for _, name in needed.files.values()}
                lacks += [Lack(str(link), f"a link in the package {module}", topic=f"package:{module}", remedy="replace it by a copy")
                          for link in links if link not in imported]
                for file in files:
                    name = f"{module}/{file.relative_to(path.parent).as_posix()}"
                    if may_send:
                        found.append(self._values.put_file(file, place.module_name(file, name)))
                    elif file.suffix != ".py":
                        lacks.append(Lack(name, f"data of {module}, which is outside the current folder", "disallowed", "unknown", str(path.parent)))
        return found, lacks

    def _about_generators(self, name: str, captured: list[object], attributes: Attributes, arguments: list[Pickled]) -> Iterator[Notice]:
        places = attributes.generators + [f"a variable of {name}"] * bool(captured)
        for generator in (generator for pickled in arguments for generator in pickled.generators):
            if id(generator) in self._generators:
                places.append(f"an argument of several calls of {name}")
                break
            if len(self._generators) == MAX_GENERATORS:
                self._generators.clear()
            self._generators[id(generator)] = generator
        if places:
            yield evidence("same", f"copies of the random generator in {listing(places)} repeat the same numbers on the PCs",
                           "create the generator inside the function, or pass each call its own, as from rng.spawn(n)")


def _about_attributes(attributes: Attributes) -> Iterator[Notice]:
    remedy = "pass each value that calls need as an argument, or set it in their function"
    if attributes.changed:
        yield info(f"sending the changed values of {listing([f'{module}.{name}' for module, name, _ in attributes.changed])}")
    for name in attributes.private:
        yield evidence(f"value:{name}", f"the PCs do not get the changed value of {name}, because text may be a secret and all PCs can "
                       "read a job without group=", remedy)
    for name in attributes.unsendable:
        yield evidence(f"value:{name}", f"the PCs do not get the changed value of {name}, because it cannot be sent", remedy)
    if attributes.unmentioned:
        yield evidence("unknown", f"the PCs do not get the changed values of {listing(attributes.unmentioned)}, because the calls' code "
                       "does not mention them", remedy)


def _other_spellings(variables: dict[str, str], scripts: list[Script]) -> dict[str, str]:
    """Return the variables in upper case and as the code spells them, because Windows ignores the case of their names."""
    upper = {name.upper(): value for name, value in variables.items()}
    return upper | {word: upper[word.upper()] for script in scripts if upper for word in sorted(script.words) if word.upper() in upper}


def _own_files(needed: Dependencies) -> dict[str, Path]:
    return {module: path for module, (path, _) in needed.files.items() if module.partition(".")[0] != __package__}


def _flatten(attachments: tuple[Attachment, ...]) -> Iterator[Attachment]:
    for attachment in attachments:
        yield dataclasses.replace(attachment, members=(), snapshot=attachment)
        yield from attachment.members


def _function_scripts(pickler: CallPickler, in_arguments: set[FunctionType]) -> Iterator[Script]:
    for function in in_arguments | pickler.references.take_functions():
        if not is_library_file(function.__code__.co_filename):
            script, strings = script_of_function(function)
            pickler.files.add_values(strings)
            yield script


def _other_scripts(pickler: CallPickler, needed: Dependencies) -> Iterator[Script]:
    for module, path in _own_files(needed).items():
        yield script_of_module(path, pickler.files.place.module_name(path, needed.files[module][1]), path.stat().st_mtime_ns)
    if names := pickler.environ.read_names():
        yield Script("a call", "\n".join(f"os.getenv({name!r})" for name in names), frozenset())
    if patterns := pickler.files.patterns:
        yield Script("an argument", "\n".join(f"glob.glob({pattern!r})" for pattern in sorted(patterns)), frozenset())


def _refuse_disk_shuffle(fn: object, pickler: CallPickler) -> None:
    """Dask's tasks would exchange rows through a temporary folder, which each unit has for itself."""
    if str(getattr(fn, "__module__", "")).startswith("dask.") and (
            any(module.partition(".")[0] == "partd" for module in pickler.references.modules)
            or any(name == "maybe_buffered_partd" for _, name in pickler.references.classes)):
        raise GridError("this Dask graph shuffles through a folder, which the PCs do not share\n"
                        'hint: build and compute it inside "with idlegrid.Executor() as grid", or first call '
                        'dask.config.set({"dataframe.shuffle.method": "tasks"}); do not choose the method "disk"', "unsupported")
