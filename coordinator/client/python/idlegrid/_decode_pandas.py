"""The rules for values of pandas 1.5 to 3."""

import datetime
import importlib
import numbers
from typing import Any

import numpy
import pandas
from pandas.api.extensions import ExtensionArray, ExtensionDtype
from pandas.tseries.frequencies import to_offset

from ._decode_rules import FIRST_FIELD, NO_FIELDS, Rule, all_are, require
from ._encode_pandas import NULLABLE_DTYPES

_VALUES = (numpy.ndarray, ExtensionArray)
_ZONE = (datetime.tzinfo, str, type(None))
_ENDPOINT = (numbers.Real, pandas.Timestamp, pandas.Timedelta)


def _require_vector(array: Any, kinds: str) -> None:
    require(type(array) is numpy.ndarray and array.ndim == 1 and array.dtype.kind in kinds, "invalid array in a pandas value")


def _zone(zone: Any) -> Any:
    """Resolves the name of a pytz time zone. pandas itself would also accept the path of a file."""
    return importlib.import_module("pytz").timezone(zone) if isinstance(zone, str) else zone


def _in_zone(utc: Any, zone: Any) -> Any:
    return utc if zone is None else utc.tz_localize("UTC").tz_convert(_zone(zone))


def _column(values: Any, length: int) -> Any:
    # pandas would repeat a single value to any length. The dtype keeps it from inferring another one for objects.
    require(values.shape == (length,), "a column and its index differ in length")
    return pandas.Series(values, dtype=values.dtype, copy=False)


def _labelled(value: Any, index: Any, attrs: dict[Any, Any], allows_duplicates: bool) -> Any:
    value.index = index
    value.attrs = attrs
    value.flags.allows_duplicate_labels = allows_duplicates
    return value


def _series(name: object, index: Any, attrs: dict[Any, Any], allows_duplicates: bool, values: Any) -> Any:
    series = _column(values, len(index))
    series.name = name
    return _labelled(series, index, attrs, allows_duplicates)


def _frame(labels: Any, index: Any, attrs: dict[Any, Any], allows_duplicates: bool, *columns: Any) -> Any:
    by_position = {position: _column(values, len(index)) for position, values in enumerate(columns)}
    frame = pandas.DataFrame(by_position, index=pandas.RangeIndex(len(index)))
    frame.columns = labels
    return _labelled(frame, index, attrs, allows_duplicates)


def _index(name: object, values: Any, frequency: Any) -> Any:
    index = pandas.Index(values, dtype=values.dtype, name=name, tupleize_cols=False, copy=True)
    return index if frequency is None else type(index)(index, freq=frequency)


def _multi_index(names: list[Any], levels: list[Any], codes: list[Any]) -> Any:
    require(all_are(levels, pandas.Index), "invalid levels")
    for level_codes in codes:
        _require_vector(level_codes, "i")
    return pandas.MultiIndex(levels, codes, names=names, copy=True, verify_integrity=True)


def _categorical(codes: Any, dtype: Any) -> Any:
    _require_vector(codes, "i")
    return pandas.Categorical.from_codes(codes.copy(), dtype=dtype)


def _nullable(values: Any, mask: Any) -> Any:
    _require_vector(values, "biuf")
    _require_vector(mask, "b")
    constructor = {"b": pandas.arrays.BooleanArray, "f": pandas.arrays.FloatingArray}.get(values.dtype.kind)
    return (constructor or pandas.arrays.IntegerArray)(values, mask, copy=True)


def _times(values: Any, zone: Any) -> Any:
    _require_vector(values, "mM")
    return _in_zone(pandas.array(values), zone)


def _periods(ordinals: Any, dtype: Any) -> Any:
    _require_vector(ordinals, "i")
    return pandas.arrays.PeriodArray(ordinals, dtype=dtype)


def _string_dtype(storage: str, uses_na: bool) -> Any:
    return pandas.StringDtype(storage) if uses_na else pandas.StringDtype(storage, na_value=numpy.nan)


RULES = {
    "pandas.DataFrame": Rule(_frame, (pandas.Index, pandas.Index, dict, bool), _VALUES, NO_FIELDS),
    "pandas.Series": Rule(_series, (object, pandas.Index, dict, bool, _VALUES), visited=FIRST_FIELD),
    "pandas.Index": Rule(_index, (object, _VALUES, (pandas.offsets.BaseOffset, type(None)))),
    "pandas.RangeIndex": Rule(lambda name, *bounds: pandas.RangeIndex(*bounds, name=name), (object, int, int, int), is_lazy=True),
    "pandas.MultiIndex": Rule(_multi_index, (list, list, list)),
    "pandas.Categorical": Rule(_categorical, (numpy.ndarray, pandas.CategoricalDtype), visited=NO_FIELDS),
    "pandas.nullable": Rule(_nullable, (numpy.ndarray, numpy.ndarray)),
    "pandas.strings": Rule(lambda dtype, *items: pandas.array(list(items), dtype=dtype), (pandas.StringDtype,), str | None),
    "pandas.times": Rule(_times, (numpy.ndarray, _ZONE)),
    "pandas.periods": Rule(_periods, (numpy.ndarray, pandas.PeriodDtype)),
    "pandas.intervals": Rule(pandas.arrays.IntervalArray.from_arrays, (pandas.Index, pandas.Index, str)),
    "pandas.Timestamp": Rule(lambda utc, zone: _in_zone(pandas.Timestamp(utc), zone), (numpy.datetime64, _ZONE)),
    "pandas.Timedelta": Rule(pandas.Timedelta, (numpy.timedelta64,)),
    "pandas.Period": Rule(lambda ordinal, frequency: pandas.Period(ordinal=ordinal, freq=frequency), (int, str)),
    "pandas.Interval": Rule(pandas.Interval, (_ENDPOINT, _ENDPOINT, str)),
    "pandas.NA": Rule(lambda: pandas.NA),
    "pandas.NaT": Rule(lambda: pandas.NaT),
    "pandas.offset": Rule(to_offset, (str,)),
    "pandas.CategoricalDtype": Rule(pandas.CategoricalDtype, ((pandas.Index, type(None)), bool | None)),
    "pandas.StringDtype": Rule(_string_dtype, (str, bool)),
    "pandas.DatetimeTZDtype": Rule(lambda unit, zone: pandas.DatetimeTZDtype(unit, _zone(zone)), (str, _ZONE)),
    "pandas.PeriodDtype": Rule(pandas.PeriodDtype, (str,)),
    "pandas.IntervalDtype": Rule(pandas.IntervalDtype, ((numpy.dtype, ExtensionDtype, type(None)), str | None)),
    "pandas.nullable_dtype": Rule(lambda name: NULLABLE_DTYPES[name](), (str,)),
}
