"""The canonical JSON of keys and values, after table.md."""
import json
from decimal import Context, Decimal

from .values import Refused, need


def parsed(text):
    try:
        return json.loads(text, parse_int=float)
    except (ValueError, RecursionError):
        raise Refused('Z2: not JSON') from None


def canonical(value, depth=0):
    """Z2"""
    if type(value) is float:
        need(abs(value) < 2**53, 'Z2: too large a number')
        # The caller's decimal context may have a lower precision.
        number = Decimal(repr(value or 0.0)).normalize(Context(prec=17))
        return f'{number:e}' if 0 < abs(value) < 1e-6 else f'{number:f}'
    if type(value) not in (list, dict):
        return json.dumps(value, ensure_ascii=False)
    need(depth < 32, 'Z2: too deep')
    if type(value) is list:
        return f'[{",".join(canonical(one, depth + 1) for one in value)}]'
    names = sorted(value, key=lambda name: name.encode('utf-16-be', 'surrogatepass'))
    return '{' + ','.join(f'{canonical(name)}:{canonical(value[name], depth + 1)}'
                          for name in names) + '}'
