"""Hashes, signatures, verifiable randomness, lists and maps, after crypto.md and merkle.md."""
import hashlib
import hmac
from functools import lru_cache

from .values import encode


def sha256(*parts):
    return hashlib.sha256(b''.join(parts)).digest()


def sha512(*parts):
    return hashlib.sha512(b''.join(parts)).digest()


def uint64(value):
    return value.to_bytes(8, 'big')


def tagged(domain, *parts):
    """The hash of parts under a domain (K1)."""
    parts = [part.encode() if isinstance(part, str) else
             uint64(part) if isinstance(part, int) else part for part in parts]
    framed = [len(part).to_bytes(4, 'big') + part for part in parts]
    return sha256(b'anwansi/1/' + domain.encode() + b'\0', *framed)


class Stream:
    """Integers that follow from a seed (K16 to K19)."""

    def __init__(self, seed):
        self.seed, self.block, self.words = seed, 0, []

    def below(self, n):
        while True:
            if not self.words:
                digest = sha256(self.seed, uint64(self.block))
                self.words = [int.from_bytes(digest[at:at + 4], 'big') for at in range(0, 32, 4)]
                self.block += 1
            word = self.words.pop(0)
            if word < 2**32 - 2**32 % n:
                return word % n

    def shuffle(self, n):
        order = list(range(n))
        for i in range(n - 1, 0, -1):
            j = self.below(i + 1)
            order[i], order[j] = order[j], order[i]
        return order


# Points of edwards25519, as (X, Y, Z, T) with x = X/Z, y = Y/Z and xy = T/Z (RFC 8032, 5.1.4).

P = 2**255 - 19
L = 2**252 + 27742317777372353535851937790883648493
D = -121665 * pow(121666, -1, P) % P
IDENTITY = (0, 1, 1, 0)


def add(a, b):
    s, t = (a[1] - a[0]) * (b[1] - b[0]) % P, (a[1] + a[0]) * (b[1] + b[0]) % P
    u, v = 2 * a[3] * b[3] * D % P, 2 * a[2] * b[2] % P
    e, f, g, h = t - s, v - u, v + u, t + s
    return e * f % P, g * h % P, f * g % P, e * h % P


def negative(a):
    return -a[0] % P, a[1], a[2], -a[3] % P


@lru_cache(maxsize=512)
def doublings(point):
    points = [point]
    while len(points) < 256:
        points.append(add(points[-1], points[-1]))
    return points


def times(scalar, point):
    total = IDENTITY
    for bit, doubled in enumerate(doublings(point)):
        if scalar >> bit & 1:
            total = add(total, doubled)
    return total


def point_bytes(point):
    inverse = pow(point[2], -1, P)
    x, y = point[0] * inverse % P, point[1] * inverse % P
    return (y | (x & 1) << 255).to_bytes(32, 'little')


@lru_cache(maxsize=4096)
def point_of(encoded):
    """The point that 32 bytes encode, or None (K4)."""
    number = int.from_bytes(encoded, 'little')
    sign, y = number >> 255, number & 2**255 - 1
    if len(encoded) != 32 or y >= P:
        return None
    square = (y * y - 1) * pow(D * y * y + 1, -1, P) % P
    x = pow(square, (P + 3) // 8, P)
    if x * x % P != square:
        x = x * pow(2, (P - 1) // 4, P) % P
    if x * x % P != square or (x == 0 and sign == 1):
        return None
    x = x if x & 1 == sign else P - x
    return x, y, 1, x * y % P


BASE = point_of((4 * pow(5, -1, P) % P).to_bytes(32, 'little'))


@lru_cache(maxsize=4096)
def public_key(encoded):
    """The point of a valid public key, or None (K4, K5)."""
    point = point_of(encoded)
    identity = point_bytes(IDENTITY)
    if point is None or encoded == identity or point_bytes(times(L, point)) != identity:
        return None
    return point


def scalar(data):
    return int.from_bytes(data, 'little')


def signed_by(encoded_key, message, signature):
    """Whether a signature is valid (K4 to K8)."""
    point, r, s = public_key(encoded_key), signature[:32], scalar(signature[32:])
    if point is None or len(signature) != 64 or s >= L:
        return False
    k = scalar(sha512(r, encoded_key, message)) % L
    return point_bytes(add(times(s, BASE), times(k, negative(point)))) == r


def message(purpose, network, body):
    """What is signed in place of a body (K3)."""
    return b'anwansi/1/sign/' + purpose.encode() + b'\0' + network + sha256(body)


# Secrets and the VRF. A verifier needs them for the public keys of development networks.

def secret(seed, purpose):
    """K2"""
    tag = b'anwansi/1/secret/' + purpose.encode() + b'\0'
    return hmac.new(seed, tag, hashlib.sha256).digest()


def expanded(secret_key):
    """The secret scalar and the public key of RFC 8032, 5.1.5."""
    x = scalar(sha512(secret_key)[:32]) & 2**254 - 8 | 2**254
    return x, point_bytes(times(x, BASE))


def vrf_point(encoded_key, alpha):
    """K10"""
    for counter in range(256):
        hashed = sha512(b'\x03\x01', encoded_key, alpha, bytes([counter, 0]))[:32]
        point = point_of(hashed)
        if point is not None and point_bytes(times(8, point)) != point_bytes(IDENTITY):
            return times(8, point)
    raise AssertionError('no point for this input')


def vrf_challenge(*points):
    return sha512(b'\x03\x02', *map(point_bytes, points), b'\0')[:16]


def vrf_prove(secret_key, alpha):
    """K11"""
    x, encoded_key = expanded(secret_key)
    h = vrf_point(encoded_key, alpha)
    gamma = times(x, h)
    k = scalar(sha512(sha512(secret_key)[32:], point_bytes(h))) % L
    c = vrf_challenge(point_of(encoded_key), h, gamma, times(k, BASE), times(k, h))
    return point_bytes(gamma) + c + ((k + scalar(c) * x) % L).to_bytes(32, 'little')


def vrf_output(encoded_key, alpha, proof):
    """The output that a proof shows, or None (K12 to K14)."""
    y, gamma = public_key(encoded_key), point_of(proof[:32])
    c, s = scalar(proof[32:48]), scalar(proof[48:])
    if len(proof) != 80 or y is None or gamma is None or s >= L:
        return None
    h = vrf_point(encoded_key, alpha)
    u = add(times(s, BASE), times(c, negative(y)))
    v = add(times(s, h), times(c, negative(gamma)))
    if vrf_challenge(y, h, gamma, u, v) != proof[32:48]:
        return None
    return sha512(b'\x03\x03', point_bytes(times(8, gamma)), b'\0')


@lru_cache(maxsize=64)
def dev_seat(index):
    """The seat of a development network as it stands in a genesis (V1, K2, K15)."""
    seed = tagged('dev', 'seat', index)
    keys = [expanded(secret(seed, purpose))[1] for purpose in ('signing', 'vrf')]
    return [*keys, vrf_prove(secret(seed, 'vrf'), tagged('vrf-possession', *keys))]


def are_dev_seats(seats):
    """V14"""
    return len(seats) <= 31 and seats == [dev_seat(index) for index in range(len(seats))]


# Lists (RFC 9162).

def list_root(entries):
    """M1, M2"""
    level = [sha256(b'\0', entry) for entry in entries]
    if not level:
        return sha256()
    while len(level) > 1:
        level = [sha256(b'\1', *level[at:at + 2]) if at + 1 < len(level) else level[at]
                 for at in range(0, len(level), 2)]
    return level[0]


def in_list(root, size, index, entry, proof):
    """RFC 9162, 2.1.3.2 (M3, M4)."""
    if not 0 <= index < size:
        return False
    at, last, found = index, size - 1, sha256(b'\0', entry)
    for sibling in proof:
        if last == 0:
            return False
        if at & 1 or at == last:
            found = sha256(b'\1', sibling, found)
            while not at & 1 and at:
                at, last = at >> 1, last >> 1
        else:
            found = sha256(b'\1', found, sibling)
        at, last = at >> 1, last >> 1
    return last == 0 and found == root


# The state map.

NOTHING = bytes(32)
LEAF = sha256(b'anwansi/leaf/v1')


def map_path(key):
    return tagged('state-key', key)


def turn(path, depth):
    return path[depth >> 3] >> 7 - (depth & 7) & 1


def map_leaf(path, value_hash):
    return sha256(sha256(path, value_hash), LEAF)


def map_root(entries):
    """The root of a map, given as a dict of encoded values (M9 to M16)."""
    def top(leaves, depth):
        if not leaves:
            return NOTHING
        if len(leaves) == 1:
            return map_leaf(*leaves[0])
        return sha256(*(top([leaf for leaf in leaves if turn(leaf[0], depth) == side], depth + 1)
                        for side in (0, 1)))
    return top([(map_path(key), sha256(value)) for key, value in entries.items()], 0)


def in_map(root, key, value, proof):
    """Whether a key holds a value, or nothing where the value is None (M17 to M22)."""
    path, bitmap, siblings, other = map_path(key), proof.bitmap, list(proof.siblings), proof.other
    if bitmap[-1:] == b'\0' or NOTHING in siblings:
        return False
    turns = int.from_bytes(bitmap, 'big')
    depth = 8 * len(bitmap) - ((turns & -turns).bit_length() - 1 if turns else 0)
    if bin(turns).count('1') != len(siblings):
        return False
    if value is not None:
        found = map_leaf(path, sha256(value))
        if other is not None:
            return False
    elif other is None:
        found = NOTHING
    else:
        shared = all(turn(path, at) == turn(other.path, at) for at in range(depth))
        if other.path == path or not shared:
            return False
        found = map_leaf(other.path, other.valueHash)
    for at in reversed(range(depth)):
        sibling = siblings.pop() if turn(bitmap, at) else NOTHING
        found = sha256(sibling, found) if turn(path, at) else sha256(found, sibling)
    return found == root


def blob_cid(data):
    """M25, M26"""
    def raw(block):
        return b'\x01\x55\x12\x20' + sha256(block)
    blocks = [data[at:at + 2**18] for at in range(0, len(data), 2**18)] or [b'']
    if len(blocks) == 1:
        return raw(data)
    return b'\x01\x71\x12\x20' + sha256(encode([1, len(data), [raw(block) for block in blocks]]))
