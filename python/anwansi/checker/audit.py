"""The audit of a receipt and of a state proof, after receipt.md, job.md and upgrades.md.

Each check gives a sentence, or raises Refused (it failed) or Untold (it cannot be told).
"""
import json
import re
from fractions import Fraction
from math import comb
from time import time as clock

from .hidden import HiddenLane
from .jumps import is_reachable
from .lanes import (Lane, Table, adversarial, draws, items_of, lane_size, permutation, replay,
                    share_seats)
from .proofs import (are_dev_seats, blob_cid, in_list, in_map, list_root, map_path, map_root,
                     message, sha256, signed_by, tagged, uint64)
from .values import Refused, encode, need, types


class Untold(Exception):
    """What cannot be told from what is at hand."""


def id_of(header):
    """L4"""
    return tagged('header', encode(header.wire))


def first_header(genesis, network, seat_set):
    """The encoded header 0 (L3)."""
    state = {b'seat/' + uint64(at): encode(seat.wire) for at, seat in enumerate(genesis.seats)}
    tokens = {}
    for account in genesis.accounts:
        tokens[account.key] = tokens.get(account.key, 0) + account.tokens
    state |= {b'account/' + key: encode(held) for key, held in tokens.items() if held > 0}
    if getattr(genesis, 'epochMs', 0) > 0:  # G1
        seats, end = [seat.wire for seat in genesis.seats], genesis.timeMs + genesis.epochMs
        state |= {
            b'seats/' + seat_set: encode(seats),
            b'sets': encode([[seat_set, 1]]),
            b'members': encode([[seat, seat[0], 0, 0, 0, False] for seat in seats]),
            b'epoch': encode([0, 0, 0, end, None, tagged('beacon', network), seat_set, seat_set])}
    none = list_root([])
    return encode([network, 0, 0, 0, bytes(32), 0, genesis.timeMs, tagged('beacon', network),
                   bytes(80), none, none, seat_set, map_root(state),
                   *([genesis.version] if genesis.version >= 4 else [])])


def lapsed(earlier, later):
    """S13"""
    return later.view - earlier.view - (later.height - earlier.height)


def difference(before, after):
    """The places of seats that left, and the newcomers with theirs."""
    left, came, at = [], [], 0
    for place, seat in enumerate(after):
        if seat in before[at:]:
            found = before.index(seat, at)
            left += range(at, found)
            at = found + 1
        else:
            came.append([place, seat])
    return [left + list(range(at, len(before))), came]


class Proof:
    """What receipts and state proofs have in common: a network and a final header."""

    def __init__(self, carried, trust, signed_by=signed_by):
        self.carried, self.trust, self.known = carried, trust, False
        self.signed_by = signed_by

    def network(self):
        """V12 to V15"""
        try:
            self.genesis = genesis = types['genesis'].read(self.carried.genesis)
        except Refused as why:
            raise Untold(f'V13: the genesis is unknown: {why}') from None
        self.version = self.version_at(self.carried.final)
        if not {genesis.version, self.version} <= VERSIONS or self.carried.version != self.version:
            raise Untold(f'V13: protocol version {self.version}')
        seats = [seat.wire for seat in genesis.seats]
        self.id, self.sets = tagged('genesis', 1, self.carried.genesis), {}
        self.take_seats(0, seats)
        self.first = first_header(genesis, self.id, self.seat_set)
        name = f'network {self.id.hex()[:12]} of {self.n} seats'
        if self.trust is None:
            raise Untold(f'V14: {name}, and nothing says whom to trust')
        if self.trust == 'dev':
            if not are_dev_seats(seats):
                raise Untold(f'V14: {name} is not a development network')
        elif (self.trust['network'], self.trust['headerHash'], self.trust['seats']) != (
                self.id, tagged('header', self.first), seats):
            raise Untold(f'V14: {name} is not the one of the trust file')
        self.known = True
        return name

    def version_at(self, header):
        return getattr(header, 'version', self.genesis.version)

    def take_seats(self, since, seats):
        """From here on these are the seats that draws and signatures are looked at with."""
        self.seats, self.seat_set = seats, tagged('seat-set', since, encode(seats))
        self.sets[self.seat_set] = since, seats
        self.n, self.f = len(seats), (len(seats) - 1) // 3

    def of_network(self, header):
        has_epochs = getattr(self.genesis, 'epochMs', 0) > 0
        return (header.network == self.id and header.seatSetHash in self.sets
                and (header.epoch == 0 or has_epochs))

    def signed(self, header, votes, line):
        """Whether a header is of the seats at hand, and final by them (C2, C3)."""
        need(self.of_network(header) and header.seatSetHash == self.seat_set,
             f'{line}: header {header.height} is of another network or of other seats')
        seats = [vote.seat for vote in votes]
        need(header.view > 0 and len(votes) == 2 * self.n // 3 + 1 and seats == sorted(set(seats))
             and seats[-1] < self.n, f'{line}: not the votes of a quorum')
        for vote in votes:
            body = uint64(header.epoch) + uint64(header.view) + uint64(vote.seat) + id_of(header)
            need(self.signed_by(self.seats[vote.seat][0], message('vote-final', self.id, body),
                                vote.signature), f'{line}: seat {vote.seat} did not sign')

    def hand_over(self, handover):
        """V73, V74"""
        header, (left, came) = handover.header, handover.change.wire
        self.signed(header, handover.votes, 'V73')
        need(in_map(header.stateRoot, b'epoch', handover.epoch, handover.epochProof),
             'V73: the state says nothing like that')
        told, before = types['epoch'].read(handover.epoch), self.seats
        after = [seat for place, seat in enumerate(before) if place not in left]
        for place, seat in came:
            after.insert(place, seat)
        need(4 <= len(after) <= 4_096 and difference(before, after) == [left, came]
             and told.next == tagged('seat-set', header.epoch + 1, encode(after)) != self.seat_set,
             'V73: other seats than the state names')
        self.take_seats(header.epoch + 1, after)

    def finality(self):
        """V16, V17"""
        final, votes = self.carried.final, self.carried.votes
        handovers = getattr(self.carried, 'handovers', [])
        for handover in handovers:
            self.hand_over(handover)
        self.signed(final, votes, 'V16')
        self.reached([*(handover.header for handover in handovers), final])
        if self.known and self.trust != 'dev':
            self.renewal(final, handovers)
        crossed = f'; epochs 0 to {final.epoch}, {len(handovers)} changes' if final.epoch else ''
        return (f'{len(votes)} of {self.n} seats signed height {final.height}, '
                f'{id_of(final).hex()[:12]}{crossed}')

    def reached(self, headers):
        """V79, V80, V108"""
        genesis = self.genesis
        for header in headers:
            need(is_reachable(header, genesis),
                 f'V79: no chain can have reached header {header.height}')
        times = [header.timeMs for header in headers]
        if self.known and self.trust != 'dev' and self.trust['renewed']:
            times.append(self.trust['renewed'][1])
        if max(times) > clock() * 1_000 + genesis.parameters.clockSlackMs + 300_000:
            raise Untold('V80: the file or the trust file is dated in the future')

    def renewal(self, final, handovers):
        """V76 to V78"""
        told = [(one.header.epoch, types['epoch'].read(one.epoch).next) for one in handovers]
        epoch, since, known = self.trust['renewed'] or (0, self.genesis.timeMs, [])
        confirmed, since = self.trust['confirmed'] or (epoch, since)

        def agrees(upto, changes):
            early, late = (changes, told) if upto <= final.epoch else (told, changes)
            return (late[:len(early)] == early
                    and all(after >= min(upto, final.epoch) for after, _ in late[len(early):]))

        need(agrees(confirmed, [one for one in known if confirmed == epoch or one[0] < confirmed]),
             'V76: the seats did not change as the trust file says')
        if not agrees(epoch, known):
            raise Untold('V76: the seats did not change as an unconfirmed renewal says')
        length = getattr(self.genesis, 'epochMs', 0)
        if length and self.trust['policy'].get('recent'):
            if clock() * 1_000 > since + 2 * length:
                raise Untold('V77: the trust file is more than two epochs old')
            if len(told) < len(known):
                raise Untold('V78: signed by former seats')

    def in_history(self, height, header, proof):
        final = self.carried.final
        return in_list(final.historyRoot, final.height, height, tagged('header', header), proof)


class StateProof(Proof):
    checks = ('network', 'finality', 'history', 'state')

    def history(self):
        """V65, V66"""
        need(self.in_history(0, self.first, self.carried.genesisProof), 'V65: another beginning')
        return 'the chain begins with this genesis'

    def state(self):
        """V67, V68"""
        c = self.carried
        need(c.path == map_path(c.key) and in_map(c.final.stateRoot, c.key, c.value, c.mapProof),
             'V67: the state does not hold this')
        held = 'nothing' if c.value is None else f'{len(c.value)} bytes, {sha256(c.value).hex()}'
        return f'key {c.key.hex()} holds {held}'


class Receipt(Proof):
    checks = ('network', 'finality', 'record', 'history', 'job', 'draw', 'lane', 'program',
              'policy')

    def record(self):
        """V18, V19"""
        c, final = self.carried, self.carried.final
        self.job_id = tagged('job', encode(c.job.job.wire))
        root = final.stateRoot
        if self.version >= 2 and hasattr(told := types['job record'].read(c.record), 'tier'):  # V70
            below = [one.header for one in c.headers if one.header.height == told.ended]
            root = below[0].stateRoot if below else root
        need(in_map(root, b'job/' + self.job_id, c.record, c.recordProof),
             'V18: the state has no such record')
        self.told = told = types['job record'].read(c.record)
        need(told.plan and told.ended is not None and told.state in ('settled', 'failed'),
             f'V18: the job is {told.state}')
        need(told.includedHeight > 0 and len(told.lanes) == told.plan.lanes, 'V18: lanes')
        for lane in told.lanes:
            need(lane.outcome == 'accepted' and lane.claim and lane.closed is not None
                 and lane.waves and all(wave.base > 0 for wave in lane.waves), 'V18: a lane')
        need(max(lane.closed for lane in told.lanes) == told.ended <= final.height, 'V18: the end')
        failed = any(lane.claim.valueCid is None for lane in told.lanes)
        end = ('failed', 'JOB_ITEM_FAILED') if failed else ('settled', 'JOB_SETTLED')
        need((told.state, told.reason) == end, 'V18: the lanes ended otherwise')
        fuel = sum(lane.claim.mapFuel for lane in told.lanes)
        return f'job {self.job_id.hex()[:12]} is {told.state} since {told.ended}; {fuel} fuel'

    def needed_heights(self):
        h = self.told.includedHeight
        heights = {h - 1, h, h + 1, self.carried.job.job.anchorHeight, self.told.ended}
        for lane in self.told.lanes:
            for number, wave in enumerate(lane.waves):
                if number > 0:
                    heights |= {wave.base - 1, wave.base, wave.base + 1}
                if wave.commitClose is not None and not hasattr(self.told, 'tier'):
                    heights |= {wave.commitClose} if wave is not lane.waves[-1] else set()
                    heights |= {wave.commitClose + 1} if number > 0 else set()
        return sorted(heights - {0})

    def history(self):
        """V20, V21"""
        c, final, heights = self.carried, self.carried.final, self.needed_heights()
        need(heights[-1] <= final.height, 'V20: the record tells of later blocks')
        below = [height for height in heights if height < final.height]
        need([one.header.height for one in c.headers] == below,
             f'V20: needed are the headers {heights}')
        need(self.in_history(0, self.first, c.genesisProof), 'V20: another beginning')
        for header, proof in ((one.header, one.proof) for one in c.headers):
            need(self.of_network(header)
                 and self.in_history(header.height, encode(header.wire), proof),
                 f'V20: header {header.height}')
        self.headers = {one.header.height: one.header for one in c.headers}
        self.headers |= {0: types['header'].read(self.first), final.height: final}
        self.take_seats(*self.sets[self.headers[self.told.includedHeight].seatSetHash])
        self.rules = self.version_at(self.headers[self.told.includedHeight])  # A job keeps them.
        return f'{len(c.headers) + 1} headers lie under the history root'

    def job(self):
        """V22 to V24, J3 to J13"""
        signed, told = self.carried.job, self.told
        job, h = signed.job, told.includedHeight
        fuels = (job.fuelItem, job.fuelCombine, job.fuelRender)
        generated = (job.input.kind == 'generated', job.cut == 'generated')
        is_paid = job.version == 2 and self.rules >= 4
        program_bytes = getattr(job, 'programBytes', 0)
        for line, holds in {
            'J3': job.network == self.id,
            'J4': job.version == 1 or is_paid,
            'J5': job.costTable == 1 and (is_paid and job.rewriter == 2 if program_bytes
                                          else job.rewriter == 1),
            'J6': all(1 <= fuel <= 2**36 for fuel in fuels) and 1 <= job.fuelFold <= 2**40,
            'J7': job.tier in ('exact', 'none')[:self.rules],
            'J8': job.spare <= (0 if self.rules == 1 else 16),
            'J9': job.subtasks <= job.input.items,
            'J10': generated[0] == generated[1]
                   and job.program[:4] in (b'\x01\x55\x12\x20', b'\x01\x71\x12\x20'),
            'J11': job.waves >= 12,
            'J20': job.adversary != 'quorum' or self.rules >= 6,
            'J12': self.rules > 1 or job.adversary == 'quorum'
                   or share_seats(self.n, job.adversary) <= self.f,
            'J13': self.signed_by(job.submitter, message('job', self.id, encode(job.wire)),
                                  signed.signature),
        }.items():
            need(holds, f'V22: the job is not admissible, {line}')
        found = sha256(b'\0', encode([0, [signed.wire]]))
        for step in self.carried.jobPath:
            pair = (step.hash, found) if step.side == 'left' else (found, step.hash)
            found = sha256(b'\1', *pair)
        need(found == self.headers[h].itemsRoot, f'V22: block {h} does not order the job')
        need(job.anchorHeight < h and id_of(self.headers[job.anchorHeight]) == job.anchorHash,
             'V22: its anchor is another block')
        self.anchor = anchor = self.headers[job.anchorHeight]
        need(self.headers[h].timeMs <= job.includeByMs <= anchor.timeMs + 60_000, 'V22: its time')
        for name in ('submitter', 'subtasks', 'lossExponent', 'adversary', 'slowItemMs', 'waves',
                     'fuelItem', 'fee', 'anchorHeight'):
            need(getattr(told, name) == getattr(job, name), f'V23: {name} of the record')
        need((told.items, told.escrow, told.parentView, told.anchorView)
             == (job.input.items, 0, self.headers[h - 1].view, anchor.view), 'V23: the record')
        need(getattr(told, 'tier', None) == (None if self.rules == 1 else job.tier)
             and getattr(told, 'spare', 0) == job.spare, 'V23: its tier, its spare seats')
        paid = [job.fuelCombine, job.fuelFold, 64 * program_bytes] if is_paid else [0, 0, 0]
        later = [self.rules, self.headers[h + 1].beacon, *paid] if self.rules >= 4 else []
        need(told.wire[21:] == later, 'V23, F15: its rules, its beacon, its paid fuel')
        return f'ordered at height {h}; {told.items} items in {told.subtasks} subtasks'

    def draw(self):
        """V25, V26"""
        told, plan, h = self.told, self.told.plan, self.told.includedHeight
        parent, drawn = self.headers[h - 1], self.headers[h + 1]
        skipped = max(drawn.view - parent.view - 2, drawn.view - self.anchor.view - 10,
                      lapsed(self.anchor, drawn), 0)
        self.loss = Fraction(1, 10**told.lossExponent)
        none, self.spare = getattr(told, 'tier', None) == 'none', getattr(told, 'spare', 0)
        self.k = 0 if none else adversarial(self.n, told.adversary)
        size = lane_size(self.n, self.k, self.loss, skipped)
        if self.spare:
            loss = self.loss / (draws([skipped]) * (self.n // size))
            needed = Table(self.n, self.k, loss, min(size, self.k + 1)).needed(self.spare)
            size = min(self.n, needed + self.spare)
        most = self.n // size
        lanes = min(told.subtasks, most, 256 if self.rules >= 4 else most)
        need(plan.wire == [self.n, self.seat_set, self.k, size, most, lanes,
                           plan.offset, skipped, drawn.timeMs], 'V25: the plan is another')
        is_first = all(step.side == 'right' for step in self.carried.jobPath)
        need(plan.offset <= (0 if is_first else 63 * self.n), 'V25: the offset')
        return f'{plan.lanes} of {most} lanes of {size}; K {self.k}, {skipped} views skipped'

    def lane(self):
        """V58, V48, V30 to V36"""
        need(len(self.carried.lanes) == self.told.plan.lanes, 'V58: another number of lanes')
        if not self.known:
            raise Untold('V48: not looked at in a network that is not known')
        self.replayed = [self.one_lane(number) for number in range(self.told.plan.lanes)]
        seats = [len(lane.voters(lane.claims.index(lane.accepted) if self.rules == 1
                                 else lane.accepted)) for lane in self.replayed]
        return f'seats that agreed, by lane: {seats}'

    def one_lane(self, number):
        carried, closed = self.carried.lanes[number], self.told.lanes[number]
        entries = []
        for entry in carried.log:
            said, signature = entry.signed.statement, entry.signed.signature
            need(said.job == self.job_id and said.lane == number and said.seat < self.n,
                 f'V31: a statement of another lane than {number}')
            need(said.kind in KINDS_SAID[min(self.rules, 2)], 'V31: a statement of another version')
            purpose = 'opening' if said.kind == 'open' else said.kind
            need(self.signed_by(self.seats[said.seat][0],
                                message(purpose, self.id, encode(said.wire)), signature),
                 f'V31: seat {said.seat} did not sign')
            entries.append(encode([said.wire[0], said.seat, said.wave, entry.height,
                                   tagged('message', encode(entry.signed.wire))]))
        need((list_root(entries), len(entries)) == (closed.logRoot, closed.logSize),
             f'V30: the log of lane {number}')
        lane = self.new_lane(number)
        replay(lane, closed, carried.log, self.draw_wave, self.headers)
        waves = [[wave.base, wave.skipped, wave.reopened,
                  sum(slot.wave == at for slot in lane.slots), wave.commit_close]
                 for at, wave in enumerate(lane.waves)]
        need((lane.outcome, lane.accepted, lane.closed) == ('accepted', closed.claim, closed.closed)
             and waves == [wave.wire for wave in closed.waves],
             f'V33: lane {number} ends otherwise')
        self.leaves(lane, carried)
        return lane

    def new_lane(self, number):
        told, plan, windows = self.told, self.told.plan, self.genesis.parameters
        share = -(-told.items // plan.lanes)
        kind = Lane if self.rules == 1 else HiddenLane
        return kind(
            job=self.job_id, n=self.n, k=self.k, f=self.f, loss=self.loss,
            size=max(1, plan.perLane - self.spare), lanes_max=plan.lanesMax,
            number=number, lanes=plan.lanes, items=told.items, subtasks=told.subtasks,
            fuel_item=told.fuelItem, fuel_fold=getattr(told, 'fuelFold', 0),
            one_order=self.rules >= 4, waves_max=told.waves, drawn_ms=plan.drawnMs,
            commit_ms=windows.commitWindowMs + 8 * told.slowItemMs * share,
            reveal_ms=windows.revealWindowMs, opening_ms=windows.openingWindowMs)

    def draw_wave(self, lane, number):
        """S13, S14, S17 to S20, F12"""
        plan, base = self.told.plan, self.told.lanes[lane.number].waves[number].base
        if number == 0:
            need(base == self.told.includedHeight, 'V33: the first draw')
            skipped = plan.skippedViews
        elif lane.one_order:
            skipped = 0
        else:
            last = lane.waves[-1]
            committed = self.headers[last.commit_close if self.rules == 1 else last.base + 1]
            drawn = self.headers[base + 1]
            skipped = max(drawn.view - self.headers[base - 1].view - 2, lapsed(committed, drawn), 0)
        beacon = self.headers[base + 1].beacon
        draw_id = tagged('draw-id', self.id, base, id_of(self.headers[base]), number, beacon)
        if number == 0 or lane.one_order:
            h = self.told.includedHeight
            order = permutation(self.n, self.id, h, 0, self.headers[h + 1].beacon)
            cut = (plan.offset + lane.number) % plan.lanesMax * plan.perLane
            order = order[cut:] + order[:cut] if number else order[cut:cut + plan.perLane]
        else:
            order = permutation(self.n, self.id, base, number, beacon)
        lane.draw(base, draw_id, skipped, order)

    def leaves(self, lane, carried):
        """V34, V35"""
        leaves, value, own = carried.leaves, carried.value, lane.own_subtasks()
        need(list_root([encode(leaf.wire) for leaf in leaves]) == lane.accepted.laneRoot
             and [leaf.subtask for leaf in leaves[:len(own)]] == list(own), 'V34: the leaves')
        for leaf in leaves[:len(own)]:
            need(leaf.result.kind != 'failed' or leaf.result.item in items_of(
                leaf.subtask, lane.items, lane.subtasks), 'V34: an item of another subtask')
        failed = any(leaf.result.kind != 'ok' for leaf in leaves[:len(own)])
        for fold in leaves[len(own):]:
            need(not failed and fold.wire == [lane.lanes, [2, []]], 'V34: the leaf of the fold')
            failed = True
        need((value is None) == failed, 'V34: a value exactly if nothing failed')
        need((value if failed else blob_cid(value)) == lane.accepted.valueCid, 'V35: the value')

    def program(self):
        """V49, V50"""
        need(blob_cid(self.carried.program) == self.carried.job.job.program, 'V49: another program')
        return f'{len(self.carried.program)} bytes, as the job names them'

    def policy(self):
        """V37 to V40"""
        if not self.known:
            raise Untold('V56: rests on the lanes')
        policy = DEV_POLICY if self.trust == 'dev' else self.trust['policy']
        least = adversarial(self.n, policy['adversary'])
        tier = self.carried.job.job.tier
        worst = max(map(self.bound, self.replayed))
        is_allowed = tier in policy['tiers'] and self.rules in policy.get('rules', VERSIONS)
        if not is_allowed or tier != 'none' and (
                max(self.loss, worst) > Fraction(policy['loss']) or self.k < least):
            raise Untold(f'V39: valid, but weaker than the policy; its bound is {float(worst):.2g}')
        if worst == 0:
            return f'wrong only if more than {self.k} of {self.n} collude'
        return f'wrong with a chance of at most {float(worst):.2g}, if {self.k} of {self.n} collude'

    def bound(self, lane):
        """S5, S23, V81, F13"""
        if lane.one_order and len(lane.voters(lane.accepted)) > self.k:
            return 0
        if self.rules > 1 and not lane.one_order and len(lane.waves) > 1:
            return self.first_wave_bound(lane)
        if lane.waves[-1].reopened:
            return 0
        if self.n > 512:
            return self.loss
        return min(1, lane.paid_draws() * lane.table().risk())

    def first_wave_bound(self, lane):
        """V81"""
        if len(lane.voters(lane.accepted)) > self.k:
            return 0
        first, fits = [slot for slot in lane.slots if slot.wave == 0], lane.votes_for(lane.accepted)[1]
        size, votes = len(first), sum(1 for slot in first if fits(slot))
        ways = sum(comb(self.k, bad) * comb(self.n - self.k, size - bad)
                   for bad in range(votes, size + 1))
        paid = draws([lane.waves[0].skipped]) * lane.lanes_max
        return min(1, paid * Fraction(ways, comb(self.n, size)))


VERSIONS = {1, 2, 3, 4, 5, 6, 7, 8}

KINDS_SAID = {1: ('commit', 'abstain', 'reveal', 'open'),
              2: ('commit', 'abstain', 'name', 'publish')}

DEV_POLICY = {'tiers': ['exact'], 'loss': '1e-1', 'adversary': '1/20'}


def read_trust(text):
    """V8, V9. A seat becomes what a genesis has in its place."""
    def fields(value, *names, optional=()):
        need(type(value) is dict and set(value) - set(optional) == set(names),
             f'V8: not exactly {names}')
        return [value[name] for name in names]

    def raw(value, length):
        need(type(value) is str and re.fullmatch(f'(0x)?[0-9a-f]{{{2 * length}}}', value.lower()),
             f'V8: not {length} bytes in hexadecimal')
        return bytes.fromhex(value[-2 * length:])

    try:
        trust = json.loads(text)
    except ValueError:
        raise Refused('V8: not JSON') from None
    schema, network, height, header, seats, policy = fields(
        trust, 'schema', 'network', 'height', 'headerHash', 'seats', 'policy',
        optional=['renewed', 'names'])
    need(type(trust.get('names', [])) is list, 'V8: the names are not a list')
    named = [fields(one, 'key', 'name', 'url') for one in trust.get('names', [])]
    need(all(type(name) is str and name and type(url) is str for _, name, url in named)
         and len({raw(key, 32) for key, _, _ in named}) == len(named), 'V8: the names')
    need(schema == 'anwansi/trust/1' and height == 0, 'V8: another schema or height')
    need(type(seats) is list and 4 <= len(seats) <= 4_096, 'V8: not 4 to 4,096 seats')
    seats = [fields(seat, 'publicKey', 'vrfPublicKey', 'possession') for seat in seats]
    tiers, loss, share = fields(policy, 'tiers', 'loss', 'adversary', optional=['recent', 'rules'])
    rules = policy.get('rules', [])
    need(type(rules) is list and all(type(one) is int and 0 < one < 2**53 for one in rules),
         'V8: the rules are no list of versions')
    need(type(policy.get('recent', False)) is bool, 'V8: recent is neither true nor false')
    need(type(tiers) is list and set(map(str, tiers)) <= {'none', 'exact', 'proved', 'rational'}
         and share in ('max', '1/20', '1/10', '1/5', 'quorum') and type(loss) is str
         and re.fullmatch(r'\d{1,40}(\.\d{1,40})?([eE][+-]?\d{1,3})?', loss)
         and Fraction(loss) <= 1, 'V8: the policy')
    renewed = confirmed = None
    if 'renewed' in trust:
        epoch, since, changes = fields(trust['renewed'], 'epoch', 'timeMs', 'changes',
                                       optional=['confirmed'])
        if 'confirmed' in trust['renewed']:
            confirmed = tuple(fields(trust['renewed']['confirmed'], 'epoch', 'timeMs'))
        need(type(changes) is list, 'V8: the changes are no list')
        changes = [fields(change, 'after', 'seats') for change in changes]
        need(all(type(number) is int and 0 <= number < 2**53
                 for number in (epoch, since, *(confirmed or ()), *(after for after, _ in changes))),
             'V8: the renewal')
        renewed = epoch, since, [(after, raw(digest, 32)) for after, digest in changes]
    return {'network': raw(network, 32), 'headerHash': raw(header, 32), 'policy': policy,
            'renewed': renewed, 'confirmed': confirmed,
            'seats': [[raw(key, 32), raw(vrf, 32), raw(proof, 80)] for key, vrf, proof in seats]}


KINDS = {'anwansi-receipt': ('receipt', 'receipt', Receipt),
         'anwansi-state-proof': ('proof', 'state proof', StateProof)}


def front(data, magics=KINDS):
    """The magic and version that bytes begin with, or two None (V4, V59)."""
    for magic in magics:
        text = encode(magic)
        rest = data[1 + len(text):]
        if data[:1] and data[0] >> 5 == 4 and data[1:].startswith(text) and rest:
            width = {24: 1, 25: 2, 26: 4}.get(rest[0], 0)
            if rest[0] < 24 or 0 < width < len(rest):
                return magic, int.from_bytes(rest[1:1 + width], 'big') if width else rest[0]
    return None, None


def audited(data, trust, signed_by=signed_by):
    """A file as it was read, its findings as (check, status, sentence), and the verdict."""
    magic, version = front(data)
    if version not in VERSIONS:
        why = ('V4: neither a receipt nor a state proof' if magic is None
               else f'V5: the file has version {version}, which needs a later release')
        return None, [('receipt', 'unknown', why)], 'CANNOT TELL'
    first, name, kind = KINDS[magic]
    try:
        proof = kind(types[name].read(data), trust, signed_by)
    except Refused as why:
        return None, [(first, 'failed', f'V6: {why}')], 'REFUTED'
    return run_checks(proof, [(first, 'ok', f'a {name} of {len(data)} bytes')])


def run_checks(proof, findings):
    for check in proof.checks:
        try:
            findings.append((check, 'ok', getattr(proof, check)()))
        except Untold as why:
            findings.append((check, 'unknown', str(why)))
            if str(why).startswith('V13'):
                break
        except Refused as why:
            return proof, [*findings, (check, 'failed', str(why))], 'REFUTED'
    if isinstance(proof, Receipt) and proof.known:
        findings.append(('fold', 'ok', 'left out: no program is run'))
    told = all(status == 'ok' for _, status, _ in findings)
    return proof, findings, 'VERIFIED' if told else 'CANNOT TELL'
