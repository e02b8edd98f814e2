"""The ids of the decisions of a table's owners, after table.md."""
from types import SimpleNamespace

from .proofs import tagged
from .values import encode

APPLY, CONFIGURE = 1, 2


def settings_id(table: bytes, head: SimpleNamespace) -> bytes:
    """Z166"""
    control = head.control.wire[:3] if hasattr(head, 'control') else [[head.owner], 1, False]
    change = [CONFIGURE, [table, head.program, head.writers, control]]
    return tagged('table-decision', encode(change), head.createdHeight)


def decision_id(change: SimpleNamespace) -> bytes:
    """Z86, Z113, Z166"""
    wire = change.wire
    if change.kind == 'convert':
        wire = [APPLY, [change.table, 0, None, None, True, 1, 1, None, None, 0]]
    elif change.kind == 'apply':
        table, _, batch, each, is_edit, _, _, program, expected, _ = wire[1]
        wire = [APPLY, [table, 0, batch, each, is_edit, 1, 1, program, expected, 0]]
    elif hasattr(change, 'replaces'):
        wire = [CONFIGURE, wire[1][:4 if hasattr(change, 'control') else 3]]
    return tagged('table-decision', encode(wire))
