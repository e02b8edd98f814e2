"""Who is drawn, how many must agree, and the replay of a lane, after sampling.md, algebra.md and
legacy.md."""
from fractions import Fraction
from math import perm, prod
from types import SimpleNamespace

from .proofs import Stream, blob_cid, in_list, tagged
from .values import abstention, encode, item_failures, need

NONE = b''


# Sampling.

def draws(skipped):
    """The draws to pay for, with the views that every wave so far skipped (S9)."""
    return prod(2 * (s + 1) ** 2 * (s + 2) for s in skipped) if skipped else 1


def share_seats(n: int, share: str) -> int:
    """The seats that a share corresponds to, even if they are more than f (S6, S26)."""
    return (n - 1) // 3 if share == 'max' else -(-n // int(share[2:]))


def adversarial(n: int, word: str) -> int:
    """K (S6, S8, S26, S27)."""
    return 2 * n // 3 if word == 'quorum' else min(share_seats(n, word), (n - 1) // 3)


def is_sampled(n, k):
    """S28"""
    return k <= (n - 1) // 3


def lane_size(n, k, loss, skipped):
    """The seats of a lane, l (S10, S11, S28)."""
    for size in range(1, k + 1) if is_sampled(n, k) else ():
        if Fraction(perm(k, size), perm(n, size)) <= loss / (2 * draws([skipped]) * (n // size)):
            return size
    return k + 1


class Table:
    """The accept table of one lane (S1, S2)."""

    def __init__(self, n, k, loss, least=1):
        self.n, self.k, self.loss, self.least = n, k, loss, least
        self.rows, self.paths = [], []

    def row(self, d):
        """L(d)"""
        while len(self.rows) <= d:
            self.extend()
        return self.rows[d]

    def extend(self):
        n, k, d = self.n, self.k, len(self.rows)
        if d > n - k:
            self.rows.append(self.rows[-1])
            return
        before = self.rows[-1] if d else self.least
        above = self.paths[-1] if d else []
        weight = Fraction(3, 10 * d * d) if d else Fraction(1, 2)
        paths = [1]

        def paths_to(b):
            while len(paths) <= b:
                here = len(paths)
                paths.append(paths[-1] + (above[here] if d and here < before else 0))
            return paths[b]

        size = before
        while (paths_to(size - 1) * perm(k, size) * perm(n - k, d)
               > self.loss * weight * perm(n, size + d)):
            size += 1
        self.rows.append(size)
        self.paths.append(paths[:size])

    def needed(self, d):
        return min(self.row(d), self.k + 1)

    def risk(self):
        """How likely K seats that tell one lie get it accepted (S23)."""
        n, k = self.n, self.k
        sizes = [(d, self.needed(d)) for d in range(n - k + 1)]
        return sum(Fraction(self.paths[d][size - 1] * perm(k, size) * perm(n - k, d),
                            perm(n, size + d)) for d, size in sizes if size <= k)


def permutation(n, network, height, wave, beacon):
    """S17"""
    return sorted(range(n), key=lambda i: (tagged('draw', network, height, wave, beacon, i), i))


# Noise and salts.

def noise_plan(seed, count):
    """The order and bracket of a seat, in postfix (N2 to N4)."""
    chance = Stream(seed)
    order = chance.shuffle(count)

    def part(size):
        if size == 1:
            return [order.pop(0)]
        k = 1 + chance.below(size - 1)
        return [*part(max(k, size - k)), *part(min(k, size - k)), -1]
    return part(count)


def items_of(subtask, items, subtasks):
    """J1"""
    return range(subtask * items // subtasks, (subtask + 1) * items // subtasks)


def opening_fault(opening, pick, lane, salt_key, work_root):
    """Why an opening is refused, as the line that does so, or None (N21 to N25)."""
    o, (subtask, item) = opening, pick
    own = items_of(subtask, lane.items, lane.subtasks)
    last = o.item - own.start == o.committed - 1
    ok = o.outcome == 'ok'
    if o.subtask != subtask or o.item not in own or o.item > item or o.committed > len(own) \
            or (o.item < item and ok):
        return 'N21'
    if (o.valueHash is not None) != ok or (o.rootB is None) != (o.subtaskValueHash is None) \
            or (not ok and (o.rootB is not None or not last)) \
            or (ok and o.committed < len(own) and (o.rootB is not None or last)):
        return 'N22'
    salt = tagged('salt', salt_key, o.subtask, o.item)
    code = ('ok', *item_failures).index(o.outcome)
    leaf = tagged('tree-a', salt, o.item, code, o.valueHash or NONE)
    if not in_list(o.rootA, o.committed, o.item - own.start, leaf, o.itemPath):
        return 'N23'
    work = tagged('work', o.subtask, o.committed, o.rootA, o.rootB or NONE,
                  o.subtaskValueHash or NONE)
    mine = lane.own_subtasks()
    return None if in_list(work_root, len(mine), mine.index(subtask), work, o.workPath) else 'N24'


class Lane:
    """A lane that takes statements as blocks order them. Everything but its rules begins empty."""

    def __init__(self, **rules):
        vars(self).update(rules)  # n, k, f, loss, size, lanes_max, number, lanes, items, subtasks,
        # fuel_item, fuel_fold, one_order, waves_max, drawn_ms, commit_ms, reveal_ms, opening_ms
        self.waves, self.slots, self.claims = [], [], []
        self.outcome, self.accepted, self.closed = 'open', None, None

    def own_subtasks(self):
        """J2"""
        return range(self.number, self.subtasks, self.lanes)

    def own_items(self):
        return [(subtask, item) for subtask in self.own_subtasks()
                for item in items_of(subtask, self.items, self.subtasks)]

    def paid_draws(self):
        """B G (S9, F13)"""
        waves = self.waves[:1] if self.one_order else self.waves
        return draws([wave.skipped for wave in waves]) * self.lanes_max

    def table(self):
        """S12"""
        loss = self.loss / self.paid_draws()
        least = min(self.size, self.k + 1) if is_sampled(self.n, self.k) else self.k + 1  # S28
        return Table(self.n, self.k, loss, least)

    def votes(self, slot):
        return slot.claim is not None and not slot.equivocated and (slot.wave == 0 or slot.opened)

    def voters(self, claim):
        return {slot.seat for slot in self.slots if slot.claim == claim and self.votes(slot)}

    # Waves (A35 to A38).

    def draw(self, base, draw_id, skipped, order):
        """The next wave: of wave 0, `order` is the lane's cut, of others the whole permutation."""
        number = len(self.waves)
        rest = self.reveal_ms + self.opening_ms
        start = self.drawn_ms + sum(self.commit_ms * min(2**w, 8) + rest for w in range(number))
        reveal_by = start + self.commit_ms * min(2**number, 8) + self.reveal_ms
        used = {slot.seat for slot in self.slots}
        leading = max(range(len(self.claims)), key=lambda c: len(self.voters(c)), default=None)
        self.waves.append(SimpleNamespace(
            base=base, draw_id=draw_id, skipped=skipped, reopened=False,
            close_ms=reveal_by + self.opening_ms, commit_close=None, beacon=None, closed=None))
        drawn = order
        if number > 0 and len(used) < self.n:
            votes = sum(self.votes(slot) and slot.claim == leading for slot in self.slots)
            count = max(1, self.table().needed(len(self.slots) - votes) - votes)
            drawn = [i for i in order if i not in used][:count if number == 1 else 2 * count]
        elif number > 0:
            self.waves[-1].reopened = True
            voting = {slot.seat for slot in self.slots if self.votes(slot)}
            drawn = [i for i in order if i not in voting]
        self.slots += [SimpleNamespace(
            wave=number, seat=i, commit=None, equivocated=False, abstained=None, claim=None,
            salt_key=None, work_root=None, opened=False) for i in drawn]

    # Statements (A1 to A23).

    def take(self, said, height):
        slot = next((s for s in self.slots if (s.wave, s.seat) == (said.wave, said.seat)), None)
        need(self.outcome == 'open', 'A1')
        need(slot and self.waves[said.wave].draw_id == said.drawId, 'A2')
        getattr(self, 'take_' + said.kind)(said, slot, self.waves[said.wave], height)

    def take_commit(self, said, slot, wave, _):
        need(slot.abstained is None, 'A3')
        need(wave.commit_close is None, 'A4')
        need(slot.commit is None or (slot.commit != said.digest and not slot.equivocated), 'A7')
        if slot.commit is None:
            slot.commit = said.digest
        else:
            slot.equivocated = True

    def take_abstain(self, said, slot, _, __):
        need(slot.commit is None, 'A8')
        need(slot.abstained is None, 'A9')
        slot.abstained = said.class_

    def take_reveal(self, said, slot, wave, height):
        claim = said.claim
        need(wave.commit_close is not None and wave.commit_close < height, 'A11')
        need(slot.claim is None, 'A12')
        need(not slot.equivocated, 'A13')
        digest = tagged('commit', said.drawId, said.job, said.lane, said.seat, said.saltKey,
                        encode(claim.wire), said.workRoot)
        need(slot.commit == digest, 'A14')
        need(claim.mapFuel <= len(self.own_items()) * self.fuel_item, 'A15')
        need(said.value is None or blob_cid(said.value) == claim.valueCid, 'A15')
        if claim not in self.claims:
            self.claims.append(claim)
        slot.claim = self.claims.index(claim)
        slot.salt_key, slot.work_root = said.saltKey, said.workRoot

    def take_open(self, said, slot, wave, _):
        need(said.wave > 0, 'A17')
        need(slot.claim is not None and wave.beacon is not None, 'A18')
        need(not slot.opened, 'A19')
        need(wave.closed is None, 'A20')
        own, picks = self.own_items(), []
        chance = Stream(tagged('opening', wave.beacon, wave.draw_id, slot.seat))
        while len(picks) < min(4, len(own)):
            pick = own[chance.below(len(own))]
            if pick not in picks:
                picks.append(pick)
        need(len(said.openings) == len(picks), 'A21')
        for opening, pick in zip(said.openings, picks):
            fault = opening_fault(opening, pick, self, slot.salt_key, slot.work_root)
            need(fault is None, f'A21, {fault}')
            has_value = self.claims[slot.claim].valueCid is not None
            need(not has_value or opening.subtaskValueHash is not None, 'A21')
        slot.opened = True

    # The end of a block (A24 to A34).

    def acceptable(self, claim, table):
        if any(wave.reopened for wave in self.waves):
            return len(self.voters(claim)) > self.k
        votes = others = 0
        for slot in self.slots:
            if self.votes(slot) and slot.claim == claim:
                votes += 1
                if votes >= table.needed(others):
                    return True
            else:
                others += 1
        return False

    def end_block(self, height, header, ends):
        """`ends`: whether the record says that the commits, the wave or the lane ended here."""
        time_ms = header.timeMs if ends.wave else None
        wave, table = self.waves[-1], self.table()
        if wave.commit_close is not None and wave.commit_close + 1 == height:
            wave.beacon = header and header.beacon
        accepted = [c for c in range(len(self.claims)) if self.acceptable(c, table)]
        abstained = [{slot.seat for slot in self.slots if slot.abstained == name}
                     for name in map(abstention, range(6))]
        if accepted:
            self.outcome = 'accepted' if len(accepted) == 1 else 'contradiction'
            self.accepted = self.claims[accepted[0]]
        elif max(map(len, abstained)) > self.k:
            self.outcome = 'abstained'
        elif wave.commit_close is None:
            spoken = all(slot.commit or slot.abstained for slot in self.slots
                         if slot.wave == len(self.waves) - 1)
            if spoken or ends.commits:
                wave.commit_close = height
        elif wave.closed is None and time_ms is not None and time_ms >= wave.close_ms:
            wave.closed = height
            if len(self.waves) >= self.waves_max or len(self.slots) + self.n > 16_384:
                self.outcome = 'expired'
        if self.outcome != 'open':
            self.closed = height


def replay(lane, closed, log, draw, headers):
    """Runs a lane through its log; heights of phases are those of the record (V27 to V29, V72)."""
    draw(lane, 0)
    heights = {entry.height for entry in log} | {closed.closed}
    for wave in closed.waves:
        heights |= {wave.base, wave.base + 1}
        if wave.commitClose is not None:
            heights |= {wave.commitClose, wave.commitClose + 1}
    left = list(log)
    for height in sorted(height for height in heights if height > closed.waves[0].base):
        following = closed.waves[len(lane.waves):][:1]
        if following and following[0].base == height - 1:
            need(lane.waves[-1].closed is not None, 'V27: a wave that was not awaited')
            draw(lane, len(lane.waves))
        while left and left[0].height == height:
            lane.take(left.pop(0).signed.statement, height)
        number = len(lane.waves)
        ends = SimpleNamespace(
            commits=closed.waves[number - 1].commitClose == height,
            wave=number < len(closed.waves) and closed.waves[number].base == height,
            lane=closed.closed == height)
        lane.end_block(height, headers.get(height), ends)
        if lane.outcome != 'open':
            break
    need(not left, 'V28: statements are left')
