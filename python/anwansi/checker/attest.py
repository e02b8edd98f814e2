"""The keys, messages, ids, rows and signer lists of attestations, after attestations.md."""
import hmac
import json
import re
from fractions import Fraction
from functools import reduce
from operator import xor

from .proofs import list_root, secret, sha256
from .table import canonical, parsed
from .values import Refused, need

raw = bytes.fromhex


def keccak(data):
    """The sponge of FIPS 202 with a rate of 136 bytes, and Ethereum's padding."""
    def rotated(lane, by):
        return (lane << by % 64 | lane >> 64 - by % 64) % 2**64

    data = bytearray(data + b'\1' + bytes(-(len(data) + 1) % 136))
    data[-1] |= 0x80
    a = [0] * 25
    for start in range(0, len(data), 136):
        for at in range(17):
            a[at] ^= int.from_bytes(data[start + 8 * at:start + 8 * at + 8], 'little')
        register = 1
        for _ in range(24):
            c = [reduce(xor, a[x::5]) for x in range(5)]
            a = [lane ^ c[(at - 1) % 5] ^ rotated(c[(at + 1) % 5], 1) for at, lane in enumerate(a)]
            b, x, y = a[:], 1, 0
            for t in range(24):
                b[y + 5 * ((2 * x + 3 * y) % 5)] = rotated(a[x + 5 * y], (t + 1) * (t + 2) // 2)
                x, y = y, (2 * x + 3 * y) % 5
            a = [b[y + x] ^ ~b[y + (x + 1) % 5] & b[y + (x + 2) % 5]
                 for y in range(0, 25, 5) for x in range(5)]
            for bit in range(7):
                a[0] ^= (register & 1) << 2**bit - 1
                register = (register << 1 ^ (register >> 7) * 0x71) % 256
    return b''.join(lane.to_bytes(8, 'little') for lane in a[:4])


def word(value):
    return (value % 2**256).to_bytes(32) if isinstance(value, int) else value.rjust(32, b'\0')


# Points of secp256k1 (SEC 2, 2.4.1), as (x, y). The identity is None.

P = 2**256 - 2**32 - 977
N = 2**256 - 0x14551231950B75FC4402DA1732FC9BEBF


def lifted(x, parity):
    y = pow(x**3 + 7, (P + 1) // 4, P)
    return (x, y if y % 2 == parity else P - y) if (y * y - x**3 - 7) % P == 0 else None


G = lifted(0x79BE667EF9DCBBAC55A06295CE870B07029BFCDB2DCE28D959F2815B16F81798, 0)


def add(a, b):
    if a is None or b is None:
        return a or b
    if a[0] == b[0] and a != b:
        return None
    slope = 3 * a[0]**2 * pow(2 * a[1], -1, P) if a == b else (b[1] - a[1]) * pow(b[0] - a[0], -1, P)
    x = (slope**2 - a[0] - b[0]) % P
    return x, (slope * (a[0] - x) - a[1]) % P


def times(scalar, point):
    total = None
    for bit in f'{scalar % N:b}':
        total = add(add(total, total), point if bit == '1' else None)
    return total


def address_of(point):
    return point and keccak(word(point[0]) + word(point[1]))[12:]


def signed(seed, digest):
    """O11. RFC 6979 would repeat with a probability of 2^-127, which is left out."""
    key, z = int.from_bytes(secret(seed, 'attest')), int.from_bytes(digest)
    k, v = bytes(32), b'\1' * 32
    for step in (b'\0', b'\1'):
        k = hmac.digest(k, v + step + word(key) + word(z % N), 'sha256')
        v = hmac.digest(k, v, 'sha256')
    nonce = int.from_bytes(hmac.digest(k, v, 'sha256'))
    r, y = times(nonce, G)
    s = (z + r * key) * pow(nonce, -1, N) % N
    return {'address': address_of(times(key, G)),
            'signature': bytes([27 + (y + (s > N // 2)) % 2]) + word(r) + word(min(s, N - s))}


def recovered(digest, signature):
    """O11: the address, or None."""
    v, r, s = signature[0], int.from_bytes(signature[1:33]), int.from_bytes(signature[33:])
    point = v in (27, 28) and 0 < r < N and 0 < s < N and lifted(r, v - 27)
    return address_of(times(pow(r, -1, N), add(
        times(s, point), times(-int.from_bytes(digest), G)))) if point else None


def typed_digest(network, kind, *fields):
    """O12"""
    def hashed(kind, *fields):
        return keccak(keccak(kind.encode()) + b''.join(map(word, fields)))

    domain = hashed('EIP712Domain(string name,string version,bytes32 salt)',
                    keccak(b'Anwansi'), keccak(b'1'), raw(network))
    return keccak(b'\x19\x01' + domain + hashed(kind, *fields))


def statement_messages(network, **statement):
    """O12, O13"""
    kind = ('Result(bytes32 question,bytes32 params,bytes32 data,bytes32 rows,uint64 count,'
            'uint64 time,bytes32 source)')
    fields = {name: statement[name] for name in re.findall(r' (\w+)', kind)}
    shown = {name: one if type(one) is int else f'0x{one}' for name, one in fields.items()}
    payload = json.dumps({'network': network, **shown}, separators=(',', ':'))
    media = 'application/vnd.anwansi.result+json'
    words = [one if type(one) is int else raw(one) for one in fields.values()]
    return {'digest': typed_digest(network, kind, *words),
            'dsse': f'DSSEv1 {len(media)} {media} {len(payload)} {payload}'}


def abi_encode(parts):
    """O14. A part is a word, or the length and the content of a string or an array."""
    head = tail = b''
    for part in parts:
        head += word(32 * len(parts) + len(tail) if type(part) is tuple else part)
        if type(part) is tuple:
            tail += word(part[0]) + part[1] + bytes(-len(part[1]) % 32)
    return head + tail


class Spelled(str):
    """The spelling of a number or a boolean, which is not a string (O18)."""


def integer_type(kind):
    """O17: the sign, width and scale, or None for another valid type."""
    integer = re.fullmatch(r'(u?)int([1-9][0-9]*)(?::([1-9][0-9]?))?', kind)
    need(kind in ('address', 'bool', 'bytes32', 'string')
         or integer and int(integer[2]) in range(8, 257, 8), 'ATTEST_TERMS')
    return integer


def cell_part(kind, integer, cell):
    """O18"""
    need(isinstance(cell, str) if integer or kind == 'bool' else type(cell) is str, 'ATTEST_CELL')
    if integer:
        need(re.fullmatch(r'-?\d{1,400}(\.\d{1,400})?(e[+-]\d{1,3})?', cell, re.A), 'ATTEST_CELL')
        value, size = Fraction(cell) * 10**int(integer[3] or 0), 2**int(integer[2])
        least = 0 if integer[1] else -size // 2
        need(value.denominator == 1 and least <= value < least + size, 'ATTEST_CELL')
        return int(value)
    if kind == 'bool':
        need(cell.lower() in ('0', '1', 'true', 'false'), 'ATTEST_CELL')
        return int(cell.lower() in ('1', 'true'))
    if kind == 'string':
        need(not re.search('[\ud800-\udfff]', cell), 'ATTEST_CELL')
        return len(cell.encode()), cell.encode()
    need(re.fullmatch('0x[0-9a-fA-F]{%d}' % (40 if kind == 'address' else 64), cell), 'ATTEST_CELL')
    digits, lower = cell[2:], cell[2:].lower()
    checked = ''.join(one.upper() if mark >= '8' else one
                      for one, mark in zip(lower, keccak(lower.encode()).hex()))
    need(kind == 'bytes32' or digits in (lower, digits.upper(), checked), 'ATTEST_CELL')
    return raw(digits)


def leaves_of(abi, width, rows):
    need(len(abi) == width, 'ATTEST_TERMS')
    integers = [integer_type(kind) for kind in abi]
    return [abi_encode(list(map(cell_part, abi, integers, row))) for row in rows]


def result_rows(abi, result):
    """O14, O18, of a result that has no `types`, and no number of 10^21 or more with an exponent."""
    def spelled(number):
        value = float(number)
        text = canonical(value) if abs(value) < 2**53 else f'{Fraction(repr(value))}'
        if number.endswith('e0') and number[:-2] != text:
            return Spelled(number[:-2])
        return Spelled(text) if abs(value) < 2**53 else None

    table = json.loads(result, parse_int=Spelled, parse_float=spelled)
    try:
        leaves = leaves_of(abi, len(table['columns']), table['rows'])
    except Refused as code:
        return str(code)
    return {'leaves': leaves, 'rows': list_root(leaves)}


def document_id(**fields):
    return sha256(canonical(fields).encode())


def query_ids(options, tables, linked, order, **asked):
    """O15"""
    settings = options if asked['planner'] >= 3 else {}
    values, total = settings.get('params', {}), bytes(32)
    for name in sorted(values, key=lambda name: name.encode('utf-16-be')):
        text = values[name] if type(values[name]) is str else canonical(values[name])
        total = sha256(total, sha256(name.encode()), text.encode())
    kinds = {str: 'string', int: 'number', float: 'number', bool: 'boolean', type(None): 'null'}
    others = {name: one for name, one in options.items() if name not in ('dialect', 'params')}
    return {
        'question': document_id(
            schema='anwansi/query/1', dialect=settings.get('dialect', 'sqlite'), **asked,
            params={name: kinds[type(one)] for name, one in values.items()}),
        'params': total,
        'data': document_id(
            schema='anwansi/data/1', tables=tables, linked=linked, options=others, order=order)}


def spelling_fields(key, kind):
    """O16"""
    usual = (key in ('true', 'false') if kind == 'bool' else
             key == key.lower() if kind in ('address', 'bytes32') else
             kind == 'string' or key != '-0' and re.fullmatch(r'-?(0|[1-9]\d*)(\.\d*[1-9])?', key))
    if usual:
        return {}
    digits = key[2:].lower()
    mixed = ''.join(one.upper() if sum_digit >= '8' else one
                    for one, sum_digit in zip(digits, keccak(digits.encode()).hex()))
    return {'spelling': 'EIP-55'} if kind == 'address' and key[2:] == mixed else {'key': key}


def table_row(table, head, key, value, abi, fields, adversary):
    """O16, O21"""
    shares, value = ['1/20', '1/10', '1/5', 'max', 'quorum'], parsed(value)
    named = (value if type(value) is dict else
             {str(at): one for at, one in enumerate(value)} if type(value) is list else {})
    cells = [Spelled(canonical(one)) if type(one) in (float, bool) else one
             for one in [key, *(map(named.get, fields) if fields else [value])]]
    try:
        need(shares.index(head['adversary']) >= shares.index(adversary), 'ATTEST_SAMPLED')
        need(not named or fields and set(fields) <= set(named), 'ATTEST_TERMS')
        rows = list_root(leaves_of(abi, len(cells), [cells]))
    except Refused as code:
        return str(code)
    question = document_id(
        schema='anwansi/row/1', program=head['program'], created=head['createdHeight'],
        lossExponent=head['lossExponent'], fields=fields, abi=abi, adversary=adversary,
        **spelling_fields(key, abi[0]))
    return {'question': question, 'params': bytes(32), 'data': table, 'rows': rows}


def quorum(signers):
    return 2 * len(signers) // 3 + 1


def signer_list(genesisMs, parentHeight, parentMs, timeMs, addresses):
    """O25, on a network without epochs."""
    before, epoch = ((ms - genesisMs) // 86_400_000 for ms in (parentMs, timeMs))
    signers = [raw(one) if one else bytes(20) for one in addresses]
    if parentHeight > 0 and before == epoch or sum(map(any, signers)) < quorum(signers):
        return None
    return {'epoch': epoch, 'time': timeMs // 1_000, 'signers': signers}


def packed(signers, signatures):
    """O26"""
    known = {one['address']: raw(one['signature']) for one in signatures}
    chosen = [at for at, one in enumerate(signers) if one in known][:quorum(signers)]
    entries = [known[one] if at in chosen else b'\0' + raw(one) for at, one in enumerate(signers)]
    return b''.join(entries) if len(chosen) == quorum(signers) else None


def update(network, current, epoch, time, signers, signatures):
    """O12, O27. Signatures that do not recover their address are left out."""
    words = b''.join(word(raw(one)) for one in signers)
    digest = typed_digest(network, 'Signers(uint64 epoch,uint64 time,address[] signers)',
                          epoch, time, keccak(words))
    entries = packed(current, [one for one in signatures
                               if recovered(digest, raw(one['signature'])) == raw(one['address'])])
    call = entries and keccak(b'update(uint64,uint64,address[],bytes)')[:4] + abi_encode(
        [epoch, time, (len(signers), words), (len(entries), entries)])
    return {'digest': digest, 'call': call}
