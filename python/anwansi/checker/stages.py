"""Checks the jobs of a staged receipt and the exchanges between them, after stages.md.

It has no SQL planner and no list of engines, so it leaves out I5, I6, most of I7, and I16 to I22. It
takes the graph of the stages from the parameters of their jobs.
"""
import json
from base64 import b32encode
from fractions import Fraction
from hashlib import blake2b
from struct import pack, unpack

from .audit import DEV_POLICY, audited, front
from .proofs import blob_cid, sha256
from .values import Refused, Type, data, encode, many, need, struct, text, types, uint

MAGICS = ['anwansi-staged']
STAGED = Type(struct(magic=text(14), version=uint(1, 1), claim=data(2**22, 0), program=data(2**22, 0),
                     stages=many(many(data(292 * 2**20, 0), 100, 1), 100, 1)), 2**29)

# A sum is a tuple of its 1,024 words and its count.
SUM, SUM_BYTES, EMPTY = '<1024IQ', 4_104, (0,) * 1_025
PIECE, PARTITION = 1, 2


def element(tag, content):
    """I8"""
    seed = blake2b(content).digest()
    blocks = b''.join(blake2b(seed + pack('<II', tag, block)).digest() for block in range(64))
    return *unpack('<1024I', blocks), 1


def added(sums):
    """I9"""
    total = EMPTY
    for one in sums:
        total = [a + b for a, b in zip(total, one)]
    return *(word % 2**32 for word in total[:-1]), total[-1]


def digest_of(total):
    """I10"""
    return blake2b(pack(SUM, *total)).digest()[:32]


def partitions_sum(count):
    return added(element(PARTITION, pack('<I', number)) for number in range(count))


def exchanged(own, broadcast, partitions, digest, values):
    """I11 to I13. Takes the sums that the sources wrote, and returns the sum that this stage wrote."""
    need(digest_of(added(broadcast)) == digest, 'I11: other broadcast pieces')
    need(all(len(value) > 2 * SUM_BYTES and value[0] == 0 for value in values), 'I12: no sums')
    read, written = (added(unpack(SUM, value[at:at + SUM_BYTES]) for value in values)
                     for at in (1, 1 + SUM_BYTES))
    need(max(read[-1], written[-1]) <= 2**24, 'I12: too many pieces')
    need(read == added([*own, partitions_sum(partitions)]), 'I13: it read other pieces')
    return written


def check_stage(receipts, written, scans, claim):
    """Adds to `written` and `scans`. `claim` is None except for the last stage."""
    jobs = [receipt.job.job for receipt in receipts]
    values = [lane.value for receipt in receipts for lane in receipt.lanes]
    need(len({job.parameters for job in jobs}) == 1, 'I11: its jobs have different parameters')
    parameters = json.loads(jobs[0].parameters)
    stage, name = parameters['stage'], parameters['id']
    need(name not in written, 'I7: it occurs twice')
    own, broadcast = ({source for one in stage['inputs'] if one['broadcast'] == flag
                       for source in one['sources']} for flag in (0, 1))
    need(own | broadcast <= written.keys(), 'I7: a source is not an earlier stage')
    sums = [[written[source] for source in sources] for sources in (own, broadcast)]
    digest = bytes.fromhex(parameters['broadcast'])
    need((stage['kind'] == 'last') == (claim is not None), 'I7: the last stage is not at the end')
    if claim is not None:
        need(parameters['claim'] == sha256(claim).hex(), 'I11: it ran for another claim')
        need(not own, 'I7: it has an input that is not broadcast')
        need([job.input.items for job in jobs] == [1] and len(values) == 1, 'I14: not one item')
        exchanged(*sums, 0, digest, [])
        return own | broadcast
    written[name] = exchanged(*sums, uint(16_384)(stage['partitionsRead']), digest, values)
    if stage['kind'] == 'scan':
        inputs = [job.input.wire for job in jobs]
        need(scans.setdefault(parameters['tables'][0]['name'], inputs) == inputs,
             'I15: it scanned other rows than an earlier stage')
    return own | broadcast


def check_stages(claim, stages):
    written, scans, used = {}, {}, set()
    for number, receipts in enumerate(stages, 1):
        try:
            used |= check_stage(receipts, written, scans, claim if number == len(stages) else None)
        except Refused as why:
            raise Refused(f'stage {number}: {why}') from None
        except (LookupError, RecursionError, TypeError, ValueError):
            raise Refused(f'stage {number}: I11: these are not the parameters of a stage') from None
    need(used == written.keys(), 'I7: a stage is not read by any other')
    result = stages[-1][0].lanes[0].value
    return f'each read what its sources wrote; the result has the SHA-256 {sha256(result).hex()}'


def with_program(receipt, program):
    """I2"""
    carried = types['receipt'].read(receipt)
    need(carried.program == b'', 'I1: a receipt has a program of its own')
    fields = zip(vars(carried), carried.wire)
    return encode([program if name == 'program' else wire for name, wire in fields])


def check_jobs(proofs):
    """I2, I3"""
    need(all(lane.value is not None for proof in proofs for lane in proof.carried.lanes), 'I2: a job failed')
    need(all(proof.carried.job.job.input.kind == 'list' for proof in proofs), 'I2: generated items')
    need(len({proof.job_id for proof in proofs}) == len(proofs), 'I3: a job occurs twice')
    need(len({proof.id for proof in proofs}) == 1, 'I3: jobs of different networks')


def joint_policy(proofs, trust):
    """I4. Each job has been compared with the rest of the policy."""
    policy = DEV_POLICY if trust == 'dev' else trust['policy']
    loss = sum(proof.loss for proof in proofs)
    bound = min(1, sum(max(map(proof.bound, proof.replayed)) for proof in proofs))
    if any(proof.carried.job.job.tier == 'none' for proof in proofs):
        return 'policy', 'ok', 'a job was not checked at all'
    status = 'ok' if max(loss, bound) <= Fraction(policy['loss']) else 'unknown'
    return 'policy', status, f'I4: the losses add up to {float(loss):.2g}, the bounds to {float(bound):.2g}'


def is_staged(content):
    return front(content, MAGICS)[0] is not None


def audited_stages(content, trust):
    """Returns the same as `audited`."""
    if front(content, MAGICS)[1] != 1:
        return None, [('receipt', 'unknown', 'I1: another version')], 'CANNOT TELL'
    findings, stages, check = [], [], 'receipt'
    try:
        staged = STAGED.read(content)
        need(sum(map(len, staged.stages)) <= 100, 'I1: more than 100 jobs')
        for number, receipts in enumerate(staged.stages, 1):
            stages.append([])
            for receipt in receipts:
                proof, found, verdict = audited(with_program(receipt, staged.program), trust)
                findings += [(name, status, f'stage {number}: {why}')
                             for name, status, why in found if status != 'ok' or name == 'job']
                if verdict == 'REFUTED' or not hasattr(proof, 'job_id'):
                    return staged, findings, verdict
                stages[-1].append(proof)
        proofs, check = sum(stages, []), 'job'
        check_jobs(proofs)
        if proofs[0].known:
            findings.append(joint_policy(proofs, trust))
        check = 'stages'
        carried = [[proof.carried for proof in stage] for stage in stages]
        findings.append((check, 'ok', check_stages(staged.claim, carried)))
    except Refused as why:
        return None, [*findings, (check, 'failed', str(why))], 'REFUTED'
    program = 'b' + b32encode(blob_cid(staged.program)).decode().lower().rstrip('=')
    findings.append(('query', 'ok', f'left out: whether {program} is the SQL engine, '
                                    'and whether the stages are a plan of the query'))
    is_verified = all(status == 'ok' for _, status, _ in findings)
    return staged, findings, 'VERIFIED' if is_verified else 'CANNOT TELL'
