"""Pages of tables, the proof of a row and the receipt of a transition or an order, after table.md."""
from fractions import Fraction

from .audit import DEV_POLICY, Untold, audited, front
from .lanes import adversarial
from .proofs import blob_cid, in_list, signed_by, tagged, uint64
from .rows import canonical, parsed
from .signed import signed_outcome, signed_outcome_text
from .trie import proved_range, proved_values
from .values import Refused, encode, need, types

MAGICS = ['anwansi-table-proof']
SHARES = ['1/20', '1/10', '1/5', 'max', 'quorum']
VERSION_OF_KIND = {'row': 1, 'transition': 1, 'order': 2, 'trieRow': 4, 'range': 6, 'outcome': 7}
CAUSES = ['refused', 'threw', 'out-of-fuel', 'trapped', 'invalid']
GROUP_WRITER = tagged('machine', 'group')
ROWS_PROOFS = {3: 'rows proof', 5: 'trie rows proof'}


def path_of(key):
    """Z3"""
    return f'{int.from_bytes(tagged("table-key", key)):0256b}'


def pages_of(rows, prefix=''):
    """Z4"""
    keys = sorted((key for key in rows if path_of(key).startswith(prefix)), key=str.encode)
    lines = ''.join(f'{canonical([key, rows[key]], -1)}\n' for key in keys).encode()
    if len(keys) <= 1_024 and len(lines) <= 65_536:
        return [{'prefix': prefix, 'cid': blob_cid(lines), 'rows': len(keys), 'bytes': len(lines)}]
    return pages_of(rows, prefix + '0') + pages_of(rows, prefix + '1')


def holder_count(seats: int, adversary: str) -> int:
    """Z21, Z146"""
    return 2 * adversarial(seats, 'max' if adversary == 'quorum' else adversary) + 1


def holders(table, prefix, keys, k):
    """Z20, Z21"""
    bucket = (int(prefix.ljust(6, '0')[:6], 2) + table[0]) % 64
    ranked = sorted(range(len(keys)), key=lambda seat: tagged('table-holder', keys[seat], bucket))
    return ranked[::-1][:2 * k + 1]


def proved_entry(state, kind):
    """Z51, Z80: the table's address, its head or record, and the whole value."""
    need(state.carried.value is not None, 'Z51: the key holds nothing')
    entry = value = types[kind].read(state.carried.value)
    if kind == 'order':
        need(value.kind == 'ended', 'Z80: the order has not ended')
        entry = value.record
    address = tagged('table', state.id, entry.owner, entry.name)
    rest = (b'' if kind == 'table' else entry.writer + uint64(entry.tag) if kind == 'order' else
            uint64(entry.number % 8_192))
    need(state.carried.key == f'{kind}/'.encode() + address + rest, f'Z51: the key of no {kind}')
    return address, entry, value


def table_name(address, entry):
    name = f'table {address.hex()}, {entry.name!a}'
    if not hasattr(entry, 'control'):
        return name
    terms = entry.control
    power = 'sealed' if terms.threshold is None else f'threshold {terms.threshold}'
    owners = ' '.join(owner.hex() for owner in terms.owners)
    bulk = ', bulk batches reserved' if terms.reservesBulk else ''
    return f'{name} ({power} since version {terms.since}, owners {owners}{bulk})'


def checked_policy(entry, version, trust):
    """Z53"""
    policy = DEV_POLICY if trust == 'dev' else trust['policy']
    if not ('exact' in policy['tiers'] and version in policy.get('rules', [version])
            and Fraction(1, 10**entry.lossExponent) <= Fraction(policy['loss'])
            and SHARES.index(entry.adversary) >= SHARES.index(policy['adversary'])):
        raise Untold('Z53: weaker than the policy')
    if entry.adversary == 'quorum':
        return 'wrong only if more than two thirds of some epoch collude; a third can fork its history'
    return f'loss 1e-{entry.lossExponent} in its life, with the adversary {entry.adversary}'


def row_in(about, key, root, size):
    """Z52: the key, and its value as JSON or None."""
    need(in_list(root[4:], size, about.index, encode(about.page.wire), about.path),
         'Z52: the page is not under the root')
    need(path_of(key).startswith(about.page.prefix), 'Z52: the page of other keys')
    need(blob_cid(about.lines) == about.page.cid, 'Z52: other lines than those of the page')
    beginning = f'[{canonical(key)},'
    try:
        *lines, rest = about.lines.decode().split('\n')
        found = [line[len(beginning):-1] for line in lines if line.startswith(beginning)][:1]
        need(rest == '' and all(canonical(parsed(one)) == one and len(one.encode()) <= 16_384
                                for one in found), 'Z52: not the lines of a page')
    except UnicodeError:
        raise Refused('Z52: not UTF-8') from None
    return key, found[0] if found else None


def row_text(key, value):
    return f'{key!a} is {"absent" if value is None else ascii(value)[1:-1]}'


def rows_text(rows):
    return '; '.join(row_text(*row) for row in rows)


def witnessed_rows(root, witness, keys):
    return list(zip(keys, proved_values(root, witness, keys)))


def proved_outcome(root, size, line, leaf, path):
    """Z145: the key, the message as JSON, and the line of the outcome."""
    need(in_list(root, size, line - 1, leaf, path), 'Z145: the leaf is not under the root')
    try:
        lines = leaf.decode().split('\n')
        pairs = [parsed(one) for one in lines]
        need(len(pairs) == 2 and all(type(one) is list and len(one) == 2 for one in pairs),
             'Z145: not a message and an outcome')
        (key, message), (end, said) = pairs
        need(type(key) is str and 1 <= len(key.encode()) <= 200, 'Z1: not a key')
        need(all(len(canonical(one).encode()) <= 16_384 for one in (message, said)), 'Z2: too long')
    except UnicodeError:
        raise Refused('Z145: not UTF-8') from None
    need((end == 'done' or (end in CAUSES and type(said) is str))
         and canonical([end, said], -1) == lines[1], 'Z145: not an outcome')
    return key, canonical(message), lines[1]


class TableProof:
    """The checks that follow those of its state proof."""

    def __init__(self, about, state, trust):
        self.about, self.state, self.trust = about, state, trust
        self.kind = {'transition': 'transition', 'order': 'order', 'outcome': 'order'}.get(
            about.kind, 'table')
        self.checks = ['row'] if self.kind == 'table' else ['outcome'] * (about.kind == 'outcome')

    def table(self):
        address, entry, value = proved_entry(self.state, self.kind)
        self.entry, self.value, name = entry, value, table_name(address, entry)
        if self.kind == 'table':
            need(not entry.isDeleted, 'Z51: a deleted table')
            return f'{name}, version {entry.version}'
        what = (f'order {value.place + 1} of {value.count}' if self.kind == 'order' else
                f'transition {entry.number}')
        before = f'{name}: {what} from version {entry.version}, {entry.root.hex()}'
        if entry.outcome.kind == 'failed':
            return f'{before}, failed: {entry.outcome.failure.code!a}'
        done = f'{before}, to {entry.outcome.root.hex()}'
        if self.about.kind == 'outcome':
            return done
        done += f'; {entry.refused} of {entry.messages} messages had no effect'
        if getattr(value, 'outcomes', None) is not None or entry.writer == GROUP_WRITER:
            done += '; a receipt has no replies, so it cannot show the outcome of a signed request'
        return done

    def row(self):
        if self.about.kind == 'range':
            asked = self.about.range
            rows, has_more = proved_range(self.entry.root, self.about.witness, asked.prefix,
                                          asked.from_, asked.isAfter, asked.limit)
            self.rows, self.has_more = rows, has_more
            is_part = has_more or asked.isAfter or asked.from_ != asked.prefix
            extent = f'{"only some" if is_part else "all"} rows with the prefix {asked.prefix!a}'
            return '; '.join([extent, *(row_text(*row) for row in rows)])
        if self.about.kind == 'trieRow':
            self.rows = witnessed_rows(self.entry.root, self.about.witness, [self.about.key])
        else:
            self.rows = [row_in(self.about, self.about.key, self.entry.root, self.entry.pages)]
        return rows_text(self.rows)

    def outcome(self):
        root, about = getattr(self.value, 'outcomes', None), self.about
        need(self.entry.outcome.kind == 'done' and root is not None, 'Z144: no outcome root')
        key, message, end = proved_outcome(root, self.entry.messages, about.line, about.leaf,
                                           about.path)
        self.message = key, message, end
        effect = 'was applied' if end.startswith('["done",') else 'failed, and had no effect'
        self.request = signed_outcome(message, parsed(end)[1])
        if self.request is not None:
            effect = f'is {signed_outcome_text(self.request)}'
        return f'line {about.line}, {key!a} with {message!a}, {effect}: {end!a}'

    def policy(self):
        return checked_policy(self.entry, self.state.version, self.trust)


def shown_version(state, version):
    """Z91: the address, the head or record, the root, and the times that it shows."""
    kind = 'table' if state.carried.key.startswith(b'table/') else 'transition'
    address, entry, _ = proved_entry(state, kind)
    if kind == 'table':
        need(entry.version == version and not entry.isDeleted, 'Z91: the head of another version')
        return address, entry, entry.root, state.carried.final.timeMs, state.carried.final.timeMs
    need(entry.outcome.kind == 'done' or entry.outcome.failure.code != 'TABLE_DELETED',
         'Z91: a record that a deletion has ended')
    if entry.version == version:
        return address, entry, entry.root, None, entry.timeMs
    need(entry.version + 1 == version and entry.outcome.kind == 'done',
         'Z91: the record of another version')
    return address, entry, entry.outcome.root, entry.timeMs, None


class RowsProof(TableProof):
    """The checks of a proof of rows."""

    def __init__(self, carried, states, trust):
        self.carried, self.states, self.state, self.trust = carried, states, states[0], trust
        self.checks = ['row']

    def table(self):
        version = self.carried.tableVersion
        shown = [shown_version(state, version) for state in self.states]
        address, self.entry, self.root, since, _ = shown[0]
        need(shown[-1][0] == address, 'Z91: a proof of another table')
        until = shown[-1][4]
        self.current = since, until
        dates = '' if None in (since, until) else f', current from {since} until at least {until} ms'
        return f'{table_name(address, self.entry)}, version {version}{dates}'

    def row(self):
        if self.carried.version == 5:
            self.rows = witnessed_rows(self.root, self.carried.witness, self.carried.keys)
            return rows_text(self.rows)
        keys, pages = self.carried.keys, self.carried.pages
        used = [next((at for at, one in enumerate(pages) if path_of(key).startswith(one.page.prefix)),
                     None) for key in keys]
        need(set(used) == set(range(len(pages))), 'Z92: not the pages of the keys')
        self.rows = [row_in(pages[at], key, self.root, self.carried.pageCount)
                     for at, key in zip(used, keys)]
        return rows_text(self.rows)


def is_of_table(data):
    return front(data, MAGICS)[0] is not None


def audited_table(data, trust, signed_by=signed_by):
    """As `audited`, after Z50, Z90, Z114, Z142 and Z144."""
    version = front(data, MAGICS)[1]
    if version not in (*VERSION_OF_KIND.values(), *ROWS_PROOFS):
        return None, [('file', 'unknown', 'Z50: another version')], 'CANNOT TELL'
    try:
        carried = types[ROWS_PROOFS.get(version, 'table proof')].read(data)
        need(version in ROWS_PROOFS or version == VERSION_OF_KIND[carried.about.kind],
             'the wrong version')
    except Refused as why:
        return None, [('file', 'failed', f'Z50: {why}')], 'REFUTED'
    states, findings = [], []
    later = getattr(carried, 'later', None)
    for part in [carried.state] + ([] if later is None else [later]):
        if front(part)[0] != 'anwansi-state-proof':
            return None, [('proof', 'unknown', 'V59: not a state proof')], 'CANNOT TELL'
        state, found, verdict = audited(part, trust, signed_by)
        if verdict != 'VERIFIED':
            return None, found, verdict
        states, findings = [*states, state], findings or found
    proof = (RowsProof(carried, states, trust) if version in ROWS_PROOFS else
             TableProof(carried.about, states[0], trust))
    return run_until_fault(proof, ('table', *proof.checks, 'policy'), findings)


def run_until_fault(proof, checks, findings):
    """Unlike `run_checks`, it stops at a check that cannot be told, because the next depends on it."""
    for check in checks:
        try:
            findings.append((check, 'ok', getattr(proof, check)()))
        except Untold as why:
            return proof, [*findings, (check, 'unknown', str(why))], 'CANNOT TELL'
        except Refused as why:
            return proof, [*findings, (check, 'failed', str(why))], 'REFUTED'
    return proof, findings, 'VERIFIED'
