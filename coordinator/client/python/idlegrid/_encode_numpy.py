"""Splits numpy values and scipy's sparse matrices into nodes. It is imported only when a result contains one."""

import sys
from typing import Any

import numpy
import numpy.linalg

SPARSE_CLASSES = frozenset(
    f"{layout}_{kind}" for layout in ("csr", "csc", "bsr", "coo", "dia", "dok", "lil") for kind in ("matrix", "array")
)
# The named tuples that the functions of numpy.linalg return. Their module was renamed in numpy 2.
LINALG_RESULTS = {
    name: cls
    for name, cls in vars(sys.modules.get("numpy.linalg._linalg") or sys.modules["numpy.linalg.linalg"]).items()
    if name in ("EigResult", "EighResult", "QRResult", "SlogdetResult", "SVDResult")
}


def split(value: Any) -> tuple[Any, ...] | None:
    """Returns the node of value, or None if it has no safe form."""
    cls = type(value)
    if cls is numpy.ndarray:
        return _split_array(value)
    if isinstance(value, numpy.generic):
        array = numpy.asarray(value)
        return ("numpy.scalar", array.dtype, array.tobytes()) if _is_raw(array.dtype) and cls is array.dtype.type else None
    if isinstance(value, numpy.dtype):
        return _split_dtype(value)
    if cls is LINALG_RESULTS.get(cls.__name__):
        return "numpy.linalg", cls.__name__, *value
    if cls is numpy.matrix:
        return "numpy.matrix", numpy.asarray(value)
    if cls.__name__ in SPARSE_CLASSES and cls is getattr(sys.modules.get("scipy.sparse"), cls.__name__, None):
        return _split_sparse(value)
    if cls is numpy.ma.MaskedArray:
        return _split_masked(value)
    return ("numpy.masked",) if value is numpy.ma.masked else None


def _is_raw(dtype: Any) -> bool:
    """Reports whether the bytes of an array with this dtype are its whole content."""
    return not dtype.hasobject and dtype.itemsize > 0


def _split_array(array: Any) -> tuple[Any, ...] | None:
    order = "F" if array.flags.f_contiguous and not array.flags.c_contiguous else "C"
    if _is_raw(array.dtype):
        return "numpy.array", array.dtype, order, array.tobytes(order), *array.shape
    if array.dtype.kind in "OT":
        return "numpy.objects", array.dtype, order, array.ravel(order).tolist(), *array.shape
    return None


def _split_dtype(dtype: Any) -> tuple[Any, ...] | None:
    if dtype.metadata or dtype.type is numpy.record:
        return None
    if dtype.subdtype:
        return "numpy.subarray_dtype", dtype.base, *dtype.shape
    if dtype.names is not None:
        fields = [dtype.fields[name] for name in dtype.names]
        if any(len(field) > 2 for field in fields):  # It has titles.
            return None
        formats, offsets = [field[0] for field in fields], [field[1] for field in fields]
        return "numpy.struct_dtype", list(dtype.names), formats, offsets, dtype.itemsize, dtype.isalignedstruct
    code = "T" if dtype.kind == "T" else dtype.str
    return ("numpy.dtype", code) if dtype.kind in "biufcmMOSUVT" and numpy.dtype(code) == dtype else None


def _split_masked(array: Any) -> tuple[Any, ...] | None:
    if type(array.data) is not numpy.ndarray:
        return None
    # The constructor would convert the default fill value, such as 999999 or "N/A", to a dtype that may be too small for it.
    ma: Any = numpy.ma
    is_default = array.dtype.names is None and str(array.fill_value) == str(ma.MaskedArray(array.data).fill_value)
    fill_value = None if is_default else numpy.asarray(array.fill_value)
    return "numpy.MaskedArray", array.data, numpy.asarray(ma.getmask(array)), fill_value, bool(array.hardmask)


def _split_sparse(matrix: Any) -> tuple[Any, ...]:
    name = type(matrix).__name__
    shape = tuple(map(int, matrix.shape))
    if matrix.format == "dia":
        return "numpy.sparse", name, shape, matrix.data, matrix.offsets
    if matrix.format in ("coo", "dok"):
        matrix = matrix.tocoo()
        coordinates = matrix.coords if hasattr(matrix, "coords") else (matrix.row, matrix.col)  # scipy 1.13 added coords.
        return "numpy.sparse", name, shape, matrix.data, *coordinates
    if matrix.format == "lil":
        matrix = matrix.tocsr()
    return "numpy.sparse", name, shape, matrix.data, matrix.indices, matrix.indptr
