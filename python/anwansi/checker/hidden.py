"""The replay of a lane that hides its claims, after lanes.md."""
from types import SimpleNamespace

from .lanes import Lane, is_sampled
from .proofs import blob_cid, tagged
from .values import abstention, encode, need

JOB_CLASSES = {'inadmissible', 'lawless'}


class HiddenLane(Lane):
    """Takes `job` beside the rules of a lane. `size` is without spare seats."""

    def __init__(self, **rules):
        super().__init__(**rules)
        self.names, self.published = [], []

    # What is enough (H12, H13).

    def enough(self, counts):
        if any(wave.reopened for wave in self.waves):
            return len({slot.seat for slot in self.slots if counts(slot)}) > self.k
        table, votes = self.table(), 0
        for place, slot in enumerate(self.slots):
            if counts(slot):
                votes += 1
                if votes >= table.needed(place + 1 - votes):
                    return True
        return False

    def ripe(self):
        return [name for name in self.names if self.enough(lambda slot: slot.name == name)]

    def sealed(self, slot):
        return (slot.commit is not None and not slot.equivocated and slot.name is None
                and self.waves[slot.wave].commit_close is None)

    def suffices(self):
        return any(self.enough(lambda slot: self.sealed(slot) or (name and slot.name == name))
                   for name in [None, *self.names])

    def votes_for(self, claim):
        """H4"""
        encoded = encode(claim.wire)
        name = tagged('claim-name', self.job, self.number, encoded)

        def fits(slot):
            return slot.name == name and slot.proof == tagged(
                'claim-proof', self.waves[slot.wave].draw_id, self.job, self.number, slot.seat,
                encoded)
        return name, fits

    def voters(self, claim):
        fits = self.votes_for(claim)[1]
        return {slot.seat for slot in self.slots if fits(slot)}

    # Waves (H21 to H24).

    def draw(self, base, draw_id, skipped, order):
        number, used = len(self.waves), {slot.seat for slot in self.slots}
        ripe = self.ripe() if number else []
        given = [{slot.seat for slot in self.slots if slot.name == name} for name in self.names]
        best = max((len(seats) // 2 if name in ripe else len(seats)
                    for name, seats in zip(self.names, given)), default=0)
        votes = best + len({slot.seat for slot in self.slots if self.sealed(slot)})
        heard = {slot.seat for slot in self.slots if slot.name is not None or self.sealed(slot)}
        self.waves.append(SimpleNamespace(base=base, draw_id=draw_id, skipped=skipped,
                                          reopened=False, commit_close=None, closed=None))
        drawn = order
        if number > 0 and len(used) < self.n:
            count = max(1, self.table().needed(len(self.slots) - votes) - votes)
            drawn = [i for i in order if i not in used]
            if is_sampled(self.n, self.k):  # H28
                drawn = drawn[:count if number == 1 else 2 * count]
        elif number > 0:
            self.waves[-1].reopened = True
            drawn = [i for i in order if i not in heard]
        self.slots += [SimpleNamespace(wave=number, seat=i, commit=None, equivocated=False,
                                       abstained=None, name=None, proof=None) for i in drawn]

    def close_commits(self, height):
        for wave in self.waves:
            if wave.commit_close is None:
                wave.commit_close = height

    # Statements (H5 to H11).

    def take(self, said, height):
        slot = next((s for s in self.slots if (s.wave, s.seat) == (said.wave, said.seat)), None)
        need(self.outcome == 'open' and slot and self.waves[said.wave].draw_id == said.drawId, 'H5')
        need(said.kind in ('commit', 'abstain', 'name', 'publish'), 'H5')
        getattr(self, 'take_' + said.kind)(said, slot, self.waves[said.wave], height)

    def take_commit(self, said, slot, wave, _):
        need(slot.abstained is None and wave.commit_close is None, 'H6')
        need(slot.commit is None or (slot.commit != said.digest and not slot.equivocated), 'H6')
        if slot.commit is None:
            slot.commit = said.digest
        else:
            slot.equivocated = True

    def take_abstain(self, said, slot, _, __):
        need(slot.commit is None and slot.abstained is None, 'H7')
        slot.abstained = said.class_

    def take_name(self, said, slot, wave, height):
        digest = tagged('hidden-commit', said.drawId, said.job, said.lane, said.seat, said.salt,
                        said.name, said.proof)
        need(slot.name is None and not slot.equivocated and slot.commit == digest, 'H8')
        if wave.commit_close is None:
            need(not any(map(self.silent, self.slots)) and self.suffices(), 'H9')
            self.close_commits(height)
        if said.name not in self.names:
            self.names.append(said.name)
        slot.name, slot.proof = said.name, said.proof

    def silent(self, slot):
        return (slot.commit is None and slot.abstained is None
                and self.waves[slot.wave].commit_close is None)

    def take_publish(self, said, slot, _, __):
        claim = said.claim
        fold = self.fuel_fold if len(self.own_subtasks()) > 1 else 0  # F15
        need(claim.mapFuel <= len(self.own_items()) * self.fuel_item + fold, 'H10')
        need(said.value is None or blob_cid(said.value) == claim.valueCid, 'H10')
        need(claim not in self.published, 'H10')
        name, fits = self.votes_for(claim)
        need(name in self.names and fits(slot) and self.enough(fits), 'H11')
        self.published.append(claim)

    # The end of a block (H14 to H20, H25, H27).

    def abstained(self):
        return {name for name in map(abstention, range(6))
                if len({s.seat for s in self.slots if s.abstained == name}) > min(self.k, self.f)}

    def end_block(self, height, _, ends):
        wave = self.waves[-1]
        if len(self.published) > 1:
            self.outcome = 'contradiction'
        elif self.published:
            name = self.votes_for(self.published[0])[0]
            if ends.lane or all(one == name for one in self.ripe()):
                self.outcome, self.accepted = 'accepted', self.published[0]
        elif self.abstained() & JOB_CLASSES:
            self.outcome = 'abstained'
        elif wave.closed is None and wave.commit_close is None:
            if ends.commits or ends.wave or not any(map(self.silent, self.slots)):
                if self.suffices():
                    self.close_commits(height)
                else:
                    self.end_wave(height)
        elif wave.closed is None:
            named = all(slot.commit is None or slot.equivocated or slot.name is not None
                        for slot in self.slots)
            if ends.wave or (named and not self.ripe()):
                self.end_wave(height)
        if self.outcome != 'open':
            self.closed = height

    def end_wave(self, height):
        is_last = len(self.waves) >= self.waves_max or len(self.slots) + self.n > 16_384
        is_used = len({slot.seat for slot in self.slots}) >= self.n
        if (is_last or is_used) and self.abstained():
            self.outcome = 'abstained'
        elif is_last:
            self.outcome = 'expired'
        else:
            self.waves[-1].closed = height
