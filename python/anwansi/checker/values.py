"""Values and their bytes, after codec.md; the types, after the tables of all pages."""
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

Shape = Callable[[Any], Any]


class Refused(Exception):
    """Bytes, a proof or a statement that the rules refuse."""


def need(holds, otherwise):
    if not holds:
        raise Refused(otherwise)


def encode(wire):
    """Canonical DAG-CBOR of integers, bytes, text, booleans, None and lists."""
    if wire is None or wire is True or wire is False:
        return {None: b'\xf6', True: b'\xf5', False: b'\xf4'}[wire]
    if isinstance(wire, int):
        return head(0, wire)
    if isinstance(wire, bytes):
        return head(2, len(wire)) + wire
    if isinstance(wire, str):
        return head(3, len(wire.encode())) + wire.encode()
    return head(4, len(wire)) + b''.join(map(encode, wire))


def head(major, argument):
    if argument < 24:
        return bytes([major << 5 | argument])
    width = next(width for width in (1, 2, 4, 8) if argument < 1 << 8 * width)
    return bytes([major << 5 | 23 + width.bit_length()]) + argument.to_bytes(width, 'big')


def decode(data, items_max=65_536):
    """The one item that fills the bytes. E2, E4 and E6 in one: no other form is even read."""
    at = items = 0

    def take(count):
        nonlocal at
        need(at + count <= len(data), 'truncated')
        at += count
        return data[at - count:at]

    def item():
        nonlocal items
        items += 1
        need(items <= items_max, 'too many items')
        first = take(1)[0]
        major, argument = first >> 5, first & 31
        if major == 7:
            need(first in (0xf4, 0xf5, 0xf6), 'a simple value that is not used')
            return {0xf4: False, 0xf5: True, 0xf6: None}[first]
        if argument >= 24:
            need(argument < 28, 'no definite length')
            argument = int.from_bytes(take(1 << argument - 24), 'big')
            need(head(major, argument)[0] == first, 'a head that is longer than needed')
        need(major in (0, 2, 3, 4), 'a type that is not used')
        if major == 0:
            return argument
        need(argument <= len(data) - at, 'truncated')
        if major == 4:
            return [item() for _ in range(argument)]
        content = take(argument)
        try:
            return bytes(content) if major == 2 else content.decode()
        except UnicodeDecodeError:
            raise Refused('a text that is not UTF-8') from None

    try:
        value = item()
    except RecursionError:
        raise Refused('nested too deeply') from None
    need(at == len(data), 'more bytes than one item')
    return value


# Shapes: functions from what decode() gives to a value, or Refused (E3).

def uint(most, least=0):
    def read(wire):
        need(type(wire) is int and least <= wire <= most, f'not an integer in {least}..{most}')
        return wire
    return read


def data(most, least=None):
    least = most if least is None else least

    def read(wire):
        need(type(wire) is bytes and least <= len(wire) <= most, f'not {least} to {most} bytes')
        return wire
    return read


def text(most):
    def read(wire):
        units = len(wire.encode('utf-16-le')) // 2 if type(wire) is str else most + 1
        need(units <= most, f'not a text of at most {most} units')
        return wire
    return read


def flag(wire):
    need(type(wire) is bool, 'neither true nor false')
    return wire


def word(*words):
    place = uint(len(words) - 1)
    return lambda wire: words[place(wire)]


def maybe(shape):
    return lambda wire: None if wire is None else shape(wire)


def many(shape, most, least=0):
    def read(wire):
        need(type(wire) is list and least <= len(wire) <= most, f'not {least} to {most} entries')
        return [shape(one) for one in wire]
    return read


def struct(**fields):
    """A struct keeps what it was read from in `wire`, so that it can be hashed."""
    def read(wire):
        need(type(wire) is list and len(wire) == len(fields), f'not {len(fields)} fields')
        values = {name: shape(one) for (name, shape), one in zip(fields.items(), wire)}
        return SimpleNamespace(**values, wire=wire)
    read.fields = fields
    return read


def extended(fields, *groups):
    """A struct to which later rules add groups of fields: each is there whole, or not at all."""
    forms = [struct(**fields)]
    for more in groups:
        forms.append(struct(**forms[-1].fields, **more))

    def read(wire):
        count = len(wire) if type(wire) is list else 0
        return next((form for form in forms if len(form.fields) == count), forms[0])(wire)
    return read


def extended_either(fields: dict[str, Shape], first: dict[str, Shape],
                    more: dict[str, Shape]) -> Shape:
    """As `extended` by two groups, but null in place of the one field of `first` means its absence."""
    (name, shape), = first.items()
    shorter, longest = extended(fields, first), struct(**fields, **{name: maybe(shape)}, **more)

    def read(wire: Any) -> Any:
        if type(wire) is not list or len(wire) != len(longest.fields):
            return shorter(wire)
        value = longest(wire)
        if getattr(value, name) is None:
            delattr(value, name)
        return value
    return read


def union(**kinds):
    places = uint(len(kinds) - 1)

    def read(wire):
        need(type(wire) is list and len(wire) == 2, 'not a kind and its fields')
        kind = list(kinds)[places(wire[0])]
        value = kinds[kind](wire[1])
        return SimpleNamespace(**{**vars(value), 'kind': kind.replace('_', '-'), 'wire': wire})
    return read


class Type:
    """A shape with the most bytes and items that a value may take (E1, E6)."""

    def __init__(self, shape, bytes_max, items_max=65_536):
        self.shape, self.bytes_max, self.items_max = shape, bytes_max, items_max

    def read(self, encoded):
        need(len(encoded) <= self.bytes_max, 'too many bytes')
        return self.shape(decode(encoded, self.items_max))


def plain(value):
    """A value as the JSON of spec/vectors has it."""
    if isinstance(value, SimpleNamespace):
        value = {name.rstrip('_'): one for name, one in vars(value).items() if name != 'wire'}
    if isinstance(value, dict):
        return {name: plain(one) for name, one in value.items()}
    if isinstance(value, list):
        return [plain(one) for one in value]
    if isinstance(value, bytes):
        return value.hex()
    return str(value) if type(value) is int and value >= 2**53 else value


# The types.

digest, key, signature, proof, cid = data(32), data(32), data(64), data(80), data(36)
height = view = time = uint(2**48)
epoch = uint(2**32)
seat = uint(4_095)
seats = uint(4_096)
fuel = uint(2**63 - 1)
tokens = uint(2**64 - 1)
item_count, subtask_count = uint(2**20, 1), uint(2**16, 1)
path = many(digest, 54)
share = word('max', '1/20', '1/10', '1/5')
adversary = word('max', '1/20', '1/10', '1/5', 'quorum')
statement_kind = word('commit', 'abstain', 'reveal', 'open', 'name', 'publish', 'vote', 'certify')
outcome = word('open', 'accepted', 'contradiction', 'abstained', 'expired')
abstention = word('timeout', 'killed', 'host-oom', 'unavailable', 'inadmissible', 'lawless')
item_failures = ('trap', 'bad-value', 'out-of-fuel', 'too-deep')

job = extended(dict(
    version=uint(255), rewriter=uint(255), costTable=uint(255), network=digest, submitter=key,
    nonce=tokens, program=cid,
    input=union(list=struct(root=digest, items=item_count), generated=struct(items=item_count)),
    cut=word('lines', 'fixed', 'whole', 'generated'), parameters=data(32_768, 0),
    subtasks=subtask_count, tier=word('none', 'exact', 'proved', 'rational'),
    lossExponent=uint(15, 1), adversary=adversary, spare=uint(255), fuelItem=fuel,
    fuelCombine=fuel, fuelFold=fuel, fuelRender=fuel, slowItemMs=uint(10_000), fee=tokens,
    anchorHeight=height, anchorHash=digest, includeByMs=time, waves=uint(64, 1)),
    dict(programBytes=uint(2**25, 1)))
signed_job = struct(job=job, signature=signature)

claim = struct(laneRoot=digest, valueCid=maybe(cid), mapFuel=fuel)
opening = struct(
    subtask=uint(65_535), item=uint(2**20 - 1), outcome=word('ok', *item_failures),
    valueHash=maybe(digest), committed=item_count, rootA=digest, itemPath=path,
    rootB=maybe(digest), subtaskValueHash=maybe(digest), workPath=path)
about = dict(seat=seat, job=digest, lane=uint(65_535), wave=uint(64), drawId=digest)
about_task = {**about, 'wave': uint(0), 'base': height}
named, signer = dict(name=digest, proof=digest), dict(seat=seat, signature=signature)
certified_result = union(
    claim=struct(claim=claim, value=maybe(data(49_152, 0)), voters=many(struct(**signer), 4_096, 1),
                 dissents=many(struct(**signer, **named), 8)),
    abstain=struct(voters=many(struct(**signer, class_=abstention), 4_096, 1)))
statement = union(
    commit=struct(**about, digest=digest),
    abstain=struct(**about, class_=abstention),
    reveal=struct(**about, claim=claim, saltKey=digest, workRoot=digest,
                  value=maybe(data(1_024, 0))),
    open=struct(**about, openings=many(opening, 4)),
    name=struct(**about, salt=digest, name=digest, proof=digest),
    publish=struct(**about, claim=claim, value=maybe(data(1_024, 0))),
    vote=struct(**about_task,
                answer=union(claim=struct(**named), abstain=struct(class_=abstention))),
    certify=struct(**about_task, result=certified_result))
signed_statement = struct(statement=statement, signature=signature)

wave = struct(
    base=height, drawId=digest, skippedViews=view, reopened=flag, commitByMs=time, revealByMs=time,
    closeMs=time, commitClose=maybe(height), commitCloseView=maybe(view),
    openingBeacon=maybe(digest), revealClose=maybe(height), closed=maybe(height))
slot = struct(
    wave=uint(64), seat=seat, commit=maybe(digest), equivocated=flag, abstained=maybe(abstention),
    claim=maybe(uint(16_384)), saltKey=maybe(digest), workRoot=maybe(digest), opened=flag)
log_entry = struct(kind=statement_kind, seat=seat, wave=uint(64), height=height, message=digest)
lane = struct(
    outcome=outcome, accepted=maybe(uint(16_384)), closed=maybe(height), waves=many(wave, 65),
    slots=many(slot, 16_384), claims=many(claim, 16_384), log=many(log_entry, 49_152))
hidden_wave = struct(
    base=height, drawId=digest, skippedViews=view, reopened=flag, dueMs=time,
    commitClose=maybe(height), closed=maybe(height))
hidden_slot = struct(
    wave=uint(64), seat=seat, commit=maybe(digest), equivocated=flag, abstained=maybe(abstention),
    name=maybe(uint(16_384)), proof=maybe(digest))
hidden_lane = struct(
    outcome=outcome, accepted=maybe(uint(16_384)), closed=maybe(height),
    waves=many(hidden_wave, 65), slots=many(hidden_slot, 16_384), names=many(digest, 16_384),
    published=many(struct(name=uint(16_384), claim=claim), 16_384), log=many(log_entry, 65_536))
certified_slot = struct(
    seat=seat, verdict=word('agreed', 'dissenting', 'unproven', 'abstaining', 'passed-over'),
    isPaid=flag)
certified_lane = struct(
    outcome=word('open', 'accepted', 'abstained', 'expired'), base=height, drawId=digest,
    dueMs=time, overdue=maybe(height), closed=maybe(height), claim=maybe(claim),
    abstained=maybe(abstention), slots=many(certified_slot, 4_096), log=many(log_entry, 1))
leaf = struct(
    subtask=uint(65_536),
    result=union(ok=struct(valueHash=digest),
                 failed=struct(class_=word(*item_failures), item=uint(2**20 - 1)),
                 combine_failed=struct()))

subject = dict(kind=word('notar', 'skip', 'final'), epoch=epoch, view=view, block=digest)
vote = struct(**subject, seat=seat, signature=signature)
certificate = struct(**subject, seats=many(seat, 2_731, 3), signatures=many(signature, 2_731, 3))

header = extended(dict(
    network=digest, epoch=epoch, view=view, height=height, parent=digest, proposer=seat,
    timeMs=time, beacon=digest, vrfProof=proof, itemsRoot=digest, historyRoot=digest,
    seatSetHash=digest, stateRoot=digest), dict(version=uint(255, 4)))
proposal = struct(header=header, signature=signature, rests=many(digest, 1_024))
a_seat = struct(publicKey=key, vrfPublicKey=key, possession=proof)
duration = uint(3_600_000, 1)
parameters = struct(
    stepMinMs=duration, stepMaxMs=duration, heartbeatMs=duration, clockSlackMs=duration,
    viewTimeoutMs=duration, viewTimeoutMaxMs=duration, commitWindowMs=duration,
    revealWindowMs=duration, openingWindowMs=duration)
account = struct(key=key, tokens=tokens)


def accounts(wire):
    listed = many(account, 4_096)(wire)
    need(sum(one.tokens for one in listed) < 2**64, 'more tokens than there can be')
    return listed


def genesis(wire):
    read = extended(dict(
        version=uint(255), nonce=digest, timeMs=time, parameters=parameters,
        seats=many(a_seat, 4_096, 4), accounts=accounts, contracts=word('none', 'fees')),
        dict(leastFee=tokens, epochMs=uint(366 * 86_400_000), leastBond=tokens),
        dict(admits=flag, tableBytes=uint(2**50)))(wire)
    need(read.version > 1 or not hasattr(read, 'leastFee'), 'more fields only from version 2 on')
    need(getattr(read, 'epochMs', 0) not in range(1, 3_000), 'too short epochs')
    need(getattr(read, 'epochMs', 0) == 0 or read.contracts != 'none', 'epochs without a stake')
    if hasattr(read, 'admits'):
        need(read.version >= 4 and (read.epochMs > 0 if read.admits else read.tableBytes != 2**36),
             'admission without epochs, usual terms, or either before version 4')
    return read


an_epoch = struct(
    number=epoch, height=height, view=view, endMs=time, closed=maybe(height), leaderSeed=digest,
    seats=digest, next=digest)
member = struct(seat=a_seat, owner=key, bond=tokens, missedViews=view, standsUntil=epoch,
                rekeyed=flag)
seat_change = union(join=struct(member=member), leave=struct(key=key),
                    rekey=struct(key=key, seat=a_seat), convict=struct(key=key))
held_bond = struct(key=key, owner=key, tokens=tokens, until=epoch, heir=maybe(key))
evidence = data(1_200, 0)


def unread(_):
    raise Refused('an action on machines, which no receipt has')


limit_change = union(space=struct(bytes=uint(2**50)),
                     issue=struct(to=key, tokens=uint(2**64 - 1, 1)), fee=struct(tokens=tokens))
action = union(
    transfer=struct(to=key, tokens=uint(2**64 - 1, 1)),
    join=struct(seat=a_seat, consent=signature, bond=tokens), leave=struct(key=key),
    rekey=struct(key=key, seat=a_seat, consent=signature), entrust=struct(key=key, to=key),
    accuse=struct(about=word('votes', 'proposals', 'commits', 'early'), first=evidence,
                  second=evidence),
    update=unread, admit=struct(key=key), table=struct(change=lambda wire: table_change(wire)),
    restrict=struct(), expel=struct(key=key),
    motion=struct(number=uint(2**48, 1), change=limit_change))
signed_transaction = struct(
    transaction=extended(dict(network=digest, account=key, nonce=tokens, latestMs=time,
                              price=tokens, actions=many(action, 16, 1)), dict(priceMax=tokens)),
    signature=signature)
block_item = union(job=struct(signed=signed_job), statement=struct(signed=signed_statement),
                   transaction=struct(signed=signed_transaction),
                   switch=struct(version=uint(255),
                                 signers=many(struct(seat=seat, signature=signature), 4_096)))


plan = struct(
    seats=seats, seatSetHash=digest, adversarial=seats, perLane=uint(4_096, 1),
    lanesMax=uint(4_096, 1), lanes=uint(4_096, 1), offset=uint(2**32), skippedViews=view,
    drawnMs=time)
closed_wave = struct(
    base=height, skippedViews=view, reopened=flag, seats=seats, commitClose=maybe(height))
closed_lane = struct(
    outcome=outcome, claim=maybe(claim), closed=maybe(height), waves=many(closed_wave, 65),
    logRoot=digest, logSize=uint(2**32))
record = extended(dict(
    state=word('ordered', 'running', 'settled', 'failed', 'expired', 'voided'), reason=text(64),
    submitter=key, items=item_count, subtasks=subtask_count, lossExponent=uint(33, 1),
    adversary=adversary, slowItemMs=uint(10_000), waves=uint(64, 1), fuelItem=fuel, fee=tokens,
    escrow=tokens, includedHeight=height, parentView=view, anchorView=view, anchorHeight=height,
    plan=maybe(plan), lanes=many(closed_lane, 4_096), ended=maybe(height)),
    dict(tier=word('none', 'exact', 'proved', 'rational', 'ledger', 'scan'), spare=uint(16)),
    dict(rules=uint(255, 4), beacon=maybe(digest), fuelCombine=fuel, fuelFold=fuel,
         fuelProgram=fuel),
    dict(isDrawnEarly=flag, lifeMs=time))

map_proof = struct(
    bitmap=data(32, 0), siblings=many(digest, 256),
    other=maybe(struct(path=digest, valueHash=digest)))
final_votes = many(struct(seat=seat, signature=signature), 2_731)
handover = struct(
    header=header, votes=final_votes, epoch=data(256, 0), epochProof=map_proof,
    change=struct(left=many(seat, 4_096),
                  came=many(struct(place=seat, seat=a_seat), 4_096)))
handovers = dict(handovers=many(handover, 4_096, 1))
receipt_lane = struct(
    log=many(struct(height=height, signed=signed_statement), 65_536), leaves=many(leaf, 65_537, 1),
    value=maybe(data(2**24, 0)))
receipt = extended(dict(
    magic=text(15), version=uint(2**32), genesis=data(2**20, 0), final=header, votes=final_votes,
    genesisProof=path, headers=many(struct(header=header, proof=path), 32_768), job=signed_job,
    jobPath=many(struct(side=word('left', 'right'), hash=digest), 12), record=data(2**22, 0),
    recordProof=map_proof, lanes=many(receipt_lane, 4_096, 1), program=data(2**22, 0)), handovers)
state_proof = extended(dict(
    magic=text(19), version=uint(2**32), genesis=data(2**20, 0), key=data(128, 0), path=digest,
    value=maybe(data(2**23, 0)), mapProof=map_proof, final=header, votes=final_votes,
    genesisProof=path), handovers)


def utf8(most, least=0):
    def read(wire):
        try:
            return data(most, least)(wire).decode()
        except UnicodeDecodeError:
            raise Refused('not UTF-8') from None
    return read


def bits(wire):
    need(set(text(256)(wire)) <= set('01'), 'not zeros and ones')
    return wire


count = uint(2**48)
page = struct(prefix=bits, cid=cid, rows=uint(1_024), bytes=uint(65_536))
table_terms = dict(owner=key, name=utf8(72, 1), lossExponent=uint(15, 1), adversary=adversary)
table_size = dict(root=cid, pages=uint(2**18), rows=count, bytes=count)
control_terms = dict(owners=many(key, 16, 1), threshold=maybe(uint(16, 1)), reservesBulk=flag)
control = dict(control=struct(**control_terms, since=count))
settings = dict(program=maybe(cid), writers=maybe(many(key, 64)))
separator = maybe(utf8(8, 1))
head_fields = dict(
    **table_terms, **settings, createdHeight=height, version=count, **table_size, deposit=tokens,
    transitions=count, isDeleted=flag)
table = extended_either(head_fields, control,  # Z84, Z107
                        dict(separator=separator, patch=maybe(cid), createdMs=time))
table_failure = struct(code=text(64), detail=utf8(600), key=maybe(utf8(200)),
                       line=maybe(uint(2**32)))
batch_fields = dict(
    tag=tokens, batch=maybe(struct(cid=cid, bytes=uint(2**26, 1))), each=maybe(utf8(4_096, 1)),
    isEdit=flag, fuel=uint(2**30, 1), rounds=uint(8, 1), program=maybe(cid))
transition = extended(dict(
    number=count, **table_terms, writer=key, **batch_fields, timeMs=time, round=uint(8),
    messages=count, refusals=maybe(cid), refused=count, version=count, root=cid,
    outcome=union(done=struct(**table_size), failed=struct(failure=table_failure)),
    endedHeight=height), control)
large = dict(fuelMax=uint(2**33, 1))
order_fields = dict(tag=tokens, lines=data(48_640, 1), fuel=uint(2**30, 1), rounds=uint(8, 1),
                    program=cid, expected=maybe(count), budget=tokens)
entry_point, outcome_root = dict(entry=word('transact')), dict(outcomes=maybe(digest))
order_hints = dict(hints=data(8_192, 1))
waiting_order = extended(dict(writer=key, **order_fields), large, entry_point, order_hints)
log_name = struct(cid=cid, bytes=uint(10 * 2**20, 1))
order = union(
    waiting=struct(order=waiting_order),
    ended=extended(dict(
        record=transition, place=uint(255), count=uint(256, 1), log=maybe(log_name),
        cost=struct(fee=tokens, work=tokens, deposit=tokens, refund=tokens)), large, outcome_root))
table_change = union(
    create=extended(dict(name=utf8(72, 1), **settings, lossExponent=uint(15, 1),
                         adversary=adversary), dict(separator=separator)),
    apply=struct(table=key, **batch_fields, expected=maybe(count), budget=tokens),
    configure=extended_either(dict(table=key, **settings), dict(control=struct(**control_terms)),
                              dict(replaces=digest)),
    cancel=struct(table=key, writer=key, tag=tokens),
    delete=struct(table=key),
    stored=struct(table=key, root=cid, seatSet=digest),
    order=extended(dict(table=key, **order_fields), large, entry_point, order_hints),
    convert=struct(table=key, tag=tokens, budget=tokens))
patch_name = dict(patch=maybe(cid))
scan_request, slice_count = dict(key=utf8(200, 1), digest=digest), uint(16_384, 1)
scan = dict(input=struct(table=key, root=cid, **scan_request, createdMs=time, timeMs=time,
                         rules=uint(255, 8)), version=count)
scan_result = utf8(12_304, 1)
schedule_terms = struct(isActive=flag, slicesMax=maybe(uint(16_384)),
                        scanned=maybe(struct(**scan, result=scan_result)))
schedule_report = struct(dueMs=maybe(time), lines=maybe(struct(cid=cid, bytes=uint(48_640, 1))),
                         scan=maybe(struct(**scan_request, slices=slice_count, isStarted=flag)))
table_schedule = struct(
    dueMs=maybe(time), slices=maybe(slice_count),
    scan=maybe(struct(**scan, job=digest, result=maybe(scan_result))), failedScans=uint(9),
    failedOrders=uint(9), tag=maybe(tokens), pausedUntilMs=time, tick=maybe(count))
group_terms = extended(
    dict(table=key, root=cid, version=count, timeMs=time, rate=tokens, price=tokens,
         room=uint(2**52)),
    dict(format=uint(2, 1), **patch_name), dict(owners=many(key, 16, 1), createdMs=time),
    dict(rules=uint(255, 7), isSealed=flag), dict(schedule=schedule_terms))
group_log = extended(dict(terms=group_terms, orders=many(waiting_order, 256, 1)),
                     dict(outcomes=many(data(2**22, 0), 256, 1)))
order_result = extended(dict(
    failure=maybe(table_failure), fuel=uint(2**40), growth=uint(2**25), round=uint(8),
    messages=uint(8_192), refusals=maybe(cid), refused=uint(8_192)), outcome_root)
group_profile = struct(
    calls=uint(2**32, 1), fuel=uint(2**40), reads=uint(2**32), conflicts=uint(2**32),
    keys=many(struct(key=utf8(200), count=uint(2**32)), 3))
group_fields = dict(**table_size, log=log_name, results=many(order_result, 256, 1))
unreported = extended(group_fields, patch_name, dict(profile=group_profile))
reported = struct(**group_fields, **patch_name, profile=maybe(group_profile), schedule=schedule_report)


def group_result(wire):
    # The profile can be null only before a report (SC8).
    return (reported if type(wire) is list and len(wire) == len(reported.fields) else unreported)(wire)


gathered = union(
    done=extended(dict(**table_size, parts=many(cid, 64), messages=count, partBytes=count,
                       refusals=maybe(cid), refused=count), patch_name),
    failed=struct(failure=table_failure))
trie_path = data(233, 0)
change_lists = many(struct(first=trie_path, cid=cid, rows=uint(2**18, 1), bytes=uint(2**18, 1)),
                    2**18)
table_patch = struct(base=cid, previous=maybe(cid), buckets=data(32_768, 0), lists=change_lists)
trie_part = struct(from_=trie_path, to=maybe(trie_path), messages=data(2**28, 0), lists=change_lists)
stepped_trie_part = union(
    done=struct(part=uint(63), changes=cid, sent=maybe(cid), refused=maybe(cid), bytes=uint(2**26)),
    failed=struct(part=uint(63), failure=table_failure))
table_eras = extended(dict(next=count, version=count, eras=many(struct(
    version=count, origin=word('program', 'edit', 'deletion'), program=maybe(cid),
    root=maybe(cid)), 64)), dict(converted=count))
carried_state = data(9 * 2**20 + 2**18, 0)
table_history = extended_either(dict(
    magic=text(21), version=uint(3, 1), since=count, programs=many(cid, 64), head=carried_state,
    records=many(carried_state, 32_768)), dict(eras=carried_state),
    dict(orders=many(carried_state, 32_768), decisions=many(data(49_280, 0), 1_024)))
table_proof = struct(
    magic=text(19), version=uint(7, 1), state=carried_state,
    about=union(row=struct(key=utf8(200, 1), page=page, index=uint(2**18 - 1), path=path,
                           lines=data(65_536, 0)),
                transition=struct(), order=struct(),
                trieRow=struct(key=utf8(200, 1), witness=data(2**20, 0)),
                range=struct(range=struct(prefix=utf8(200, 1), from_=utf8(200, 1), isAfter=flag,
                                          limit=maybe(uint(16_384, 1))), witness=data(2**23, 0)),
                outcome=struct(line=uint(8_192, 1), leaf=data(65_536, 0), path=path)))
rows_proof = struct(
    magic=text(19), version=uint(3, 3), state=carried_state, later=maybe(carried_state),
    tableVersion=count, pageCount=uint(2**18, 1), keys=many(utf8(200, 1), 64, 1),
    pages=many(struct(page=page, index=uint(2**18 - 1), path=path, lines=data(65_536, 0)), 64, 1))
trie_rows_proof = struct(
    magic=text(19), version=uint(5, 5), state=carried_state, later=maybe(carried_state),
    tableVersion=count, keys=many(utf8(200, 1), 64, 1), witness=data(2**25, 0))
table_witness = struct(separator=separator, stubs=data(2**27, 0), lines=data(2**27, 0))
statement_claim = extended(dict(
    seatSet=digest, **table_terms, program=maybe(cid), isEdit=flag,
    control=maybe(struct(ownerCount=uint(16, 1), threshold=maybe(uint(16, 1)), since=count)),
    version=count, fromMs=time, untilMs=time, count=uint(1_024, 1), root=digest),
    dict(isConversion=flag))
row_statement = struct(
    magic=text(17), version=uint(2, 1),
    seats=extended(dict(version=uint(2**32), genesis=data(2**20, 0), final=header,
                        votes=final_votes), handovers),
    claim=statement_claim, signatures=final_votes, leaf=data(65_536, 0), index=uint(1_023), path=path)


method, entry_key, context = utf8(32, 1), utf8(80, 1), utf8(256)
capability = struct(
    to=key, context=context, use=word('many', 'once', 'linear'), methods=maybe(many(method, 16)),
    expiresMs=maybe(time), priority=uint(3), links=many(struct(maker=key, tag=utf8(64)), 8, 1))
carried_value = struct(text=utf8(16_384), capabilities=many(capability, 32))
machine_message = struct(to=capability, method=method, value=carried_value, tokens=tokens,
                         budget=tokens, reply=maybe(capability))
machine_update = struct(
    writes=many(struct(key=entry_key, value=maybe(carried_value)), 64), uses=many(entry_key, 64),
    sends=many(machine_message, 64), revokes=many(utf8(64), 64))
owned_entry = struct(value=carried_value, deposit=tokens, envelope=maybe(struct(
    from_=key, method=method, context=context, tokens=tokens, reply=maybe(capability))))
machine = extended(dict(
    program=cid, suspended=flag, published=many(method, 16), lossExponent=uint(15, 1),
    adversary=share, createdHeight=height, deposit=tokens, revision=uint(2**52),
    inbox=many(struct(batch=uint(2**52), from_=key, priority=uint(3), isUpgrade=flag), 256),
    turn=maybe(digest), lastFailure=maybe(struct(code=text(64), detail=utf8(600), at=uint(63)))),
    dict(waiting=uint(2_048), hints=many(entry_key, 4), isProven=flag, isAlone=flag,
         isDeleted=flag))
answer_proof = struct(magic=text(23), version=uint(1, 1), message=machine_message,
                      program=data(2**22, 0), proofs=many(data(2**28, 0), 512, 2))


def blob_manifest(wire):
    read = struct(version=uint(1, 1), size=uint(2**30, 2**18 + 1), blocks=many(cid, 4_096, 2))(wire)
    need(all(one[:4] == b'\x01\x55\x12\x20' for one in read.blocks), 'a block id that is not raw')
    need(len(read.blocks) == -(-read.size >> 18), 'another number of blocks than its size needs')
    return read


def enclosed(inner):
    """A value that is carried as its bytes."""
    return lambda wire: inner.read(data(inner.bytes_max, 0)(wire))


vote_type, certificate_type = Type(vote, 160), Type(certificate, 160 + 2_731 * 69)
sealed_block = struct(header=header, signature=signature, items=many(data(65_600, 0), 4_096))

types = {
    'job': Type(job, 33_792),
    'signed job': Type(signed_job, 33_920),
    'lane claim': Type(claim, 128),
    'signed statement': Type(signed_statement, 65_536),
    'log entry': Type(log_entry, 128),
    'lane': Type(lane, 2**23, 2**20),
    'hidden lane': Type(hidden_lane, 2**23, 2**20),
    'certified lane': Type(certified_lane, 65_536),
    'lane leaf': Type(leaf, 64),
    'vote': vote_type,
    'certificate': certificate_type,
    'header': Type(header, 1_024),
    'proposal': Type(proposal, 65_536),
    'block item': Type(block_item, 65_600),
    'seat': Type(a_seat, 256),
    'blob manifest': Type(blob_manifest, 4_096 * 38 + 16),
    'list': Type(many(data(1_024, 0), 2**20 + 1), 40 * 2**20, 2**20 + 2),
    'genesis': Type(genesis, 2**20),
    'job record': Type(record, 2**22, 2**22),
    'receipt': Type(receipt, (256 + 4 + 32) * 2**20, 2**22),
    'state proof': Type(state_proof, 9 * 2**20 + 2**18, 2**20),
    'table page': Type(page, 320),
    'table': Type(table, 4_096),
    'transition': Type(transition, 8_192),
    'table with control': Type(table, 4_096),
    'order': Type(order, 49_664),
    'table change': Type(table_change, 49_152),
    'group log': Type(group_log, 10 * 2**20),
    'group result': Type(group_result, 49_152),
    'table schedule': Type(table_schedule, 16_384),
    'table gathered': Type(gathered, 4_096),
    'table patch': Type(table_patch, 2**27, 2**21),
    'trie part': Type(trie_part, 2**28, 2**21),
    'trie part changes': Type(struct(lists=change_lists, pieces=maybe(data(2**24, 0))), 2**27, 2**21),
    'trie parts': Type(many(stepped_trie_part, 64, 1), 2**24),
    'table eras': Type(table_eras, 8_192),
    'table history with eras': Type(table_history, 2**28, 2**17),
    'table history with accounts': Type(table_history, 2**28, 2**17),
    'table proof': Type(table_proof, 17 * 2**20 + 2**18 + 2**17),
    'rows proof': Type(rows_proof, 2 * (9 * 2**20 + 2**18) + 2**23),
    'trie rows proof': Type(trie_rows_proof, 2 * (9 * 2**20 + 2**18) + 2**25 + 2**16),
    'table witness': Type(table_witness, 2**27),
    'statement of a row': Type(row_statement, 9 * 2**20 + 2**18),
    'capability': Type(capability, 4_096),
    'message': Type(machine_message, 131_072),
    'update': Type(machine_update, 131_072),
    'entry': Type(owned_entry, 131_072),
    'machine': Type(machine, 16_384),
    'answer proof': Type(answer_proof, 2**28),
    'signed transaction': Type(signed_transaction, 49_280),
    'epoch': Type(an_epoch, 256),
    'members': Type(many(member, 4_096), 2**21, 2**20),
    'changes of seats': Type(many(seat_change, 8_256), 2**22, 2**20),
    'held bonds': Type(many(held_bond, 32_768), 2**23, 2**20),
    'heard seats': Type(many(uint(4_095), 4_096), 2**14),
    'kept seat sets': Type(many(struct(seats=digest, epoch=epoch), 8_192), 2**20, 2**18),
    'seat set': Type(many(a_seat, 4_096, 4), 2**20),
    'sealed header': Type(struct(header=header, signature=signature), 1_100),
    'handover': Type(handover, 2**20),
    'ready': Type(struct(epoch=epoch, version=uint(255), seat=seat, signature=signature), 96),
    'ballot': Type(union(vote=struct(vote=enclosed(vote_type)),
                         certificate=struct(certificate=enclosed(certificate_type))), 65_536),
    'sync request': Type(union(block=struct(hash=digest),
                               certificates=struct(ids=many(digest, 1_024, 1)),
                               final=struct(from_=uint(2**48, 1))), 40_960),
    'sealed block': Type(sealed_block, 2**22 + 4_096),
    'pushed block': Type(struct(block=sealed_block), 65_536),
    'sync response': Type(
        union(block=struct(block=maybe(sealed_block)),
              certificates=struct(certificates=many(enclosed(certificate_type), 1_024)),
              final=struct(blocks=many(sealed_block, 1_024),
                           certificate=maybe(enclosed(certificate_type)))),
        2 * 2**22 - 4_096),
}
