"""The settings of Python and of common libraries that can change a call's result. It travels with each job."""

import contextlib
import importlib.util
import pickle
import re
import sys
import warnings
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from typing import Any, NamedTuple

Values = dict[str, Any]

_DECIMAL_DEFAULTS = {"prec": 28, "rounding": "ROUND_HALF_EVEN", "Emin": -999999, "Emax": 999999, "capitals": 1, "clamp": 0}
_NUMPY_ERROR_DEFAULTS = {"divide": "warn", "over": "warn", "under": "ignore", "invalid": "warn"}
_NUMPY_PRINT_DEFAULTS = {"precision": 8, "threshold": 1000, "edgeitems": 3, "linewidth": 75, "suppress": False, "legacy": False}
_LOCALE_CATEGORIES = ("LC_COLLATE", "LC_MONETARY", "LC_NUMERIC", "LC_TIME")
# These choose a window system, which a PC does not have.
_MATPLOTLIB_DISPLAY_KEYS = ("backend", "backend_fallback", "interactive", "figure.hooks")


class Setting(NamedTuple):
    module: str
    read: Callable[[Any], Values]  # returns the module's values that are not the default
    apply: Callable[[Any, Values], Any]  # returns a context manager


def _changed(values: Values, defaults: Values) -> Values:
    return {name: values[name] for name, default in defaults.items() if values[name] != default}


@contextlib.contextmanager
def _swapped(get: Callable[[], Any], put: Callable[[Any], object], value: object) -> Iterator[None]:
    before = get()
    put(value)
    try:
        yield
    finally:
        put(before)


def _read_decimal(decimal: Any) -> Values:
    context = decimal.getcontext()
    values = {name: getattr(context, name) for name in _DECIMAL_DEFAULTS}
    values["traps"] = sorted(signal.__name__ for signal, is_set in context.traps.items() if is_set)
    return _changed(values, {**_DECIMAL_DEFAULTS, "traps": ["DivisionByZero", "InvalidOperation", "Overflow"]})


def _apply_decimal(decimal: Any, values: Values) -> AbstractContextManager[object]:
    traps = {"traps": [getattr(decimal, name) for name in values["traps"]]} if "traps" in values else {}
    return _swapped(decimal.getcontext, decimal.setcontext, decimal.Context(**values | traps))


def _read_locale(locale: Any) -> Values:
    values = {name: locale.setlocale(getattr(locale, name)) for name in _LOCALE_CATEGORIES}
    return {name: value for name, value in values.items() if value.partition(".")[0] not in ("C", "POSIX")}


@contextlib.contextmanager
def _apply_locale(locale: Any, values: Values) -> Iterator[None]:
    with contextlib.ExitStack() as undo:
        for name, value in values.items():
            undo.callback(locale.setlocale, getattr(locale, name), locale.setlocale(getattr(locale, name)))
            locale.setlocale(getattr(locale, name), value)
        yield


def _read_pandas(pandas: Any) -> Values:
    config, values = pandas._config.config, {}
    for name, option in config._registered_options.items():
        value = config._global_config
        for part in name.split("."):  # get_option searches all names, and is too slow to call for each submission.
            value = value[part]
        if value != option.defval and not callable(value):
            values[name] = value
    return values


def _read_matplotlib(matplotlib: Any) -> Values:
    defaults = dict(dict.items(matplotlib.rcParamsDefault))  # Their own methods would choose a backend.
    return {name: value for name, value in dict.items(matplotlib.rcParams)
            if name not in _MATPLOTLIB_DISPLAY_KEYS and value is not defaults.get(name) and value != defaults.get(name)}


class _NamedCategory(type):
    """Matches a category of warnings by its name, so that a filter does not need the category's package."""

    def __subclasscheck__(cls, other: type) -> bool:
        return any(cls.__name__ == f"{base.__module__}.{base.__qualname__}" for base in other.__mro__)


def _read_filters(module: Any) -> Values:
    def text(pattern: re.Pattern[str] | str | None) -> str:
        return re.escape(pattern) + r"\Z" if isinstance(pattern, str) else pattern.pattern if pattern else ""

    return {"filters": [(action, text(message), f"{category.__module__}.{category.__qualname__}", text(where), line)
                        for action, message, category, where, line in module.filters]}


@contextlib.contextmanager
def _apply_filters(module: Any, values: Values) -> Iterator[None]:
    with warnings.catch_warnings():
        for action, message, category, where, line in reversed(values["filters"]):
            module.filterwarnings(action, message, _NamedCategory(category, (Warning,), {}), where, line)
        yield


SETTINGS = {
    "decimal context": Setting("decimal", _read_decimal, _apply_decimal),
    "locale": Setting("locale", _read_locale, _apply_locale),
    "recursion limit": Setting(
        "sys", lambda m: _changed({"limit": m.getrecursionlimit()}, {"limit": 1000}),
        lambda m, values: _swapped(m.getrecursionlimit, m.setrecursionlimit, values["limit"])),
    "limit of digits": Setting(
        "sys", lambda m: _changed({"limit": m.get_int_max_str_digits()}, {"limit": 4300}),
        lambda m, values: _swapped(m.get_int_max_str_digits, m.set_int_max_str_digits, values["limit"])),
    "CSV field limit": Setting(
        "csv", lambda m: _changed({"limit": m.field_size_limit()}, {"limit": 131072}),
        lambda m, values: _swapped(m.field_size_limit, m.field_size_limit, min(values["limit"], 2**31 - 1))),  # Windows allows no more.
    "numpy error handling": Setting(
        "numpy", lambda m: _changed(m.geterr(), _NUMPY_ERROR_DEFAULTS), lambda m, values: m.errstate(**values)),
    "numpy print options": Setting(
        "numpy", lambda m: _changed(m.get_printoptions(), _NUMPY_PRINT_DEFAULTS), lambda m, values: m.printoptions(**values)),
    "pandas options": Setting(
        "pandas", _read_pandas, lambda m, values: m.option_context(*(part for item in values.items() for part in item))),
    "Matplotlib settings": Setting("matplotlib", _read_matplotlib, lambda m, values: m.rc_context(values)),
    "scikit-learn configuration": Setting(
        "sklearn", lambda m: _changed(m.get_config(), m._config._global_config), lambda m, values: m.config_context(**values)),
    "PyTorch default type": Setting(
        "torch", lambda m: _changed({"type": str(m.get_default_dtype())}, {"type": "torch.float32"}),
        lambda m, values: _swapped(m.get_default_dtype, m.set_default_dtype, getattr(m, values["type"].removeprefix("torch.")))),
    # This is last, because a filter may turn a warning of the others into an error.
    "warning filters": Setting("warnings", _read_filters, _apply_filters),
}
# A named map must keep these. The others rarely change a result, and often change between a notebook's sessions.
ARITHMETIC_SETTINGS = ("decimal context", "PyTorch default type")


def read_settings(notify: Callable[[str], None]) -> dict[str, bytes]:
    """Return the changed settings of the imported modules. Each has its own pickle, which may need its module."""
    found = {}
    for name, setting in SETTINGS.items():
        try:
            if (module := sys.modules.get(setting.module)) and (values := setting.read(module)):
                found[name] = pickle.dumps(values)
        except Exception as error:  # Another version of a library may keep its settings elsewhere.
            notify(f"warning: the PCs do not get your {name} ({error!r}); if calls depend on that, set it with initializer=")
    return found


@contextlib.contextmanager
def applied_settings(settings: dict[str, bytes]) -> Iterator[None]:
    """Apply the settings of the packages that are installed here, for a block."""
    with contextlib.ExitStack() as undo:
        for name, pickled in settings.items():
            setting = SETTINGS[name]
            try:
                if setting.module in sys.modules or importlib.util.find_spec(setting.module):
                    undo.enter_context(setting.apply(importlib.import_module(setting.module), pickle.loads(pickled)))
            except Exception as error:
                print(f"idlegrid: warning: a PC cannot use your {name}, so results may differ: {error!r}", file=sys.stderr)
        yield
