"""The canonical JSON of keys and values, after table.md."""
import json
import re
from decimal import Context, Decimal

from .values import Refused, need

LINE_LENGTH_MAX = 2**17
STRING_OR_BRACKET = re.compile(r'"(?:[^"\\]|\\.)*"?|[\[\]{}]')


def parsed(text):
    try:
        try:
            return decoded(text, [])
        except RecursionError:
            return decoded_by_level(text)
    except ValueError:
        raise Refused('Z2: not JSON') from None


def decoded(text, parts):
    """JSON has no NaN or Infinity, so each such word stands for the next of `parts`."""
    left = parts[::-1]

    def next_part(_):
        need(len(left) > 0, 'Z2: not JSON')
        return left.pop()

    return json.loads(text, parse_int=float, parse_constant=next_part)


def decoded_by_level(text):
    """Decodes each list and object by itself, the innermost first, without recursion.

    Z11: if a line repeats a name, only the last value counts, so the others can have any depth.
    """
    need(len(text) <= LINE_LENGTH_MAX, 'Z2: too long')
    outer, pieces, parts, at = [], [], [], 0
    for found in STRING_OR_BRACKET.finditer(text):
        if found[0] in ('[', '{'):
            pieces.append(text[at:found.start()] + ' NaN ')
            outer.append((pieces, parts))
            pieces, parts, at = [], [], found.start()
        elif found[0] in (']', '}'):
            need(len(outer) > 0, 'Z2: not JSON')
            value = decoded(''.join(pieces) + text[at:found.end()], parts)
            (pieces, parts), at = outer.pop(), found.end()
            parts.append(value)
    need(not outer, 'Z2: not JSON')
    return decoded(''.join(pieces) + text[at:], parts)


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
