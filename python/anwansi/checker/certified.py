"""The draw of a certificate lane and the check of its certificate, after certificates.md."""
from fractions import Fraction
from types import SimpleNamespace
from typing import Any

from .hidden import JOB_CLASSES
from .lanes import Table, adversarial, draws, is_sampled, lane_size, permutation
from .proofs import blob_cid, message, signed_by, tagged
from .values import encode, need

Fields = dict[str, Any]

LANE_SEATS_MAX = 192
VOTE = 6


def early_draws(network: bytes, n: int, times: SimpleNamespace, block: SimpleNamespace,
                tasks: list[SimpleNamespace]) -> Fields:
    """CT1, CT2, CT5: how the record of each task of a block ends, and the draws of that block."""
    terms: list[Fields | None] = []
    drawn: list[Fields] = []
    offset = 0
    window_ms = times.commitWindowMs
    spendable_ms = times.stepMaxMs + 10_000 + times.clockSlackMs
    order = permutation(n, network, block.height, 0, block.beacon)
    for task in tasks:
        k = adversarial(n, task.adversary)
        size = lane_size(n, k, Fraction(1, 10**task.lossExponent), 0)
        if size > LANE_SEATS_MAX:
            terms.append(None)
            continue
        most = n // size
        lanes = min(task.subtasks, most, 256)
        first_ms = window_ms + 2 * task.slowItemMs * -(-task.items // lanes)  # H26
        life_ms = (spendable_ms + 6 * (window_ms + task.slowItemMs) if task.isGroup
                   else sum(first_ms * min(2**wave, 8) for wave in range(task.waves)))
        terms.append({'isDrawnEarly': size > k, 'lifeMs': life_ms})
        if size > k:
            cuts = [(offset + lane) % most * size for lane in range(lanes)]
            drawn.append({
                'plan': {'seats': n, 'adversarial': k, 'perLane': size, 'lanesMax': most,
                         'lanes': lanes, 'offset': offset, 'skippedViews': 0,
                         'drawnMs': block.timeMs},
                'drawId': tagged('draw-id', network, block.height, block.hash, 0, block.beacon),
                'orders': [order[cut:] + order[:cut] for cut in cuts]})
            offset += lanes
    return {'terms': terms, 'draws': drawn}


class CertifiedLane(SimpleNamespace):
    """An open lane: network, job, lane, base, drawId, order, adversarial, perLane, lanesMax,
    lossExponent, skippedViews, fuelMax, and the public `keys` of its seats."""

    def is_signed(self, seat: int, purpose: str, wire: list[Any], signature: bytes) -> bool:
        return seat < len(self.keys) and signed_by(
            self.keys[seat], message(purpose, self.network, encode(wire)), signature)

    def is_in_order(self, listed: list[SimpleNamespace]) -> bool:
        seats = [one.seat for one in listed]
        return seats == [seat for seat in self.order if seat in seats]

    def is_just_enough(self, voters: list[SimpleNamespace]) -> bool:
        """CT8, S12, S28"""
        n, k = len(self.order), self.adversarial
        loss = Fraction(1, 10**self.lossExponent) / (draws([self.skippedViews]) * self.lanesMax)
        table = Table(n, k, loss, min(self.perLane, k + 1) if is_sampled(n, k) else k + 1)
        enough = [at for at, voter in enumerate(voters)
                  if at + 1 >= table.needed(self.order.index(voter.seat) - at)]
        return enough == [len(voters) - 1]

    def class_of(self, classes: list[str]) -> str:
        """CT9"""
        n = len(self.order)
        f = (n - 1) // 3
        is_permanent = len(set(classes)) == 1 and classes[0] in JOB_CLASSES
        need(len(classes) == (min(self.adversarial, f) + 1 if is_permanent else n - f),
             'LANE_CERTIFICATE')
        blaming = [name for name in ('timeout', 'killed', 'host-oom') if classes.count(name) > f]
        return classes[0] if is_permanent else [*blaming, 'unavailable'][0]

    def claim_votes(self, result: SimpleNamespace) -> list[tuple[Any, list[Any], str]]:
        """CT7, CT8, CT10: each voter and dissenter, with its encoded answer and its verdict."""
        claim, encoded = result.claim, encode(result.claim.wire)
        value_cid = None if result.value is None else blob_cid(result.value)
        need(value_cid == claim.valueCid and claim.mapFuel <= self.fuelMax, 'LANE_VALUE_MISMATCH')
        need(self.is_in_order(result.voters) and self.is_just_enough(result.voters)
             and self.is_in_order(result.dissents), 'LANE_CERTIFICATE')
        name = tagged('claim-name', self.job, self.lane, encoded)

        def right(seat: int) -> list[bytes]:
            return [name, tagged('claim-proof', self.drawId, self.job, self.lane, seat, encoded)]

        voters = {voter.seat for voter in result.voters}
        need(all(one.seat not in voters and [one.name, one.proof] != right(one.seat)
                 for one in result.dissents), 'LANE_CERTIFICATE')
        return [*((one, [0, right(one.seat)], 'agreed') for one in result.voters),
                *((one, [0, [one.name, one.proof]], 'unproven' if one.name == name else 'dissenting')
                  for one in result.dissents)]

    def closed_by(self, signed: SimpleNamespace, proposer: int) -> Fields:
        """L31, CT7 to CT12. Raises Refused with the code."""
        said, result = signed.statement, signed.statement.result
        need(self.is_signed(said.seat, 'lane-certificate', said.wire, signed.signature),
             'STATEMENT_SIGNATURE')
        need((said.base, said.drawId) == (self.base, self.drawId), 'LANE_NOT_DRAWN')
        if result.kind == 'claim':
            abstained, votes = None, self.claim_votes(result)
        else:
            need(self.is_in_order(result.voters), 'LANE_CERTIFICATE')
            abstained = self.class_of([voter.class_ for voter in result.voters])
            votes = [(voter, [1, voter.wire[2:]], 'abstaining') for voter in result.voters]
        for signer, answer, _ in votes:
            vote = [VOTE, [signer.seat, self.job, self.lane, 0, self.drawId, self.base, answer]]
            need(self.is_signed(signer.seat, 'lane-vote', vote, signer.signature),
                 'STATEMENT_SIGNATURE')
        first = self.order[:self.perLane]
        verdicts = (dict.fromkeys(first, 'passed-over')
                    | {signer.seat: verdict for signer, _, verdict in votes})
        paid = [signer.seat for signer, _, verdict in votes
                if verdict == 'agreed' and (signer.seat != proposer or proposer in first)]
        shares = max(len(paid), self.perLane)
        return {
            'outcome': 'abstained' if abstained else 'accepted', 'abstained': abstained,
            'slots': [{'seat': seat, 'verdict': verdicts[seat], 'isPaid': seat in paid}
                      for seat in self.order if seat in verdicts],
            'work': [{'seat': seat, 'fuel': result.claim.mapFuel * self.perLane // shares}
                     for seat in paid]}
