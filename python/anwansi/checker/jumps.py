"""Chain time that can jump, after time.md."""
from dataclasses import dataclass, replace
from types import SimpleNamespace
from typing import Self

from .proofs import map_path, uint64
from .values import encode, need

JUMP_TIME_MAX = 2**47


@dataclass(frozen=True)
class Clock:
    """The times of a block. `end_ms` is the end of its epoch, or None in a network without epochs."""
    time_ms: int
    skipped_ms: int
    end_ms: int | None

    @property
    def running_ms(self) -> int:
        return self.time_ms - self.skipped_ms

    def child(self, time_ms: int, rules: int, step_min_ms: int, step_max_ms: int) -> Self:
        """L6, L63 to L65, after a block with these rules that neither closes its epoch nor scans."""
        step_ms = time_ms - self.time_ms
        if step_min_ms <= step_ms <= step_max_ms:
            return replace(self, time_ms=time_ms)
        need(step_ms > step_max_ms and rules >= 6 and time_ms <= JUMP_TIME_MAX, 'BLOCK_TIME')
        skipped_ms = step_ms - step_min_ms
        return replace(self, time_ms=time_ms, skipped_ms=self.skipped_ms + skipped_ms,
                       end_ms=None if self.end_ms is None else self.end_ms + skipped_ms)

    def nonce_second(self, deadline_ms: int) -> int:
        """L67"""
        return deadline_ms // 1_000 - self.skipped_ms // 1_000


def timer_index(seconds: set[int]) -> dict[bytes, bytes]:
    """L68: the entries of the state that index the seconds with timers."""
    following: dict[bytes, set[int]] = {}
    for second in seconds:
        digits = second.to_bytes(5)
        for length in range(5):
            key = b'timers/' + uint64(length) + uint64(int.from_bytes(digits[:length]))
            following.setdefault(key, set()).add(digits[length])
    return {key: encode(sorted(digits)) for key, digits in following.items()}


def scan(keys: list[bytes], start: bytes) -> tuple[list[int], bytes | None]:
    """L69: the seconds that one block finds in its parent's state, and the value of `timer-scan`."""
    found: list[int] = []
    paths = sorted((path, key) for key in keys if (path := map_path(key)) >= start)
    for visited, (path, key) in enumerate(paths, 1):
        if key.startswith(b'wake/'):
            found.append(int.from_bytes(key.removeprefix(b'wake/')))
        if visited == 4_096 or len(found) == 128:
            return found, path
    return found, None


def is_reachable(header: SimpleNamespace, genesis: SimpleNamespace) -> bool:
    """V79, V108"""
    age_ms: int = header.timeMs - genesis.timeMs
    named: int = getattr(header, 'version', genesis.version)
    rules = named if header.epoch or named >= 8 else genesis.version
    return ((rules >= 6 or age_ms <= header.height * genesis.parameters.stepMaxMs)
            and header.epoch <= header.height
            and header.epoch * getattr(genesis, 'epochMs', 0) <= age_ms)
