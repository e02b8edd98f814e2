"""Several nodes, which look to the rest of the client like one node that may say anything.

An attempt is a request together with the checks of its response. It goes to the preferred node,
and then to the others, until one passes. That node is preferred from then on. An attempt never
signs, so the next node gets the same bytes, and a move adds no risk to a write.
"""

import time
from collections.abc import Callable
from copy import copy
from dataclasses import dataclass, field
from os import PathLike
from typing import NotRequired, TypedDict

from ..errors import AnwansiError
from .errors import ApiError, ClientError
from .node import (
    BEHIND_CODE,
    CATCH_UP_SECONDS,
    RETRY_PAUSE_SECONDS,
    TRANSIENT_CODES,
    Node,
    Source,
    T,
    is_transient,
)

# How long a node is asked only as a last resort, after each kind of failure.
LEFT_OUT_SECONDS = {"down": 30, "wrong": 600}
# A transaction lives for 30 s, and must still have time on the next nodes.
MOVE_SECONDS = 5
# A longer pause is cut to this, because a node is often back before the announced time.
PAUSE_SECONDS_MAX = 30


class ListedNode(TypedDict):
    """One node of a list. Its token is sent to no other node."""

    url: str
    token_file: NotRequired[str | PathLike[str] | None]


@dataclass
class _Shared:
    """The state that the copies of a list share. The first node is the preferred one."""

    nodes: list[Node]
    left_out_until: dict[Node, float]
    moved_at: float = 0
    # The end of the pause that a node's proxy has asked for, and its message.
    pauses: dict[Node, tuple[float, str]] = field(default_factory=dict)


class NodeList(Source):
    def __init__(self, nodes: list[Node], timeout: float) -> None:
        super().__init__(timeout)
        self._shared = _Shared(nodes, dict.fromkeys(nodes, 0))

    def ask(self, attempt: Callable[[Node], T], flaw_of: Callable[[T], float] | None = None) -> T:
        return self._repeat(lambda _: self._best_answer(attempt, flaw_of))

    def move_on(self, waiting_since: float | None = None) -> bool:
        shared, now = self._shared, time.monotonic()
        nodes = shared.nodes
        # All writes that wait at one time ask for a move, and together they should cause one.
        if waiting_since is None or now - max(waiting_since, shared.moved_at) >= MOVE_SECONDS:
            self._prefer(nodes, min(nodes[1:], key=self._is_left_out))
        return shared.moved_at > (waiting_since or 0)

    def _best_answer(
        self,
        attempt: Callable[[Node], T],
        flaw_of: Callable[[T], float] | None,
        first_failed_at: float | None = None,
        timeouts: dict[Node, AnwansiError] | None = None,
    ) -> T:
        nodes = self._shared.nodes
        answers: list[tuple[float, Node, T]] = []
        # A node costs one request at most one timeout.
        errors = dict(timeouts or {})
        for node in sorted((one for one in nodes if one not in errors), key=self._is_left_out):
            if self._is_left_out(node) and (answers or _agreed(list(errors.values()))):
                continue
            try:
                value = self._unless_paused(node, attempt)
                flaw = flaw_of(value) if flaw_of else 0
            except AnwansiError as error:
                errors[node] = error
                continue
            answers.append((flaw, node, value))
            if not flaw:
                break
        if answers:
            until = self._shared.left_out_until
            for node, failure in errors.items():
                if seconds := LEFT_OUT_SECONDS.get(_kind_of(failure)):
                    until[node] = max(until[node], time.monotonic() + seconds)
            _, node, value = min(answers, key=lambda answer: answer[0])
            self._prefer(nodes, node)
            return value
        kinds = set(map(_kind_of, errors.values()))
        failed_at = first_failed_at or time.monotonic()
        # A write repeats its requests anyway.
        may_wait = self._deadline is None and time.monotonic() < failed_at + CATCH_UP_SECONDS
        # The nodes that are left may deny a version that they are about to reach.
        may_be_early = first_failed_at is None and "denied" in kinds and len(kinds) > 1
        if not (may_be_early or (may_wait and "behind" in kinds)):
            raise _error_of(errors)
        time.sleep(RETRY_PAUSE_SECONDS)
        timeouts = {node: error for node, error in errors.items() if error.code == "CLIENT_TIMEOUT"}
        return self._best_answer(attempt, flaw_of, failed_at, timeouts)

    def _unless_paused(self, node: Node, attempt: Callable[[Node], T]) -> T:
        """During its pause, a node is not asked, and counts as giving the same answer."""
        ends, message = self._shared.pauses.get(node, (0, ""))
        if (left := ends - time.monotonic()) > 0:
            repeated = ClientError("CLIENT_PROXY_BUSY", message)
            repeated.retry_after_seconds = left
            raise repeated
        try:
            return attempt(self._with_time_share(node))
        except AnwansiError as error:
            error.retry_after_seconds = min(error.retry_after_seconds, PAUSE_SECONDS_MAX)
            if error.code == "CLIENT_PROXY_BUSY":
                ends = time.monotonic() + error.retry_after_seconds
                self._shared.pauses[node] = ends, error.message
            raise

    def _with_time_share(self, node: Node) -> Node:
        """A node that hangs must leave time for the others."""
        node = copy(node)
        node.timeout = self.timeout / 3
        if self._deadline is not None:
            node.timeout = min(node.timeout, (self._deadline - time.monotonic()) / 2)
        return node

    def _is_left_out(self, node: Node) -> bool:
        return time.monotonic() < self._shared.left_out_until[node]

    def _prefer(self, nodes: list[Node], node: Node) -> None:
        with self._lock:
            # A slow answer must not undo a move that was made since it was requested.
            if self._shared.nodes is nodes and (at := nodes.index(node)):
                self._shared.nodes = nodes[at:] + nodes[:at]
                self._shared.moved_at = time.monotonic()


def _kind_of(error: AnwansiError) -> str:
    """`denied` is a well-formed refusal, which may be true. `wrong` has failed a check."""
    if error.code == BEHIND_CODE:
        return "behind"
    if error.code in (*TRANSIENT_CODES, "CLIENT_PROXY_REFUSED", "API_UNAUTHORIZED"):
        return "down"
    return "denied" if isinstance(error.__cause__ or error, ApiError) else "wrong"


def _agreed(errors: list[AnwansiError]) -> AnwansiError | None:
    """A lasting error on which two nodes agree."""
    codes = [error.code for error in errors if not is_transient(error)]
    return next((error for error in errors if codes.count(error.code) > 1), None)


def _error_of(errors: dict[Node, AnwansiError]) -> AnwansiError:
    """The deciding error, with the other nodes' reasons, and the shortest pause of any node."""
    deciding = _deciding_error(list(errors.values()))
    # A node with a lasting error will not answer sooner.
    waited = [error for error in errors.values() if is_transient(error) or error is deciding]
    deciding.retry_after_seconds = min(error.retry_after_seconds for error in waited)
    deciding.message += "".join(
        f"; {node.url} failed with {error.code}: {error.message}"
        for node, error in errors.items()
        if error.message != deciding.message
    )
    return deciding


def _deciding_error(errors: list[AnwansiError]) -> AnwansiError:
    """One node's wrong answer must not end a call that could wait for the others."""
    rank = ("behind", "denied", "down", "wrong").index
    return _agreed(errors) or min(errors, key=lambda e: (rank(_kind_of(e)), not is_transient(e)))
