"""Compares this checker with the files of spec/vectors."""
import json
import re
from fractions import Fraction
from struct import pack
from types import SimpleNamespace

from . import attest, trie
from .audit import audited, id_of
from .lanes import Table, adversarial, lane_size, noise_plan, permutation
from .ledger_vectors import LEDGER_FUNCTIONS, commits_to_outcomes
from .machine import account_for
from .proofs import (Stream, blob_cid, dev_seat, expanded, in_list, in_map, list_root, map_leaf,
                     map_path, map_root, message, secret, sha256, signed_by, tagged, uint64,
                     vrf_output, vrf_prove)
from .rows import canonical, parsed
from .scan_vectors import SCAN_FUNCTIONS
from .stages import (EMPTY, PARTITION, PIECE, SUM, added, digest_of, element, exchanged,
                     partitions_sum)
from .statement import salted_tree
from .table import holder_count, holders, pages_of, proved_outcome
from .values import Refused, encode, plain, types

raw = bytes.fromhex


def stream(seed, below):
    chance = Stream(raw(seed))
    return [chance.below(n) for n in below]


def vrf(secretKey, input):
    key, proof = expanded(raw(secretKey))[1], vrf_prove(raw(secretKey), raw(input))
    return {'publicKey': key, 'proof': proof, 'output': vrf_output(key, raw(input), proof)}


def inclusion(entries, index):
    """The proof is found in the file; here it is only verified, so it is given back if it holds."""
    entries = [raw(entry) for entry in entries]
    level, proof, at = [sha256(b'\0', entry) for entry in entries], [], index
    while len(level) > 1:
        proof += level[at ^ 1:(at ^ 1) + 1]
        level = [sha256(b'\1', *level[i:i + 2]) if i + 1 < len(level) else level[i]
                 for i in range(0, len(level), 2)]
        at //= 2
    assert in_list(list_root(entries), len(entries), index, entries[index], proof)
    return proof


def map_proof(root, key, value, proof):
    other = proof['other'] and SimpleNamespace(
        **{name: raw(one) for name, one in proof['other'].items()})
    proof = SimpleNamespace(bitmap=raw(proof['bitmap']), other=other,
                            siblings=[raw(one) for one in proof['siblings']])
    return in_map(raw(root), raw(key), None if value is None else raw(value), proof)


def leader(network, leaderSeed, epoch, view, seats):
    """C1"""
    def rank(seat):
        return tagged('leader', raw(network), raw(leaderSeed), epoch, view // seats, seat), seat
    return sorted(range(seats), key=rank)[view % seats]


def draw(network, height, blockHash, wave, beacon, seats):
    network, beacon = raw(network), raw(beacon)
    return {'order': permutation(seats, network, height, wave, beacon),
            'drawId': tagged('draw-id', network, height, raw(blockHash), wave, beacon)}


def plan(seats, adversary, lossExponent, skippedViews):
    k = adversarial(seats, adversary)
    size = lane_size(seats, k, Fraction(1, 10**lossExponent), skippedViews)
    return {'adversarial': k, 'perLane': size, 'lanesMax': seats // size}


def accept_table(seats, adversarial, lossExponent, least):
    table = Table(seats, adversarial, Fraction(1, 10**lossExponent), least)
    risk = Fraction(table.risk())
    return {'needed': [table.needed(d) for d in range(12)],
            'risk': f'{risk.numerator}/{risk.denominator}'}


def beacon(parentBeacon, epoch, view, output):
    parent = raw(parentBeacon)
    return {'input': tagged('beacon-input', parent, epoch, view),
            'beacon': tagged('beacon', parent, epoch, view, raw(output))}


def noise(beacon, job, subtask, wave, seat, items):
    seed = tagged('noise', raw(beacon), raw(job), subtask, wave, seat)
    return {'seed': seed, 'plan': noise_plan(seed, items)}


def work(saltKey, subtask, first, plan, values, folds):
    """N12 to N17, of a subtask of which nothing failed."""
    values, folds, stack = [raw(one) for one in values], [raw(one) for one in folds], []
    root_a = list_root([
        tagged('tree-a', tagged('salt', raw(saltKey), subtask, item), item, 0, one)
        for item, one in enumerate(values, first)])
    value = values[0]
    for place in plan:
        if place >= 0:
            stack.append(tagged('tree-b-leaf', first + place, values[place]))
        else:
            value, right, left = folds.pop(0), stack.pop(), stack.pop()
            stack.append(tagged('tree-b-node', left, right, value))
    return {'rootA': root_a, 'rootB': stack[0],
            'leaf': tagged('work', subtask, len(plan) // 2 + 1, root_a, stack[0], value)}


def table_pages(rows, letters):
    pages = pages_of({'\uff5e\U0001f600'[at % 2] + str(at): 'x' * letters for at in range(rows)})
    root = list_root([encode(list(page.values())) for page in pages])
    return {'pages': pages, 'root': b'\x01\x78\x12\x20' + root}


def trie_root(separator, lines):
    top = trie.trie_of_lines(lines, separator)
    return {'depths': [trie.depth_of(top, trie.row_of(line, separator).prefix) for line in lines],
            'summary': top and trie.summary_of(top), 'root': trie.root_of(separator, top)}


def trie_proof(name, root, witness, keys):
    try:
        return trie.proved_values(raw(root), raw(witness), keys)
    except Refused:
        return 'AUDIT_ROW'


def trie_range(name, root, range, witness):
    try:
        rows, has_more = trie.proved_range(raw(root), raw(witness), range['prefix'], range['from'],
                                           range['isAfter'], range['limit'])
        return {'rows': [list(row) for row in rows], 'hasMore': has_more}
    except Refused:
        return 'AUDIT_ROW'


def trie_outcome(name, root, size, line, leaf, path):
    try:
        key, sent, end = proved_outcome(raw(root), size, line, raw(leaf), [raw(one) for one in path])
        return {'key': key, 'message': sent, 'isApplied': end.startswith('["done",')}
    except Refused:
        return 'AUDIT_OUTCOME'


def trie_patch(separator, rows, letters, changes):
    """An edit of a table with the keys k0, k1 and so on. A change of null deletes, and others pad."""
    def line(key, length):
        return canonical([key, None if length is None else 'x' * length])

    before = {f'k{at}': letters for at in range(rows)}
    after = {key: length for key, length in [*before.items(), *changes]}
    base, top = (trie.trie_of_lines([line(*row) for row in table.items() if row[1] is not None],
                                    separator) for table in (before, after))
    patch = trie.patch_of(separator, base, top, [line(*change) for change in changes], None)
    return {'root': trie.root_of(separator, top), 'patch': patch}


def trie_parts(separator, rows, isEach, fuel, keys):
    """The rows k0, k1 and so on have the value 1, and each of the keys gets the message 0."""
    top = trie.trie_of_lines([f'["k{at}",1]' for at in range(rows)], separator)
    lines = [canonical([key, number, 0.0]) for number, key in enumerate(keys, 1)]
    parts, size = trie.first_parts(separator, top, lines, isEach, fuel)
    return {'parts': [blob_cid(part) for part in parts], 'partBytes': size}


def conservation(name, owner, received, update):
    entries = {key: types['entry'].read(raw(one)) for key, one in owner['entries'].items()}
    messages = [types['message'].read(raw(one)) for one in received['messages']]
    try:
        return account_for(
            SimpleNamespace(**{**owner, 'address': raw(owner['address']), 'entries': entries}),
            SimpleNamespace(messages=messages, payer=raw(received['payer']),
                            budget=received['budget']),
            types['update'].read(raw(update)))
    except Refused as code:
        return str(code)


def exchange(name, sources, partitionsRead, lanes):
    """Each character stands for a piece of one byte. `extra` is added to the count of a sum."""
    def sum_of(pieces, partitions=(), extra=0):
        return added([*(element(PIECE, piece.encode()) for piece in pieces), (*EMPTY[1:], extra),
                      *(element(PARTITION, pack('<I', number)) for number in partitions)])

    values = [b'\0' + pack(SUM, *sum_of(lane['read'], lane['partitions'], lane['extraRead']))
              + pack(SUM, *sum_of(lane['written'], extra=lane['extraWritten'])) for lane in lanes]
    try:
        return digest_of(exchanged(map(sum_of, sources), [], partitionsRead, digest_of(EMPTY), values))
    except Refused:
        return None


FUNCTIONS = {
    'crypto': {
        'hash': lambda domain, parts: tagged(domain, *(
            raw(one) if kind == 'bytes' else one for part in parts for kind, one in part.items())),
        'secrets': lambda seed: {
            name: secret(raw(seed), name) for name in ('signing', 'vrf', 'salt')},
        'message': lambda purpose, network, body: message(purpose, raw(network), raw(body)),
        'signature': lambda publicKey, message, signature: signed_by(
            raw(publicKey), raw(message), raw(signature)),
        'vrf': vrf,
        'stream': stream,
        'shuffle': lambda seed, n: Stream(raw(seed)).shuffle(n),
        'devSeat': lambda index: dict(zip(('publicKey', 'vrfPublicKey', 'possession'),
                                          dev_seat(index))),
    },
    'merkle': {
        'listRoot': lambda entries: list_root([raw(entry) for entry in entries]),
        'inclusion': inclusion,
        'mapRoot': lambda entries: map_root(
            {raw(one['key']): raw(one['value']) for one in entries}),
        'mapProof': map_proof,
        'blobCid': lambda zeros: blob_cid(bytes(zeros)),
    },
    'sampling': {'leader': leader, 'draw': draw, 'plan': plan, 'acceptTable': accept_table,
                 'beacon': beacon},
    'algebra': {
        'noise': noise,
        'salt': lambda drawId, job, lane, saltKey, subtask, item: {
            'input': tagged('noise-context', raw(drawId), raw(job), lane),
            'salt': tagged('salt', raw(saltKey), subtask, item)},
        'work': work,
    },
    'table': {
        'address': lambda network, owner, name: tagged('table', raw(network), raw(owner), name),
        'value': lambda text: canonical(parsed(text)),
        'pages': table_pages,
        'statementTree': lambda seed, lines: salted_tree(raw(seed), [line.encode() for line in lines]),
        'statementMessage': lambda network, claim: message('statement', raw(network), encode([
            raw(claim['seatSet']), raw(claim['owner']), claim['name'].encode(), claim['lossExponent'],
            ['max', '1/20', '1/10', '1/5', 'quorum'].index(claim['adversary']),
            claim['program'] and raw(claim['program']), claim['isEdit'],
            claim['control'] and list(claim['control'].values()), claim['version'],
            claim['fromMs'], claim['untilMs'], claim['count'], raw(claim['root']),
            *([claim['isConversion']] if 'isConversion' in claim else [])])),
        'holderCount': holder_count,
        'holders': lambda table, prefix, seats, adversarial: holders(
            raw(table), prefix, [dev_seat(index)[0] for index in range(seats)], adversarial),
    },
    'trie': {
        'path': lambda separator, key: trie.bytes_of(trie.path_of(key, separator)),
        'proof': trie_proof,
        'range': trie_range,
        'outcome': trie_outcome,
        'patch': trie_patch,
        'parts': trie_parts,
        'root': trie_root,
    },
    **LEDGER_FUNCTIONS,
    **SCAN_FUNCTIONS,
    'machine': {'conservation': conservation},
    'stages': {
        'elementDigest': lambda tag, content: digest_of(element(tag, raw(content))),
        'partitionsDigest': lambda count: digest_of(partitions_sum(count)),
        'exchange': exchange,
    },
    'attestations': {
        'signature': lambda seed, digest: attest.signed(raw(seed), raw(digest)),
        'validSignature': lambda digest, address, signature: (
            attest.recovered(raw(digest), raw(signature)) == raw(address)),
        'statement': attest.statement_messages,
        'rows': attest.result_rows,
        'queryIds': attest.query_ids,
        'row': attest.table_row,
        'signerList': attest.signer_list,
        'packed': attest.packed,
        'update': attest.update,
    },
}


def verdict(lane, slot):
    """V36"""
    if slot.equivocated or slot.abstained:
        return 'equivocating' if slot.equivocated else 'abstaining'
    if slot.claim is None or not lane.votes(slot):
        return 'silent' if slot.claim is None else 'unopened'
    return 'agreed' if lane.claims[slot.claim] == lane.accepted else 'dissenting'


def receipt_hashes(data, trust):
    """Every hash on the way from a receipt's bytes to its verdict."""
    proof, _, told = audited(data, trust)
    c = proof.carried
    record_path = map_path(b'job/' + proof.job_id)
    body = uint64(0) + uint64(c.final.view) + uint64(c.votes[0].seat) + id_of(c.final)
    return told == 'VERIFIED' and {
        'network': proof.id,
        'seatSet': proof.seat_set,
        'headerOfHeight0': tagged('header', proof.first),
        'finalHeader': id_of(c.final),
        'messageOfFirstVote': message('vote-final', proof.id, body),
        'headers': [{'height': one.header.height, 'id': id_of(one.header)} for one in c.headers],
        'job': proof.job_id,
        'leafOfJobInItsBlock': sha256(b'\0', encode([0, [c.job.wire]])),
        'pathOfRecord': record_path,
        'leafOfRecord': map_leaf(record_path, sha256(c.record)),
        'program': blob_cid(c.program),
        'lanes': [{
            'draws': [wave.draw_id for wave in lane.waves],
            'seats': [{'seat': slot.seat, 'wave': slot.wave, 'verdict': verdict(lane, slot)}
                      for slot in lane.slots],
            'messages': [tagged('message', encode(entry.signed.wire)) for entry in carried.log],
            'logRoot': closed.logRoot,
            'laneRoot': list_root([encode(leaf.wire) for leaf in carried.leaves]),
            'value': blob_cid(carried.value),
        } for lane, carried, closed in zip(proof.replayed, c.lanes, proof.told.lanes)],
    }


def differences(folder):
    """The names of the vectors that this checker does not meet, and how many there are."""
    def read(name):
        return json.loads((folder / f'{name}.json').read_text('utf-8'))

    found = []
    for name, cases in read('types').items():
        for at, case in enumerate(cases):
            try:
                value = plain(types[re.split(' in rules | that ', name)[0]].read(raw(case['bytes'])))
            except Refused as why:
                value = f'refused: {why}'
            found.append((f'types, {name} {at}', value == case['value']))
    for file, functions in FUNCTIONS.items():
        vectors = read(file)
        found.append((f'{file}: its functions', vectors.keys() == functions.keys()))
        for name in vectors.keys() & functions.keys():
            for at, case in enumerate(vectors[name]['cases']):
                given = case['given']
                gives = functions[name](**given) if type(given) is dict else functions[name](given)
                found.append((f'{file}, {name} {at}', plain(gives) == case['gives']))
    for at, case in enumerate(read('groups')['transactions']['cases']):
        found.append((f'groups, transactions {at}', commits_to_outcomes(**case)))
    receipt = read('receipt')
    gives = receipt_hashes(raw(receipt['receipt']), receipt['trust'])
    found.append(('receipt', plain(gives) == receipt['gives']))
    return [name for name, same in found if not same], len(found)
