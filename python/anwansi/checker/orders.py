"""The queue of a table's orders, their outcomes and their ids, after orders.md and transactions.md."""
from collections import Counter
from dataclasses import dataclass, replace

from .proofs import list_root, map_path, tagged, uint64

OUTCOME_LIFE_MS = 30 * 86_400_000


def attempt_tag(write_id: str, number: int) -> int:
    """Z74"""
    return int.from_bytes(tagged('machine', 'order id', write_id, number)[:8])


def places_and_fee(line_bytes: int, is_large: bool, price: int) -> tuple[int, int]:
    """Z60, Z120"""
    if not is_large:
        return 1, 4 * price
    return -(-line_bytes // 2_048), (4 + line_bytes // 1_024) * price


def outcome_root(lines: list[bytes], outcomes: list[bytes]) -> bytes:
    """Z138"""
    return list_root([line + b'\n' + outcome for line, outcome in zip(lines, outcomes, strict=True)])


@dataclass(frozen=True)
class Queued:
    """An order in the queue."""
    writer: int
    tag: int
    ahead: int
    half: int | None = None


def next_group(queue: list[Queued]) -> list[Queued]:
    """Z63, Z64, Z169, for orders whose lines fit into one group (Z122)."""
    ready = [order for order in queue if order.ahead == 0]
    blocked: set[int] = set()
    counts: Counter[int] = Counter()
    ranks: dict[Queued, int] = {}
    for order in ready:
        if order.half != ready[0].half:
            blocked.add(order.writer)
        if order.writer not in blocked:
            ranks[order] = counts[order.writer]
            counts[order.writer] += 1
    return sorted(ranks, key=ranks.__getitem__)[:256]


def is_split(ending: list[Queued], code: str, reason: str) -> bool:
    """Z168. `ending` has the orders that Z71 would end."""
    return len(ending) > 1 and (code in ('TABLES_FULL', 'TABLE_DAMAGED')
                                or code == 'TABLE_JOB_FAILED' and reason != 'PROGRAM_INADMISSIBLE')


def split_queue(queue: list[Queued], ending: list[Queued], height: int) -> list[Queued]:
    """Z168: the queue after a split."""
    writers = list(dict.fromkeys(order.writer for order in ending))
    if len(writers) > 1:
        first = [order for order in ending if order.writer in writers[:-(-len(writers) // 2)]]
    else:
        first = ending[:-(-len(ending) // 2)]
    halved = [replace(order, half=2 * height + (order not in first)) if order in ending else order
              for order in queue]
    return sorted(halved, key=lambda order: order.writer in writers)


@dataclass
class Outcomes:
    """A writer's ended orders. `ended_ms` has a time for each number, even for those below `first`."""
    table: bytes
    writer: bytes
    ended_ms: list[int]
    first: int = 0
    removed_ms: int = 0

    @property
    def key(self) -> bytes:
        return b'outcomes/' + self.table + self.writer

    def state_keys(self) -> list[bytes]:
        return [self.key, *(b'outcome/' + self.table + self.writer + uint64(number)
                            for number in range(self.first, len(self.ended_ms)))]

    def remove(self, until_ms: int, most: int) -> int:
        """Removes the oldest outcomes that had ended by a time, and returns how many."""
        old = [ended for ended in self.ended_ms[self.first:][:most] if ended <= until_ms]
        if old:
            self.first, self.removed_ms = self.first + len(old), old[-1]
        return len(old)


def sweep(writers: list[Outcomes], other_keys: list[bytes], start: bytes | None,
          time_ms: int) -> bytes | None:
    """Z167: sweeps for one block. `start` and the result are the value of `outcome-sweep`."""
    keys = [*other_keys, *(key for outcomes in writers for key in outcomes.state_keys())]
    if start is not None:
        keys.append(b'outcome-sweep')
    by_path = {map_path(outcomes.key): outcomes for outcomes in writers}
    paths = sorted(path for path in map(map_path, keys) if path >= (start or b''))
    left = 128
    for visited, path in enumerate(paths, 1):
        if path in by_path:
            left -= by_path[path].remove(time_ms - OUTCOME_LIFE_MS, left)
        if left == 0 or visited == 256:
            return path
    return None
