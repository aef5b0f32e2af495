"""The settings of Python and of common libraries that can change a call's result. It travels with each job."""

import importlib.util
import pickle
import re
import sys
from collections.abc import Callable
from typing import Any, NamedTuple

Values = dict[str, Any]

_DECIMAL_DEFAULTS = {
    "prec": 28, "rounding": "ROUND_HALF_EVEN", "Emin": -999999, "Emax": 999999, "capitals": 1, "clamp": 0,
    "traps": ["DivisionByZero", "InvalidOperation", "Overflow"],
}
_NUMPY_ERROR_DEFAULTS = {"divide": "warn", "over": "warn", "under": "ignore", "invalid": "warn"}
_NUMPY_PRINT_DEFAULTS = {
    "precision": 8, "threshold": 1000, "edgeitems": 3, "linewidth": 75, "suppress": False, "legacy": False, "nanstr": "nan",
    "infstr": "inf", "sign": "-", "floatmode": "maxprec", "formatter": None,
}
_LOCALE_DEFAULTS = dict.fromkeys(("LC_COLLATE", "LC_MONETARY", "LC_NUMERIC", "LC_TIME"), "C")
# These choose a window system, which a PC does not have.
_MATPLOTLIB_DISPLAY_KEYS = ("backend", "backend_fallback", "interactive", "figure.hooks")


class Setting(NamedTuple):
    """A group of values. Each function takes the module."""

    module: str
    defaults: Callable[[Any], Values]  # Its keys are the values that travel.
    read: Callable[[Any], Values]
    apply: Callable[[Any, Values], object]  # gets only the values that have to change


class Snapshot(NamedTuple):
    """The settings of the caller's thread at one moment."""

    # Each setting of an imported module, with a pickle of its values that are not the default. Loading one may need its module.
    settings: tuple[tuple[str, bytes], ...]
    unsendable: list[str]  # for the user


def _single(module: str, default: object, getter: str, setter: str) -> Setting:
    return Setting(
        module, lambda _: {"value": default}, lambda m: {"value": getattr(m, getter)()}, lambda m, values: getattr(m, setter)(values["value"]))


def _read_decimal(decimal: Any) -> Values:
    context = decimal.getcontext()
    traps = sorted(signal.__name__ for signal, is_set in context.traps.items() if is_set)
    return {name: traps if name == "traps" else getattr(context, name) for name in _DECIMAL_DEFAULTS}


def _apply_decimal(decimal: Any, values: Values) -> None:
    values = _read_decimal(decimal) | values
    decimal.setcontext(decimal.Context(**values | {"traps": [getattr(decimal, name) for name in values["traps"]]}))


def _read_locale(locale: Any) -> Values:
    values = {name: locale.setlocale(getattr(locale, name)) for name in _LOCALE_DEFAULTS}
    return {name: "C" if value.partition(".")[0] in ("C", "POSIX") else value for name, value in values.items()}


def _read_pandas(pandas: Any) -> Values:
    config, values = pandas._config.config, {}
    for name in config._registered_options:
        value = config._global_config
        for part in name.split("."):  # get_option searches all names, and is too slow to call for each submission.
            value = value[part]
        values[name] = value
    return values


def _matplotlib_defaults(matplotlib: Any) -> Values:
    """The methods of rcParams would choose a backend, so this uses those of dict."""
    return {name: value for name, value in dict.items(matplotlib.rcParamsDefault) if name not in _MATPLOTLIB_DISPLAY_KEYS}


class _NamedCategory(type):
    """Matches a category of warnings by its name, so that a filter does not need the category's package."""

    def __subclasscheck__(cls, other: type) -> bool:
        return any(cls.__name__ == f"{base.__module__}.{base.__qualname__}" for base in other.__mro__)


def _read_filters(warnings: Any) -> Values:
    def text(pattern: re.Pattern[str] | str | None) -> str:
        return re.escape(pattern) + r"\Z" if isinstance(pattern, str) else pattern.pattern if pattern else ""

    return {"filters": [(action, text(message), f"{category.__module__}.{category.__qualname__}", text(module), line)
                        for action, message, category, module, line in warnings.filters]}


def _apply_filters(warnings: Any, values: Values) -> None:
    for action, message, category, module, line in reversed(values["filters"]):
        warnings.filterwarnings(action, message, _NamedCategory(category, (Warning,), {}), module, line)


SETTINGS = {
    "decimal context": Setting("decimal", lambda _: _DECIMAL_DEFAULTS, _read_decimal, _apply_decimal),
    "locale": Setting(
        "locale", lambda _: _LOCALE_DEFAULTS, _read_locale, lambda m, values: [m.setlocale(getattr(m, k), v) for k, v in values.items()]),
    "recursion limit": _single("sys", 1000, "getrecursionlimit", "setrecursionlimit"),
    "limit of digits": _single("sys", 4300, "get_int_max_str_digits", "set_int_max_str_digits"),
    "CSV field limit": _single("csv", 131072, "field_size_limit", "field_size_limit")._replace(
        apply=lambda m, values: m.field_size_limit(min(values["value"], 2**31 - 1))),  # Windows allows no more.
    "numpy error handling": Setting("numpy", lambda _: _NUMPY_ERROR_DEFAULTS, lambda m: dict(m.geterr()), lambda m, values: m.seterr(**values)),
    "numpy print options": Setting(
        "numpy", lambda _: _NUMPY_PRINT_DEFAULTS, lambda m: dict(m.get_printoptions()), lambda m, values: m.set_printoptions(**values)),
    "pandas options": Setting(
        "pandas", lambda m: {name: option.defval for name, option in m._config.config._registered_options.items()}, _read_pandas,
        lambda m, values: [m.set_option(*item) for item in values.items()]),
    "Matplotlib settings": Setting(
        "matplotlib", _matplotlib_defaults, lambda m: dict(dict.items(m.rcParams)), lambda m, values: m.rcParams.update(values)),
    "scikit-learn configuration": Setting(
        "sklearn", lambda m: dict(m._config._global_config), lambda m: dict(m.get_config()), lambda m, values: m.set_config(**values)),
    "PyTorch default type": Setting(
        "torch", lambda m: {"value": m.float32}, lambda m: {"value": m.get_default_dtype()}, lambda m, values: m.set_default_dtype(values["value"])),
    # This is last, because a filter may turn a warning of the others into an error.
    "warning filters": Setting("warnings", lambda _: {"filters": []}, _read_filters, _apply_filters),
}
# A named map must keep these. The others rarely change a result, and often change between a notebook's sessions.
ARITHMETIC_SETTINGS = ("decimal context", "PyTorch default type")


def _differing(values: Values, base: Values) -> Values:
    return {name: values[name] for name, other in base.items() if values[name] is not other and values[name] != other}


def _is_sendable(value: object) -> bool:
    try:
        return b"__main__" not in pickle.dumps(value)  # A PC has another main module.
    except (pickle.PicklingError, AttributeError, TypeError):
        return False


def read_settings() -> Snapshot:
    settings, unsendable = [], []
    for name, setting in SETTINGS.items():
        if not (module := sys.modules.get(setting.module)):
            continue
        try:
            changed = _differing(setting.read(module), setting.defaults(module))
        except Exception as error:  # Another version of a library may keep its settings elsewhere.
            unsendable.append(f"{name} ({error!r})")
            continue
        refused = [key for key, value in changed.items() if key != "filters" and not _is_sendable(value)]
        unsendable += [f"{key} in the {name}" for key in refused]
        sent = changed | dict.fromkeys(refused, ...)  # A PC keeps its own value for an ellipsis.
        settings.append((name, pickle.dumps(sent) if sent else b""))
    return Snapshot(tuple(settings), unsendable)


def apply_settings(settings: tuple[tuple[str, bytes], ...]) -> None:
    """Set the caller's values. That also resets those which an import has changed here, and which the caller has changed back."""
    for name, pickled in settings:
        setting = SETTINGS[name]
        try:
            if setting.module in sys.modules or pickled and importlib.util.find_spec(setting.module):
                module = importlib.import_module(setting.module)
                wanted = setting.defaults(module) | (pickle.loads(pickled) if pickled else {})
                if differing := _differing(setting.read(module), {key: value for key, value in wanted.items() if value is not ...}):
                    setting.apply(module, {key: wanted[key] for key in differing})
        except Exception as error:
            print(f"idlegrid: [value:{name}] a PC cannot use your {name} ({error!r}); keep the default until the calls are sent", file=sys.stderr)
