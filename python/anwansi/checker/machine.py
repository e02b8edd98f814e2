"""The conservation rules of machines and the proof of an answer, after machine.md."""
from .audit import audited, front
from .proofs import blob_cid, tagged
from .values import Refused, encode, need, types

MAGICS = ['anwansi-answer-proof']


def carried(message):
    return [*message.value.capabilities, *filter(None, [message.reply])]


def held(entry):
    if entry is None:
        return []
    return [*entry.value.capabilities, *filter(None, [entry.envelope and entry.envelope.reply])]


def deposit(value, price):
    return price * (2 + len(encode(value.wire)) // 256)


def can_make(one, owner):
    """U1"""
    return (one.to == owner and all(link.maker == owner for link in one.links)
            and (one.use == 'many' or (len(one.links) == 1 and one.expiresMs is None)))


def is_copy(one, other, owner):
    """U2"""
    kept = len(other.links)
    return (one.use == other.use == 'many' and (one.to, one.context) == (other.to, other.context)
            and (other.methods is None
                 or one.methods is not None and set(one.methods) <= set(other.methods))
            and (other.expiresMs is None
                 or one.expiresMs is not None and one.expiresMs <= other.expiresMs)
            and one.priority <= other.priority and one.links[:kept] == other.links
            and all(link.maker == owner for link in one.links[kept:]))


def public(address):
    """U6"""
    return types['capability'].shape([address, b'public', 0, None, None, 0, [[address, b'public']]])


def conserve_capabilities(owner, messages, update):
    """U5 to U7"""
    freed = [one for message in messages for one in carried(message)]
    freed += [one for write in update.writes for one in held(owner.entries.get(write.key))]
    known = freed + [one for key in update.uses for one in held(owner.entries[key])]
    placed = [one for write in update.writes if write.value for one in write.value.capabilities]
    placed += [one for message in update.sends for one in (message.to, *carried(message))]
    need(len(known) <= 256 and len(placed) <= 256, 'UPDATE_TOO_LARGE')
    unplaced = [one for one in freed if one.use != 'many']
    for one in placed:
        sources = known + [public(one.to)] * owner.isAccount
        if can_make(one, owner.address) or any(is_copy(one, it, owner.address) for it in sources):
            continue
        need(one in unplaced, 'CAPABILITY_NOT_HELD')
        unplaced.remove(one)
    need(all(one.use != 'linear' or one.to == owner.address for one in unplaced),
         'CAPABILITY_DROPPED')


def funded(owner, received, sends):
    """U9: the encoded batches, and what the received payer gets."""
    targets = {}
    for message in sends:
        targets.setdefault(message.to.to, []).append(message)
    groups = [(sum(one.budget for one in messages),
               2 * sum(deposit(one, owner.price) for one in messages),
               [one.wire for one in messages]) for messages in targets.values()]
    reserves = [reserve for own, reserve, _ in groups if own == 0]
    rest = received.budget - sum(reserves)
    need(rest >= 0 and all(own == 0 or own >= reserve for own, reserve, _ in groups),
         'MESSAGE_BUDGET')
    part, refund = divmod(rest, len(reserves)) if reserves else (0, rest)
    return [encode([owner.address, owner.address if own else received.payer, own or reserve + part,
                    messages, None]) for own, reserve, messages in groups], refund


def account_for(owner, received, update):
    """What an update comes to by U3 to U9. Raises Refused with the code of the rule that it breaks."""
    written = {write.key: write.value for write in update.writes}
    need(len(written) == len(update.writes)
         and not any(value and key.startswith(('inbox/', 'returned/'))
                     for key, value in written.items()), 'UPDATE_KEY')
    need(all(key in owner.entries for key in update.uses), 'UPDATE_ENTRY_MISSING')
    conserve_capabilities(owner, received.messages, update)
    deposits = {key: value and deposit(value, owner.price) for key, value in written.items()}
    gained = (sum(message.tokens for message in received.messages)
              + sum(owner.entries[key].deposit for key in written if key in owner.entries))
    paid = (sum(filter(None, deposits.values())) + owner.price * len(update.revokes)
            + sum(message.tokens + message.budget for message in update.sends))
    need(owner.tokens + gained >= paid, 'UPDATE_TOKENS')
    batches, refund = funded(owner, received, update.sends)
    return {'tokens': owner.tokens + gained - paid, 'deposits': deposits, 'batches': batches,
            'refund': refund}


class AnswerProof:
    """The checks that follow those of its state proofs, as far as they need no program."""
    checks = ('machine', 'program', 'reply', 'access', 'entries')

    def __init__(self, file, states):
        self.file, self.states, self.message = file, states, file.message
        self.proved = {state.carried.key: state.carried.value for state in states}
        self.last = states[-1].carried.final

    def machine(self):
        address, first = self.message.to.to, self.states[0]
        ends = [first.carried, self.states[-1].carried]
        need(all(end.key == b'machine/' + address and end.value is not None for end in ends),
             "the first and the last proof are not both of the message's machine")
        before, self.record = (types['machine'].read(end.value) for end in ends)
        least, epoch = first.carried.final.height, first.carried.final.epoch
        need(before.revision == self.record.revision
             and all(state.id == first.id and least <= state.carried.final.height <= self.last.height
                     and epoch <= state.carried.final.epoch <= self.last.epoch
                     for state in self.states), 'the proofs are not of one state')
        need(len(self.proved) == len(self.states) - 1, 'a key is proved twice')
        return (f'{address.hex()} has revision {before.revision} from height {least} to '
                f'{self.last.height}, and loss 1e-{self.record.lossExponent} in its life')

    def program(self):
        need(blob_cid(self.file.program) == self.record.program, "the program is not the machine's")
        return f"the machine's, {self.record.program.hex()}"

    def reply(self):
        reply = self.message.reply
        need(reply and reply.use == 'once' and reply not in self.message.value.capabilities,
             'the message has no reply of its own')
        return f'to {reply.to.hex()}, for one use, and not in the value'

    def access(self):
        """U15, F37"""
        message, to, record = self.message, self.message.to, self.record
        for one in [to, *(one for one in message.value.capabilities if one.to == to.to)]:
            for link in one.links:
                key = b'revoked/' + tagged('link', link.maker, link.tag)
                need(key in self.proved, 'U15: a link has no proof')
                need(self.proved[key] is None, 'U15: a link is revoked')
            need(one.expiresMs is None or one.expiresMs >= self.last.timeMs, 'U15: expired')
        need(not record.suspended and not getattr(record, 'isDeleted', False),
             'U15: the machine is suspended or deleted')
        need((to.methods is None or message.method in to.methods)
             and (to.context != 'public' or message.method in record.published),
             'U15: the method is not allowed')
        return f'{message.method!a} with {message.value.text!a} is admitted as {to.context!a}'

    def entries(self):
        prefix = b'entry/' + self.message.to.to
        told = [f'{key[len(prefix):].decode(errors="replace")!a} is '
                + ('absent' if value is None else ascii(types['entry'].read(value).value.text))
                for key, value in self.proved.items() if key.startswith(prefix)]
        return '; '.join(told) or 'none is proved'


NOT_RUN = ('step', 'unknown',
           'no program is run, so these are not checked: what the answer is, and that there is one; '
           'that each entry which the step reads is proved; that none which it uses or writes holds '
           'the reply. `anwansi verify` checks them')


def is_of_answer(data):
    return front(data, MAGICS)[0] is not None


def audited_answer(data, trust):
    """As `audited`, but never VERIFIED: the file holds no answer, which only its step gives."""
    if front(data, MAGICS)[1] != 1:
        return None, [('file', 'unknown', 'another version')], 'CANNOT TELL'
    try:
        file = types['answer proof'].read(data)
    except Refused as why:
        return None, [('file', 'failed', str(why))], 'REFUTED'
    states = []
    for inner in file.proofs:
        if front(inner)[0] != 'anwansi-state-proof':
            return None, [('proof', 'unknown', 'V59: not a state proof')], 'CANNOT TELL'
        state, findings, verdict = audited(inner, trust)
        if verdict != 'VERIFIED':
            return None, findings, verdict
        states.append(state)
    proof = AnswerProof(file, states)
    findings = [('proofs', 'ok', f'{len(states)} state proofs are verified')]
    for check in proof.checks:
        try:
            findings.append((check, 'ok', getattr(proof, check)()))
        except Refused as why:
            return proof, [*findings, (check, 'failed', str(why))], 'REFUTED'
    return proof, [*findings, NOT_RUN], 'CANNOT TELL'
