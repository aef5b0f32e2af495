"""Describes this process's time zone as a TZif file (RFC 8536), on any system and however the zone was chosen."""

import calendar
import functools
import os
import struct
import time

DAY = 86400
# The years 1902 to 2100. Windows has no local times before 1970.
FIRST, LAST = (DAY if os.name == "nt" else -(2**31) + 30 * DAY), 4_134_000_000
# No zone changes its offset and changes it back sooner.
STEP = 6 * DAY
# A winter and a summer day.
SAMPLES = (1_736_000_000, 1_751_500_000)


def current_zone() -> tuple[bytes, dict[int, int]]:
    """Return the file, and the offsets from UTC in seconds at some times."""
    offsets = {moment: _rule_at(moment)[0] for moment in SAMPLES}
    return _encode((os.environ.get("TZ"), time.tzname, *offsets.values())), offsets


def _rule_at(moment: int) -> tuple[int, bool, str]:
    local = time.localtime(moment)
    # On Windows, tm_gmtoff overflows from 2038. Elsewhere it is better, because some zones count leap seconds.
    offset = local.tm_gmtoff if abs(local.tm_gmtoff) < DAY else calendar.timegm(local) - moment
    return offset, local.tm_isdst > 0, local.tm_zone


@functools.lru_cache(maxsize=4)
def _encode(cache_key: object) -> bytes:
    changes = [(FIRST, _rule_at(FIRST))]
    for after in range(FIRST, LAST, STEP):
        if _rule_at(after) != changes[-1][1]:
            before = after - STEP
            while after - before > 1:
                middle = (before + after) // 2
                before, after = (middle, after) if _rule_at(middle) == changes[-1][1] else (before, middle)
            changes.append((after, _rule_at(after)))
    rules = list(dict.fromkeys(rule for _, rule in changes))
    types, names = b"", b""
    for offset, is_summer, name in rules:
        entry = name.encode(errors="replace") + b"\0"  # Windows has full names instead of abbreviations.
        names += b"" if entry in names else entry
        types += struct.pack(">iBB", offset, is_summer, names.index(entry))

    def block(time_format: str, transitions: list[tuple[int, tuple[int, bool, str]]]) -> bytes:
        header = struct.pack(">5s15x6I", b"TZif2", 0, 0, 0, len(transitions), len(rules), len(names))
        times = b"".join(struct.pack(time_format, moment) for moment, _ in transitions)
        return header + times + bytes(rules.index(rule) for _, rule in transitions) + types + names

    return block(">i", []) + block(">q", changes) + b"\n\n"
