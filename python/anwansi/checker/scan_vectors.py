"""The totals of scans by schedule.md, for spec/vectors/scans.json."""
import json
import operator
import re

from .rows import canonical

COMBINE = {'sum': operator.add, 'min': min, 'max': max}
CAUSES = ('refused', 'threw', 'out-of-fuel', 'trapped', 'invalid', 'too-large')
TOO_LARGE = dict(cause='too-large', slice=16_384,
                 reason='a scan has at most 500 totals, with 12288 bytes as JSON')
MALFORMED = dict(cause='invalid', slice=0,
                 reason='the reply of a slice must be totals of at most 40 digits')


def totals_of(value, digits):
    """The numbers by kind and name, or None."""
    if type(value) is not dict or not all(
            kind in COMBINE and type(named) is dict for kind, named in value.items()):
        return None
    texts = {(kind, name): text for kind, named in value.items() for name, text in named.items()}
    if all(type(text) is str and re.fullmatch('-?[0-9]{1,%d}' % digits, text) for text in texts.values()):
        return {key: int(text) for key, text in texts.items()}


def text_of(value):
    if 'slice' in value:
        return canonical(value)
    return canonical({kind: {name: str(total) for (own, name), total in value.items() if own == kind}
                      for kind, _ in value})


def slice_value(outcome, slice):
    cause, reply = json.loads(outcome)
    if cause != 'done':
        return text_of(dict(cause=cause, reason=reply, slice=slice))
    totals = totals_of(reply, 40)
    return text_of({**MALFORMED, 'slice': slice} if totals is None else totals)


def lane_value(text):
    try:
        value = json.loads(text)
    except ValueError:
        return MALFORMED
    totals = totals_of(value, 48)
    return totals if totals is not None else value if value.get('cause') in CAUSES else MALFORMED


def merge(values):
    """Takes all lanes at once, so it agrees with the ledger only if their order does not matter."""
    lanes = [lane_value(text) for text in values]
    failures, totals = [lane for lane in lanes if 'slice' in lane], {}
    for key, total in (one for lane in lanes if 'slice' not in lane for one in lane.items()):
        totals[key] = COMBINE[key[0]](totals[key], total) if key in totals else total
    if len(totals) > 500 or sum(len(canonical(name).encode()) for _, name in totals) > 12_288:
        failures.append(TOO_LARGE)
    value = min(failures, key=lambda one: one['slice'], default=totals)
    text = text_of(value)
    failure = value if failures else TOO_LARGE if len(text.encode()) > 12_288 else None
    result = f'{{"totals":{text}}}' if failure is None else canonical(
        {'failure': {name: failure[name] for name in ('cause', 'reason')}})
    return {name: len(one.encode()) if len(one.encode()) > 200 else one
            for name, one in dict(value=text, result=result).items()}


def dealt(slices, lanes):
    items = min(24, -(-slices // 4))
    sizes = [(k + 1) * slices // items - k * slices // items for k in range(items)]
    return {'items': items, 'lanes': ''.join(str(k % lanes) * size for k, size in enumerate(sizes))}


SCAN_FUNCTIONS = {'scans': {'sliceValue': slice_value, 'merge': merge, 'lanes': dealt}}
