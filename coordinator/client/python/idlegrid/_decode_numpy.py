"""The rules for numpy values and scipy's sparse matrices."""

import re
from typing import Any

import numpy

from ._decode_rules import FIRST_FIELD, Rule, all_are, require
from ._encode_numpy import LINALG_RESULTS, SPARSE_CLASSES

_DTYPE_CODE = re.compile(r"[<>|][biufcmMOSUV]\d*(\[\w+\])?|T")


def _dtype(code: str) -> Any:
    require(_DTYPE_CODE.fullmatch(code), "invalid dtype")
    return numpy.dtype(code)


def _struct_dtype(names: list[Any], formats: list[Any], offsets: list[Any], itemsize: int, aligned: bool) -> Any:
    require(all_are(names, str) and all_are(formats, numpy.dtype) and all_are(offsets, int), "invalid structured dtype")
    description: Any = {"names": names, "formats": formats, "offsets": offsets, "itemsize": itemsize}
    return numpy.dtype(description, align=aligned)


def _array(dtype: Any, order: Any, data: bytes, *shape: int) -> Any:
    require(not dtype.hasobject, "an array of objects cannot be read from bytes")
    return numpy.frombuffer(data, dtype).reshape(shape, order=order).copy(order)


def _objects(dtype: Any, order: Any, items: list[Any], *shape: int) -> Any:
    require(dtype.kind == "O" or dtype.kind == "T" and all_are(items, str), "invalid array of objects")
    flat = numpy.fromiter(items, object, len(items))
    return flat.astype(dtype, copy=False).reshape(shape, order=order)


def _masked_array(data: Any, mask: Any, fill_value: Any, hard_mask: bool) -> Any:
    require(not mask.dtype.hasobject, "invalid mask")
    constructor: Any = numpy.ma.MaskedArray
    has_mask = mask.ndim > 0 or mask.dtype.names or mask
    return constructor(data, mask if has_mask else numpy.ma.nomask, fill_value=fill_value, hard_mask=hard_mask)


def _sparse(name: str, shape: tuple[Any, ...], data: Any, *indices: Any) -> Any:
    """Checks every index, because scipy's compiled code does not. The matrix gets copies, which no other value can change."""
    require(name in SPARSE_CLASSES and all_are(shape, int), "invalid sparse matrix")
    require(data.dtype.kind in "biufc" and all(index.dtype.kind == "i" for index in indices), "invalid sparse matrix")
    import scipy.sparse

    layout, kind = name.split("_")
    stored_layout = {"dok": "coo", "lil": "csr"}.get(layout, layout)
    constructor = getattr(scipy.sparse, f"{stored_layout}_{kind}")
    if stored_layout == "coo":
        return constructor((data, indices), shape=shape, copy=True).asformat(layout)
    require(len(indices) == (1 if layout == "dia" else 2), "invalid sparse matrix")
    matrix = constructor((data, *indices), shape=shape, copy=True)
    if layout != "dia":
        # check_format does not look at indptr if the matrix claims to be empty.
        require((matrix.indptr[:-1] <= matrix.indptr[1:]).all(), "indptr of a sparse matrix decreases")
        matrix.check_format(full_check=True)
    return matrix.asformat(layout)


RULES = {
    "numpy.dtype": Rule(_dtype, (str,)),
    "numpy.subarray_dtype": Rule(lambda base, *shape: numpy.dtype((base, shape)), (numpy.dtype,), int),
    "numpy.struct_dtype": Rule(_struct_dtype, (list, list, list, int, bool)),
    "numpy.array": Rule(_array, (numpy.dtype, str, bytes), int),
    "numpy.objects": Rule(_objects, (numpy.dtype, str, list), int, FIRST_FIELD),
    "numpy.scalar": Rule(lambda dtype, data: _array(dtype, "C", data)[()], (numpy.dtype, bytes)),
    "numpy.matrix": Rule(lambda array: array.view(numpy.matrix), (numpy.ndarray,)),
    "numpy.MaskedArray": Rule(_masked_array, (numpy.ndarray, numpy.ndarray, numpy.ndarray | None, bool)),
    "numpy.masked": Rule(lambda: numpy.ma.masked),
    "numpy.linalg": Rule(lambda name, *items: LINALG_RESULTS[name](*items), (str,), object),
    "numpy.sparse": Rule(_sparse, (str, tuple, numpy.ndarray), numpy.ndarray),
}
