"""Computes the vectors of time jumps, orders, groups and certificates from their JSON."""
from collections.abc import Callable
from functools import cache
from types import SimpleNamespace
from typing import Any

from . import orders
from .certified import CertifiedLane, early_draws
from .jumps import Clock, is_reachable, scan, timer_index
from .owners import decision_id, settings_id
from .proofs import blob_cid, dev_seat, map_root, uint64
from .values import Refused, encode, plain, types

Fields = dict[str, Any]
raw = bytes.fromhex


def blocks(rules: int, genesisMs: int, stepMinMs: int, stepMaxMs: int, epochMs: int,
           nonceLifeMs: int, times: list[int]) -> list[Fields | str]:
    """A block that is refused does not become the parent of the next."""
    clock = Clock(genesisMs, 0, genesisMs + epochMs if epochMs else None)
    results: list[Fields | str] = []
    for time_ms in times:
        try:
            clock = clock.child(time_ms, rules, stepMinMs, stepMaxMs)
            results.append({'skippedMs': clock.skipped_ms, 'runningMs': clock.running_ms,
                            'endMs': clock.end_ms,
                            'nonceSecond': clock.nonce_second(time_ms + nonceLifeMs)})
        except Refused as code:
            results.append(str(code))
    return results


def timers(added: list[int], removed: list[int]) -> list[list[bytes]]:
    return sorted(map(list, timer_index(set(added) - set(removed)).items()))


def scans(seconds: int, otherKeys: int, blocks: int) -> list[Fields]:
    """The state begins with `wake/` for the seconds 0, 1 and so on, and the keys k0, k1 and so on."""
    keys = [*(b'wake/' + uint64(second) for second in range(seconds)),
            *(f'k{at}'.encode() for at in range(otherKeys))]
    state = first_state = {key: key for key in keys}
    indexed: set[int] = set()
    path: bytes | None = b''
    results: list[Fields] = []
    for _ in range(blocks):
        if path is not None:
            found, path = scan(list(state), path)
            indexed.update(found)
        state = first_state | timer_index(indexed) | ({b'timer-scan': encode(path)} if path else {})
        results.append({'scan': path, 'stateRoot': map_root(state)})
    return results


def splits(queue: list[Fields], failures: list[Fields]) -> list[Fields]:
    waiting = [orders.Queued(**order) for order in queue]
    results: list[Fields] = []
    for failure in failures:
        group = orders.next_group(waiting)
        ending = group[:failure['results']]
        after = None
        if orders.is_split(ending, failure['code'], failure['reason']):
            waiting = orders.split_queue(waiting, ending, failure['height'])
            after = [{'tag': order.tag, 'half': order.half} for order in waiting]
        results.append({'group': [order.tag for order in group], 'queue': after})
    return results


def sweeps(table: str, writers: list[Fields], otherKeys: int, times: list[int]) -> list[Fields]:
    """Outcome i of a writer ended at the time i + 1, and the other keys are k0, k1 and so on."""
    kept = [orders.Outcomes(raw(table), raw(one['writer']), list(range(1, one['outcomes'] + 1)))
            for one in writers]
    other_keys = [f'k{at}'.encode() for at in range(otherKeys)]
    path = None
    results: list[Fields] = []
    for time_ms in times:
        path = orders.sweep(kept, other_keys, path, time_ms)
        results.append({'sweep': path, 'kept': [{'first': one.first, 'removedMs': one.removed_ms}
                                                for one in kept]})
    return results


def log_of(terms: Fields, group: list[Fields], outcomes: list[list[str]]) -> bytes:
    """Z67, Z138, CT16, for orders of transactions."""
    def wire(fields: Fields, names: str) -> list[Any]:
        return [raw(fields[name]) if type(fields[name]) is str else fields[name]
                for name in names.split()]

    log: list[Any] = [
        [*wire(terms, 'table root version timeMs rate price room format patch'),
         [raw(owner) for owner in terms['owners']], terms['createdMs'],
         *([terms['rules'], terms['isSealed']] if 'rules' in terms else [])],
        [[*wire(order, 'writer tag lines fuel rounds program expected budget fuelMax'), 0]
         for order in group]]
    if outcomes:
        log.append([''.join(f'{line}\n' for line in lines).encode() for lines in outcomes])
    return encode(log)


def commits_to_outcomes(given: Fields, gives: Fields) -> bool:
    """Z138: whether the result of a group fits its outcomes, which only its program can confirm."""
    outcomes, results = gives['outcomes'], gives['result']['results']
    for at, result in enumerate(results):
        lines = raw(given['orders'][at]['lines']).split(b'\n')[:-1]
        ends = [] if result['failure'] else [line.encode() for line in outcomes[at]]
        expected = {'messages': len(lines),
                    'refused': sum(not end.startswith(b'["done",') for end in ends),
                    'outcomes': orders.outcome_root(lines, ends).hex() if ends else None}
        if expected != {name: result[name] for name in expected}:
            return False
    log = log_of(given['terms'], given['orders'], outcomes)
    return plain({'cid': blob_cid(log), 'bytes': len(log)}) == gives['result']['log']


def with_bytes(fields: Fields) -> Fields:
    return {name: raw(one) if type(one) is str else one for name, one in fields.items()}


@cache
def dev_key(seat: int) -> bytes:
    return dev_seat(seat)[0]


def certified(name: str, lane: Fields, proposer: int, certificate: str) -> Fields | str:
    keys = [dev_key(seat) for seat in range(len(lane['order']))]
    try:
        return CertifiedLane(**with_bytes(lane), skippedViews=0, keys=keys).closed_by(
            types['signed statement'].read(raw(certificate)), proposer)
    except Refused as code:
        return str(code)


LEDGER_FUNCTIONS: dict[str, dict[str, Callable[..., object]]] = {
    'time': {
        'blocks': blocks,
        'reachable': lambda header, genesis: is_reachable(
            SimpleNamespace(**header),
            SimpleNamespace(**{**genesis, 'parameters': SimpleNamespace(**genesis['parameters'])})),
        'scans': scans,
        'timers': timers,
    },
    'certificates': {
        'earlyDraws': lambda network, seats, times, block, tasks: early_draws(
            raw(network), seats, SimpleNamespace(**times), SimpleNamespace(**with_bytes(block)),
            [SimpleNamespace(**task, items=task['subtasks']) for task in tasks]),
        'certificate': certified,
    },
    'orders': {
        'tag': lambda id, attempt: orders.attempt_tag(id, attempt),
        'placesAndFee': lambda lineBytes, isLarge, price: list(
            orders.places_and_fee(lineBytes, isLarge, price)),
        'splits': splits,
        'sweeps': sweeps,
        'decisionId': lambda change: decision_id(types['table change'].read(raw(change))),
        'settingsId': lambda table, head: settings_id(raw(table), types['table'].read(raw(head))),
    },
}
