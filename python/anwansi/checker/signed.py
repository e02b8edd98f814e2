"""The outcome of a signed request, which only its reply has, after transactions.md."""
import re
from dataclasses import dataclass
from typing import Any

STATUS_OF_FIELD = {'reply': 'done', 'refused': 'refused', 'failed': 'failed'}
STATUS_TEXTS = {'done': 'was applied', 'refused': 'was refused', 'failed': 'failed'}


@dataclass(frozen=True)
class SignedOutcome:
    """What the table's program has replied about a signed request."""
    status: str
    """`done` if the request took effect. Otherwise `refused` or `failed`, with a `reason`."""
    reason: str | None
    signer: str
    repeated: bool
    """Whether this is the outcome of an earlier message with the same request."""


def signed_outcome(message: str, reply: Any) -> SignedOutcome | None:
    """Z145. `message` is the message or its line, in canonical form."""
    if type(reply) is not dict or not re.search(r'[{,]"signed":\{', message):
        return None
    signer, names = reply.get('signer'), reply.keys() - {'signer', 'repeated', 'hasBigints'}
    if type(signer) is not str or not re.fullmatch('[0-9a-f]{64}', signer) or len(names) != 1:
        return None
    name, = names
    status = STATUS_OF_FIELD.get(name)
    if status is None or (status != 'done' and type(reply[name]) is not str):
        return None
    reason = None if status == 'done' else reply[name]
    return SignedOutcome(status, reason, signer, reply.get('repeated') is True)


def signed_outcome_text(request: SignedOutcome) -> str:
    text = f'a signed request that {STATUS_TEXTS[request.status]}'
    return f'a repeat of {text} earlier' if request.repeated else text
