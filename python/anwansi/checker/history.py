"""The history of a table, after table.md."""
from .audit import Untold, audited, front
from .proofs import message
from .table import GROUP_WRITER, checked_policy, proved_entry, run_until_fault, table_name
from .values import Refused, encode, need, types

MAGICS = ['anwansi-table-history']
# In place of a program, for the version that a conversion made (Z113).
CONVERSION = 'conversion'


class History:
    """Each of the methods `file`, `table` and `policy` is one check."""

    def __init__(self, data, trust):
        self.data, self.trust = data, trust

    def verified(self, proof):
        if front(proof)[0] != 'anwansi-state-proof':
            raise Untold('V59: not a state proof')
        state, findings, verdict = audited(proof, self.trust)
        if verdict != 'VERIFIED':
            why = next(because for _, status, because in findings if status in ('failed', 'unknown'))
            raise (Refused if verdict == 'REFUTED' else Untold)(why)
        return state

    def file(self):
        """Z54, Z55"""
        if front(self.data, MAGICS)[1] not in (1, 2, 3):
            raise Untold('Z54: another version')
        self.claim = claim = types['table history with accounts'].read(self.data)
        version = 3 if hasattr(claim, 'orders') else 2 if hasattr(claim, 'eras') else 1
        need(claim.version == version, 'Z54: the wrong version')
        self.state = self.verified(claim.head)
        address, self.head, _ = proved_entry(self.state, 'table')
        records = []
        for proof in claim.records:
            other, record, _ = proved_entry(self.verified(proof), 'transition')
            need(other == address, 'Z54: a record of another table')
            need(not records or records[-1].number != record.number, 'Z54: a repeated record')
            records.append(record)
        eras = self.eras(address) if hasattr(claim, 'eras') else []
        if (any(record.number >= self.head.transitions for record in records)
                or claim.since > self.head.version):
            raise Untold('Z55: the head is too old')
        spans = list(self.walk(records, eras))
        self.spans = within(spans, claim.since + 1, self.head.version)
        named = ''
        if version == 3:
            named = (f'; writers of groups {self.writers(address, records)}'
                     f'; signed approvals {self.approvals(address, records, spans)}')
        return f'{table_name(address, self.head)}, version {self.head.version}{named}'

    def writers(self, address, records):
        """Z178: the writers of the successful orders."""
        states = [self.verified(proof) for proof in self.claim.orders]
        logs = {one.number: one.batch for one in records if one.writer == GROUP_WRITER
                and one.outcome.kind == 'done' and one.version >= self.claim.since}
        number, place, writers = -1, 0, set()
        for state in states:
            other, record, order = proved_entry(state, 'order')
            log = logs.get(record.number)
            need(other == address and log and order.log and log.cid == order.log.cid,
                 'Z178: not an order of an audited group')
            need(order.place == place and (record.number == number if place else record.number > number),
                 'Z178: out of order')
            number, place = record.number, (place + 1) % order.count
            if record.outcome.kind == 'done':
                writers.add(record.writer.hex())
        need(place == 0, 'Z178: a group lacks orders')
        return sorted(writers)

    def approvals(self, address, records, spans):
        """Z179: each owner with the program that it has signed."""
        head, since, state, found = self.head, self.claim.since, self.state, []
        runs = [*within(spans, since, head.version), (head.version + 1, None, head.program)]
        runs = [(first, program) for first, _, program in runs if program not in (None, CONVERSION)]
        changes = [(first, program) for (first, program), (_, before) in zip(runs, [(0, None), *runs])
                   if program != before and first > since]
        tenures = {(head.owner, 0): 0}
        for one in [*records, head]:
            last = one.version + (one is not head and one.outcome.kind == 'done')
            terms = getattr(one, 'control', None)
            owners, first = (terms.owners, terms.since) if terms else ([one.owner], 0)
            tenures.update({(owner, first): last for owner in owners})
        need(self.claim.decisions == sorted(set(self.claim.decisions)), 'Z179: out of order')
        for signed in map(types['signed transaction'].read, self.claim.decisions):
            sent = signed.transaction
            change = sent.actions[0].change if [one.kind for one in sent.actions] == ['table'] else None
            need(change and change.kind == 'configure' and change.table == address,
                 'Z179: not a decision about this table')
            need(sent.network == state.id and state.signed_by(
                sent.account, message('transaction', state.id, encode(sent.wire)), signed.signature),
                'Z179: not signed')
            need(any(owner == sent.account and first < version <= last + 1
                     for version, program in changes if program == change.program
                     for (owner, first), last in tenures.items()), 'Z179: not the approval of an owner')
            found.append((sent.account.hex(), change.program.hex()))
        return found

    def eras(self, address):
        """Z83"""
        carried = self.verified(self.claim.eras).carried
        need(carried.key == b'table-eras/' + address and carried.value is not None,
             'Z83: not the eras of this table')
        summary = types['table eras'].read(carried.value)
        need(all((era.origin == 'program') == (era.program is not None) for era in summary.eras),
             'Z83: an origin that does not fit its program')
        ends = [era.version - 1 for era in summary.eras[1:]] + [summary.version]
        eras = [(era.version, end, era.program) for era, end in zip(summary.eras, ends)]
        if not hasattr(summary, 'converted'):
            return eras
        at = summary.converted
        return [*within(eras, 0, at - 1), (at, at, CONVERSION), *within(eras, at + 1, summary.version)]

    def walk(self, records, eras):
        """Z56, Z57: yields (first version, last version, program or None) for known origins."""
        before, version, root = -1, 0, None
        for one in [*records, self.head]:
            number = one.transitions if one is self.head else one.number
            need(number > before and one.version >= version
                 and (one.version > version or root in (None, one.root)), 'Z56: out of order')
            if number == before + 1:
                yield version + 1, one.version, None
            else:
                yield from within(eras, version + 1, one.version)
            before, version, root = number, one.version, one.root
            if one is not self.head and one.outcome.kind == 'done':
                version, root = version + 1, one.outcome.root
                yield version, version, origin_of(one)

    def table(self):
        """Z57 to Z59"""
        head, since, allowed = self.head, self.claim.since, self.claim.programs
        for first, _, program in self.spans:
            need(program in (CONVERSION, *allowed), f'Z58: no allowed program made version {first}')
        need(not head.isDeleted and head.program in (None, *allowed),
             'Z59: the table is deleted, or has another program')
        if sum(last - first + 1 for first, last, _ in self.spans) != head.version - since:
            raise Untold('Z57: the origin of a version is unknown')
        return f'every version after {since} came from {[program.hex() for program in allowed]}'

    def policy(self):
        return checked_policy(self.head, self.state.version, self.trust)


def origin_of(record):
    if not record.isEdit:
        return record.program
    return CONVERSION if record.batch is None and record.each is None else None


def within(spans, low, high):
    cut = [(max(first, low), min(last, high), program) for first, last, program in spans]
    return [span for span in cut if span[0] <= span[1]]


def is_history(data):
    return front(data, MAGICS)[0] is not None


def audited_history(data, trust):
    """As `audited`."""
    return run_until_fault(History(data, trust), ('file', 'table', 'policy'), [])
