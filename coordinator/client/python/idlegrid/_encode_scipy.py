"""Splits the results of SciPy's tests, fits and solvers into nodes. The decoder applies the same rules again."""

import sys
from typing import Any

from ._encode_objects import are_data_attributes, is_plain_class, split_own_object

PACKAGES = ("scipy.integrate", "scipy.optimize", "scipy.stats")


def package_of(module: str) -> str | None:
    return next((package for package in PACKAGES if f"{module}.".startswith(package + ".")), None)


def is_result_class(cls: type) -> bool:
    """Report whether cls is one of SciPy's records, which only hold values."""
    if package_of(cls.__module__) is None or not cls.__name__.endswith(("Result", "ConfidenceInterval")):
        return False
    if getattr(sys.modules.get(cls.__module__), "__dict__", {}).get(cls.__name__) is not cls:
        return False
    return is_plain_class(cls, lambda base: base is dict or base.__module__.startswith("scipy."))


def are_result_fields(fields: dict[Any, object]) -> bool:
    """An inverse Hessian is callable, but only multiplies arrays."""
    return are_data_attributes({name: None if _is_inverse_hessian(value) else value for name, value in fields.items()})


def _is_inverse_hessian(value: object) -> bool:
    return type(value) is getattr(sys.modules.get("scipy.optimize"), "LbfgsInvHessProduct", None)


def split(value: Any) -> tuple[Any, ...] | None:
    """Returns the node of value, or None if it has no safe form."""
    cls = type(value)
    if _is_inverse_hessian(value):
        return "scipy.inverse_hessian", value.sk, value.yk
    if not is_result_class(cls):
        return None
    if isinstance(value, dict):  # Its items are its attributes.
        return ("scipy.result", cls.__module__, cls.__name__, False, dict(value)) if are_result_fields(value) else None
    if (node := split_own_object(value, lambda base: True)) is None:
        return None
    attributes, *items = node[3:]
    # Some results keep the module that has the functions for their arrays.
    has_namespace = getattr(attributes.get("_xp"), "__name__", "").endswith("numpy")
    if has_namespace:
        del attributes["_xp"]
    return "scipy.result", cls.__module__, cls.__name__, has_namespace, attributes, *items
