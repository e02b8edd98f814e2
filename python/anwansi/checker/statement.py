"""Statements of rows, after statements.md."""
from .audit import Proof, Untold, front, run_checks
from .proofs import in_list, list_root, message, signed_by, tagged
from .rows import canonical, parsed
from .table import checked_policy, rows_text
from .values import Refused, encode, need, types

MAGICS = ['anwansi-statement']


def salted_tree(seed, lines):
    """Z93"""
    leaves = sorted(tagged('statement-salt', seed, line)[:16] + line for line in lines)
    return {'leaves': leaves, 'root': list_root(leaves)}


class Statement(Proof):
    checks = ('network', 'finality', 'signatures', 'row', 'policy')

    def __init__(self, file, trust, signed_by):
        super().__init__(file.seats, trust, signed_by)
        self.file, self.claim = file, file.claim

    def signatures(self):
        """Z96"""
        claim, votes = self.claim, self.file.signatures
        need(claim.seatSet == self.seat_set and claim.untilMs <= self.carried.final.timeMs,
             'Z96: the claim does not belong to the header')
        seats, signed = [vote.seat for vote in votes], message('statement', self.id, encode(claim.wire))
        need(len(votes) == 2 * self.n // 3 + 1 and seats == sorted(set(seats)) and seats[-1] < self.n
             and all(self.signed_by(self.seats[one.seat][0], signed, one.signature) for one in votes),
             'Z96: not the signatures of a quorum')
        address = tagged('table', self.id, claim.owner, claim.name)
        terms = ('neither shared nor sealed' if claim.control is None else
                 f'{"sealed" if claim.control.threshold is None else "shared"} '
                 f'since version {claim.control.since}')
        return (f'table {address.hex()}, {claim.name!a}, {terms}, version {claim.version}, '
                f'program {claim.program.hex() if claim.program else "none"}, '
                f'current from {claim.fromMs} until at least {claim.untilMs} ms')

    def row(self):
        """Z97"""
        file = self.file
        need(in_list(self.claim.root, self.claim.count, file.index, file.leaf, file.path),
             'Z97: the row is not under the root')
        try:
            line = file.leaf[16:].decode()
            row = parsed(line)
            need(type(row) is list and len(row) == 2 and type(row[0]) is str
                 and 1 <= len(row[0].encode()) <= 200 and canonical(row, -1) == line
                 and len(canonical(row[1]).encode()) <= 16_384, 'Z97: not the line of a row')
        except UnicodeError:
            raise Refused('Z97: not UTF-8') from None
        self.rows = [(row[0], None if row[1] is None else canonical(row[1]))]
        return rows_text(self.rows)

    def policy(self):
        if not self.known:
            raise Untold('V14: there is no policy for this network')
        return checked_policy(self.claim, self.version, self.trust)


def is_statement(data):
    return front(data, MAGICS)[0] is not None


def audited_statement(data, trust, signed_by=signed_by):
    """As `audited`."""
    version = front(data, MAGICS)[1]
    if version not in (1, 2):
        return None, [('file', 'unknown', 'Z96: another version')], 'CANNOT TELL'
    try:
        statement = Statement(types['statement of a row'].read(data), trust, signed_by)
        claim = statement.claim
        is_later = claim.adversary == 'quorum' or hasattr(claim, 'isConversion')
        need(version == (2 if is_later else 1), 'not the version of its claim')
    except Refused as why:
        return None, [('file', 'failed', f'Z96: {why}')], 'REFUTED'
    return run_checks(statement, [('file', 'ok', f'a statement of {len(data)} bytes')])
