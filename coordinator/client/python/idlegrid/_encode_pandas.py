"""Splits values of pandas 1.5 to 3 into nodes. It is imported only when a result contains one."""

from collections.abc import Callable
from typing import Any

import numpy
import pandas
from pandas.tseries.frequencies import to_offset

NULLABLE_DTYPES = {
    name: getattr(pandas, f"{name}Dtype")
    for name in "Boolean Float32 Float64 Int8 Int16 Int32 Int64 UInt8 UInt16 UInt32 UInt64".split()
}


def split(value: Any) -> tuple[Any, ...] | None:
    """Returns the node of value, or None if it has no safe form."""
    if isinstance(value, pandas.offsets.BaseOffset):
        return _split_offset(value)
    splitter = _SPLITTERS.get(type(value))
    return splitter(value) if splitter else None


def _split_offset(offset: Any) -> tuple[Any, ...] | None:
    try:
        return ("pandas.offset", offset.freqstr) if to_offset(offset.freqstr) == offset else None
    except ValueError:  # The offset has no short name.
        return None


def _values(column: Any) -> Any:
    """Returns the numpy array or extension array of a Series or Index."""
    return column.to_numpy() if isinstance(column.dtype, numpy.dtype) else column.array


def _zone(tz: Any) -> Any:
    """Replaces a time zone of pytz, which pandas 2 uses, by its name."""
    return getattr(tz, "zone", None) or tz if type(tz).__module__.partition(".")[0] == "pytz" else tz


def _split_frame(frame: Any) -> tuple[Any, ...]:
    columns = (_values(column) for _, column in frame.items())
    return "pandas.DataFrame", frame.columns, frame.index, frame.attrs, frame.flags.allows_duplicate_labels, *columns


def _split_index(index: Any) -> tuple[Any, ...]:
    has_frequency = isinstance(index, (pandas.DatetimeIndex, pandas.TimedeltaIndex))
    return "pandas.Index", index.name, _values(index), index.freq if has_frequency else None


def _split_nullable(array: Any) -> tuple[Any, ...]:
    dtype = array.dtype.numpy_dtype
    return "pandas.nullable", array.to_numpy(dtype, na_value=dtype.type(0)), array.isna()


def _split_strings(array: Any) -> tuple[Any, ...]:
    return "pandas.strings", array.dtype, *array.to_numpy(object, na_value=None)


_SPLITTERS: dict[type, Callable[[Any], tuple[Any, ...]]] = {
    pandas.DataFrame: _split_frame,
    pandas.Series: lambda v: ("pandas.Series", v.name, v.index, v.attrs, v.flags.allows_duplicate_labels, _values(v)),
    pandas.Index: _split_index,
    pandas.CategoricalIndex: _split_index,
    pandas.DatetimeIndex: _split_index,
    pandas.TimedeltaIndex: _split_index,
    pandas.PeriodIndex: _split_index,
    pandas.IntervalIndex: _split_index,
    # Before pandas 2, these are subclasses of Index.
    **{type(pandas.Index([], dtype=dtype)): _split_index for dtype in ("int64", "uint64", "float64")},
    pandas.RangeIndex: lambda v: ("pandas.RangeIndex", v.name, v.start, v.stop, v.step),
    pandas.MultiIndex: lambda v: ("pandas.MultiIndex", list(v.names), list(v.levels), list(v.codes)),
    pandas.Categorical: lambda v: ("pandas.Categorical", v.codes, v.dtype),
    pandas.arrays.BooleanArray: _split_nullable,
    pandas.arrays.IntegerArray: _split_nullable,
    pandas.arrays.FloatingArray: _split_nullable,
    pandas.arrays.StringArray: _split_strings,
    pandas.arrays.ArrowStringArray: _split_strings,
    pandas.arrays.DatetimeArray: lambda v: ("pandas.times", v.to_numpy(f"datetime64[{getattr(v, 'unit', 'ns')}]"), _zone(v.tz)),
    pandas.arrays.TimedeltaArray: lambda v: ("pandas.times", v.to_numpy(), None),
    pandas.arrays.PeriodArray: lambda v: ("pandas.periods", v.asi8, v.dtype),
    pandas.arrays.IntervalArray: lambda v: ("pandas.intervals", v.left, v.right, v.closed),
    pandas.Timestamp: lambda v: ("pandas.Timestamp", v.to_datetime64(), _zone(v.tz)),
    pandas.Timedelta: lambda v: ("pandas.Timedelta", v.to_timedelta64()),
    pandas.Period: lambda v: ("pandas.Period", v.ordinal, v.freqstr),
    pandas.Interval: lambda v: ("pandas.Interval", v.left, v.right, v.closed),
    type(pandas.NA): lambda v: ("pandas.NA",),
    type(pandas.NaT): lambda v: ("pandas.NaT",),
    pandas.CategoricalDtype: lambda v: ("pandas.CategoricalDtype", v.categories, v.ordered),
    pandas.StringDtype: lambda v: ("pandas.StringDtype", v.storage, v.na_value is pandas.NA),
    pandas.DatetimeTZDtype: lambda v: ("pandas.DatetimeTZDtype", v.unit, _zone(v.tz)),
    pandas.PeriodDtype: lambda v: ("pandas.PeriodDtype", v.name),
    pandas.IntervalDtype: lambda v: ("pandas.IntervalDtype", v.subtype, v.closed),
    **{cls: lambda v: ("pandas.nullable_dtype", type(v).__name__.removesuffix("Dtype")) for cls in NULLABLE_DTYPES.values()},
}
