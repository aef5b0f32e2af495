"""The rules for the results of SciPy's tests, fits and solvers. No constructor of those runs."""

import importlib
import sys
from typing import Any

import numpy

from ._decode_objects import hides_template, new_instance
from ._decode_rules import NO_FIELDS, Rule, require
from ._encode_scipy import are_result_fields, is_result_class, package_of


def _result(module: str, name: str, has_namespace: bool, attributes: dict[str, Any], *items: Any) -> object:
    package = package_of(module)
    require(package, "not a result of SciPy")
    importlib.import_module(str(package))
    cls: Any = vars(sys.modules[module])[name]
    require(isinstance(cls, type) and is_result_class(cls), "not a result of SciPy")
    require(are_result_fields(attributes) and not any(hides_template(cls, key) for key in attributes), "invalid attributes")
    if issubclass(cls, dict):
        require(not items, "items for a class that is not a tuple")
        base: Any = dict
        result = base.__new__(cls)
        base.update(result, attributes)
        return result
    if has_namespace:
        attributes = attributes | {"_xp": importlib.import_module("scipy._lib._array_api").array_namespace(numpy.empty(0))}
    return new_instance(cls, attributes, items)


def _inverse_hessian(steps: Any, gradients: Any) -> object:
    require(all(type(array) is numpy.ndarray and array.dtype.kind == "f" for array in (steps, gradients)), "invalid inverse Hessian")
    return importlib.import_module("scipy.optimize").LbfgsInvHessProduct(steps, gradients)


RULES = {
    "scipy.result": Rule(_result, (str, str, bool, dict), object, NO_FIELDS),
    "scipy.inverse_hessian": Rule(_inverse_hessian, (numpy.ndarray, numpy.ndarray)),
}
