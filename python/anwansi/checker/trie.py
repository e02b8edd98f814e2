"""Table format 2, after trie.md. Paths and prefixes are strings of zeros and ones.

A trie can have 1,600 levels, which is more than Python's stack allows, so nothing here is recursive.
"""
import re
from bisect import bisect_left
from dataclasses import dataclass
from os.path import commonprefix

from .proofs import blob_cid, sha256, tagged
from .rows import canonical, parsed
from .values import Refused, encode, need, types

BITS_MAX = 1_864


@dataclass(eq=False, repr=False)
class Node:
    """A row has a line, a branch has children, and a stub has neither."""
    prefix: str
    rows: int
    size: int
    digest: bytes
    line: str | None = None
    children: tuple = ()


def bits_of(data):
    return ''.join(f'{byte:08b}' for byte in data)


def bytes_of(bits):
    return bytes(int(bits[at:at + 8].ljust(8, '0'), 2) for at in range(0, len(bits), 8))


def path_of(key, separator):
    """Z100"""
    partition = key if separator is None else key.partition(separator)[0]
    rest = key[len(partition):].encode()
    return bits_of([*tagged('table-key', partition), *(byte + 1 for byte in rest), 0])


def begins(prefix, path):
    return path.ljust(len(prefix), '0').startswith(prefix)


def summary_of(node):
    """Z102"""
    need(max(node.rows, node.size) < 2**48, 'Z102: a count of more than six bytes')
    return (len(node.prefix).to_bytes(2) + bytes_of(node.prefix) + node.rows.to_bytes(6)
            + node.size.to_bytes(6) + node.digest)


def stubs_in(data):
    """Z102"""
    at = 0
    while at < len(data):
        bits = int.from_bytes(data[at:at + 2])
        end = at + 2 + -(-bits // 8)
        need(bits <= BITS_MAX and end + 44 <= len(data), 'Z102: not a summary')
        padded = bits_of(data[at + 2:end])
        rows, size = int.from_bytes(data[end:end + 6]), int.from_bytes(data[end + 6:end + 12])
        need('1' not in padded[bits:] and rows > 0, 'Z102: unused bits that are set, or no rows')
        at = end + 44
        yield Node(padded[:bits], rows, size, data[end + 12:at])


def key_of(line):
    """Z104"""
    written = re.match(r'\[("(?:[^"\\]|\\.)*"),', line)
    need(written, 'Z104: a line without a key')
    key = parsed(written[1])
    need(canonical(key) == written[1] and 1 <= len(key.encode()) <= 200, 'Z104: not a key')
    return key


def row_of(line, separator):
    """Z101, Z102"""
    data = line.encode()
    return Node(path_of(key_of(line), separator), 1, len(data) + 1, sha256(b'\x10', data), line)


def trie_of(pieces):
    """Z101: the trie over rows and stubs, or None."""
    pieces = sorted(pieces, key=lambda piece: piece.prefix)
    prefixes = [piece.prefix for piece in pieces]
    need(not any(b.startswith(a) for a, b in zip(prefixes, prefixes[1:])), 'Z104: pieces overlap')
    # Each run of pieces is divided from the top down. The nodes are then built in reverse.
    runs, waiting = [], [(0, len(pieces))] if pieces else []
    while waiting:
        first, end = waiting.pop()
        prefix = commonprefix([prefixes[first], prefixes[end - 1]])
        runs.append((first, end, prefix))
        if end - first > 1:
            middle = bisect_left(prefixes, prefix + '1', first, end)
            waiting += [(middle, end), (first, middle)]
    built = []
    for first, end, prefix in reversed(runs):
        if end - first == 1:
            built.append(pieces[first])
            continue
        left, right = built.pop(), built.pop()
        built.append(Node(prefix, left.rows + right.rows, left.size + right.size,
                          sha256(b'\x11', summary_of(left), summary_of(right)), None, (left, right)))
    return built[0] if built else None


def trie_of_lines(lines, separator):
    return trie_of(row_of(line, separator) for line in lines)


def depth_of(node, path):
    """Z101"""
    depth = 0
    while node and node.children and begins(node.prefix, path):
        node, depth = node.children[begins(node.prefix + '1', path)], depth + 1
    return depth


def root_of(separator, top):
    """Z103"""
    text = (separator or '').encode()
    return b'\x01\x55\x12\x20' + sha256(bytes([0x12, len(text)]), text,
                                        summary_of(top) if top else b'')


def matched(root, data):
    """Z104: the separator, stubs and rows of a witness that matches the root."""
    witness = types['table witness'].read(data)
    *lines, rest = witness.lines.decode().split('\n')
    need(rest == '', 'Z104: a line without its end')
    stubs, rows = list(stubs_in(witness.stubs)), [row_of(line, witness.separator) for line in lines]
    need(all(a.prefix < b.prefix for some in (stubs, rows) for a, b in zip(some, some[1:])),
         'Z104: pieces out of order')
    need(root_of(witness.separator, trie_of(stubs + rows)) == root, 'Z104: another root')
    return witness.separator, stubs, rows


def value_in(line):
    """Z2, Z114"""
    row = parsed(line)
    need(len(row) == 2 and row[1] is not None and canonical(row, -1) == line, 'Z114: not a row')
    value = canonical(row[1])
    need(len(value.encode()) <= 16_384, 'Z114: too long a value')
    return value


def proved_values(root, witness, keys):
    """Z114: the value of each key as JSON, or None if it is absent."""
    try:
        separator, stubs, rows = matched(root, witness)
        values = {key_of(row.line): value_in(row.line) for row in rows}
    except UnicodeError:
        raise Refused('Z104: not UTF-8') from None
    need(values.keys() <= set(keys), 'Z114: the line of another key')
    for path in (path_of(key, separator) for key in keys if key not in values):
        need(not any(begins(stub.prefix, path) for stub in stubs), 'Z114: a stub hides the key')
    return [values.get(key) for key in keys]


def proved_range(root, witness, prefix, start, is_after, limit):
    """Z142, Z143: the keys and values as JSON, and whether more follow."""
    try:
        separator, stubs, rows = matched(root, witness)
        values = [(key_of(row.line), value_in(row.line)) for row in rows]
    except UnicodeError:
        raise Refused('Z104: not UTF-8') from None
    need(separator is not None and separator in prefix and start.startswith(prefix), 'Z142: no range')
    shared, first = path_of(prefix, separator)[:-8], path_of(start, separator)
    first = first[:-1] + '1' if is_after else first

    def meets_span(node):
        highest = node.prefix.ljust(BITS_MAX, '1')
        return highest >= first and (node.prefix.startswith(shared) or shared.startswith(node.prefix))

    need(all(map(meets_span, rows)) and len(rows) <= (limit or 16_384), 'Z143: another row')
    hiding = [stub for stub in stubs if meets_span(stub)]
    need(not hiding or (len(rows) == limit and hiding[0].prefix > rows[-1].prefix),
         'Z143: a stub hides a part of the range')
    return values, bool(hiding)


def largest(top, fits):
    """The largest subtrees that fit, in path order."""
    waiting = [top] if top else []
    while waiting:
        node = waiting.pop()
        if fits(node):
            yield node
        else:
            waiting += reversed(node.children)


def blob_of(lines):
    return ''.join(f'{line}\n' for line in lines).encode()


def patch_of(separator, base, top, changes, previous):
    """Z106: the patch from one trie to another, for a group or a batch with one part."""
    if root_of(separator, base) == root_of(separator, top):
        return None
    lists, size = [], 0
    for row in sorted((row_of(line, separator) for line in changes), key=lambda row: row.prefix):
        if not lists or size + row.size > 262_144:
            lists, size = [*lists, []], 0
        lists[-1].append(row)
        size += row.size
    stubs = b''.join(map(summary_of, largest(top, lambda node: len(node.prefix) >= 6)))
    blobs = [blob_of(row.line for row in rows) for rows in lists]
    return encode([root_of(separator, base), previous,
                   encode([separator and separator.encode(), stubs, b'']),
                   [[bytes_of(rows[0].prefix), blob_cid(blob), len(rows), len(blob)]
                    for rows, blob in zip(lists, blobs)]])


def first_parts(separator, top, lines, is_each, fuel):
    """Z109: the parts of round 1, which has no change lists, and their bytes."""
    rows, size, cost = top.rows if top else 0, top.size if top else 0, 2**17 + fuel
    subtrees = list(largest(top, lambda node: node.rows <= max(1, rows // 1_024))) if is_each else []
    items = [(bytes_of(node.prefix).rstrip(b'\0'), node.rows * cost + 16 * node.size, None)
             for node in subtrees]
    items += [(bytes_of(path_of(key_of(line), separator)), cost, line) for line in lines]
    items.sort(key=lambda item: item[0].rstrip(b'\0'))
    share = max(sum(item[1] for item in items) // 64 + 1, 2**30)
    parts, before, run, previous = [], 0, 0, None
    for path, own, line in items:
        if not parts or (path.rstrip(b'\0') > previous and before // share > run):
            parts.append((path if parts else b'', []))
            run = before // share
        if line is not None:
            parts[-1][1].append(line)
        before, previous = before + own, path.rstrip(b'\0')
    ends = [start for start, _ in parts[1:]] + [None]
    return ([encode([start, end, blob_of(own), []]) for (start, own), end in zip(parts, ends)],
            sum(node.size + 2_048 * node.rows for node in subtrees) + len(blob_of(lines))
            + len(lines) * (2_048 + size // max(rows, 1)))
