"""Decides how old a block is, by the rules that `node/client/http/block-age.ts` explains."""

import threading
import time
from dataclasses import dataclass
from typing import Any

from .node import STALE_MS, code_in

# With the default age of 20 s, a first answer may be 90 s behind this computer's clock.
CLOCK_SLACK_MS = 70_000
# The chain may fall behind by 1% of the elapsed time, so that no drift of a clock adds up.
LEAST_PACE = 0.99


@dataclass(frozen=True)
class _Sighting:
    """The latest verified block, with its elapsed age and both clocks at its arrival."""

    time_ms: int
    age_ms: float
    wall_ms: float
    monotonic_ms: float


class BlockAges:
    """Compares the chain's progress with the time that one client has seen pass."""

    def __init__(self, max_age_ms: float | None = None) -> None:
        self.max_age_ms = max_age_ms
        self._lock = threading.Lock()
        self._last: _Sighting | None = None

    def note(self, time_ms: int) -> None:
        """Takes the time of a verified block."""
        with self._lock:
            if self._last is None or time_ms > self._last.time_ms:
                clocks = 1_000 * time.time(), 1_000 * time.monotonic()
                self._last = _Sighting(time_ms, self._elapsed_ms(time_ms), *clocks)

    def why_stale(
        self, time_ms: int, status: dict[str, Any], max_age_ms: float | None = None
    ) -> str | None:
        """`status` is empty if unknown. A chosen limit gets no slack for the clock."""
        sync = status.get("sync")
        is_doubted = sync not in (None, "synced")
        elapsed_ms, off_ms = self._elapsed_ms(time_ms), 1_000 * time.time() - time_ms
        limit_ms, clock_ms = max_age_ms, off_ms
        if limit_ms is None:
            limit_ms = 0 if sync == "stalled" else STALE_MS
            clock_ms = abs(off_ms) if is_doubted else off_ms - CLOCK_SLACK_MS
        if max(elapsed_ms, clock_ms) < limit_ms:
            return None
        old = f"a block that is {max(elapsed_ms, off_ms) / 1_000:.0f} s old"
        if is_doubted:
            return f"{old}, and reports that it is not current ({code_in(status.get('reason'))})"
        if status.get("catchUp"):
            cause = "chain time is catching up after an outage"
            return f"{old}, because {cause}; to read meanwhile, raise max_age_ms"
        if elapsed_ms >= limit_ms:
            return old
        return f"{old} by this computer's clock, so that clock is ahead or the node is behind"

    def _elapsed_ms(self, time_ms: int) -> float:
        if (last := self._last) is None:
            return 0
        spans = 1_000 * time.monotonic() - last.monotonic_ms, 1_000 * time.time() - last.wall_ms
        # The clocks disagree after sleep or a correction. That ages only the known blocks.
        passed_ms = min(spans) * LEAST_PACE if time_ms > last.time_ms else max(spans)
        return max(0, last.age_ms + passed_ms - (time_ms - last.time_ms))
