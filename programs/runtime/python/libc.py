"""Runs before scripts and programs in version 2 of the engine, and must not change once it is released.

Where the C library would give a wrong result silently, it gives that of glibc or raises an error.
"""
import _locale
import errno
import os
import re
import sys
import time

c_strftime, c_setlocale = time.strftime, _locale.setlocale

# Each numeric directive of glibc: the directive that has its value, its width and its padding.
NUMBERS = {code: (code, 2, "0") for code in "CdgHImMSUVWy"} | {code: (code, 1, "0") for code in "uw"}
NUMBERS |= {code: (code, 4, "0") for code in "GY"}
NUMBERS |= {"e": ("d", 2, "_"), "k": ("H", 2, "_"), "l": ("I", 2, "_"), "j": ("j", 3, "0")}
plain_formats = set()


def strftime(format, moment=None, /):
    """The C library returns an empty string for a format with any directive that it lacks."""
    if moment is None:
        moment = time.localtime()
    if format in plain_formats:
        return c_strftime(format, moment)
    text = c_strftime(format, moment)
    if all(part and part[0] in "aAbBdFHIjmMpSTyY" for part in format.split("%")[1:]):
        if len(plain_formats) < 100:
            plain_formats.add(format)
        return text
    return re.sub(r"%([-_0^#]*)([0-9]*)([EO]?)([ -~]?)", lambda match: directive(match, moment), format)


def directive(match, moment):
    flags, width, modifier, code = match.groups()
    width, padding = int(width or 0), flags.strip("^#")[-1:]
    if modifier and code not in {"E": "cCnpPrRstTuxXyYzZ%", "O": "bBCdegGhHIjklmMnpPrRsStTuUVwWyzZ%"}[modifier]:
        code = ""
    if code in NUMBERS:
        source, digits, default = NUMBERS[code]
        text, padding = str(int(c_strftime("%" + source, moment))), padding or default
        width = width if padding == "-" else max(width, digits)
    elif code == "s":
        text = str(int(time.mktime(moment)))
    elif code == "Z":
        text = getattr(moment, "tm_zone", None) or ("UTC" if moment[8] >= 0 else "")
    elif code == "z" and (padding or width):
        raise ValueError(f"strftime does not support {match[0]} in Anwansi's sandbox")
    elif code and code in "aAbBcDFhnpPrRtTxXz%":
        text = c_strftime("%" + code.replace("P", "p"), moment)
    else:
        text = match[0]
    if code == "P" or "#" in flags and code in ("p", "Z"):
        text = text.lower()
    elif "^" in flags or "#" in flags and code in ("a", "A", "b", "B", "h"):
        text = text.upper()
    return text.rjust(width, "0" if padding == "0" else " ")


def setlocale(category, locale=None, /):
    """The C library accepts any name, and then behaves as in the C locale."""
    names = (locale or "C").split(";")
    if locale == "":
        get = os.environ.get
        kinds = [name for name, value in vars(_locale).items() if name[:3] == "LC_" and category in (value, _locale.LC_ALL)]
        names = [get("LC_ALL") or get(kind) or get("LANG") or "C" for kind in kinds]
    for name in names:
        if name.upper() not in ("C", "POSIX", "C.UTF-8", "C.UTF8"):
            raise _locale.Error(f"unsupported locale setting: Anwansi's sandbox has only the C locale, not {name}")
    return c_setlocale(category, locale)


def check_zone(zone):
    # node/client/engines/python/work.ts has the same pattern.
    if zone and not re.fullmatch(r":?(Etc/)?UTC0?", zone):
        raise OSError(errno.ENOTSUP, f"TZ={zone} is not supported: local time is UTC in Anwansi's sandbox. Use zoneinfo")


def putenv(name, value, /, put=os.putenv):
    if os.fsdecode(name) == "TZ":
        check_zone(os.fsdecode(value))
    put(name, value)


time.strftime = strftime
time.tzset = lambda: check_zone(os.environ.get("TZ"))
os.putenv = putenv
_locale.setlocale = sys.modules["locale"]._setlocale = setlocale
