/** Generates reproducible values of the types that version 3 adds. */
import { transactionCodec } from '../../../protocol/account/transaction.ts';
import { machineCodec } from '../../../protocol/ledger/machines/store.ts';
import { laneResultCodec } from '../../../protocol/machine/shared-lane.ts';
import { type BatchOutcome, turnResultCodec } from '../../../protocol/machine/turn.ts';
import {
  batchCodec,
  capabilityCodec,
  capabilityUses,
  messageCodec,
  ownedEntryCodec,
  valueCodec,
} from '../../../protocol/machine/value.ts';
import {
  answerProofCodec,
  answerProofMagic,
} from '../../../protocol/receipt/state/answer-proof.ts';
import { type Draw, wireType } from './wire-cases.ts';

const tokens = (d: Draw) => d.big(2n ** 64n - 1n);
const name = (d: Draw) => d.pick(['a', '\ufeff']) + d.text(2);
const capability = (d: Draw) => ({
  ...{ to: d.digest(), context: d.text(3), use: d.pick(capabilityUses), priority: d.int(3) },
  methods: d.maybe(() => d.many(1, () => name(d))),
  expiresMs: d.maybe(() => d.int(2 ** 48)),
  links: d.many(2, () => ({ maker: d.digest(), tag: d.text(2) }), 1),
});
const value = (d: Draw) => ({ text: d.text(6), capabilities: d.many(1, () => capability(d)) });
const sent = (d: Draw) => ({
  method: name(d),
  tokens: tokens(d),
  reply: d.maybe(() => capability(d)),
});
const message = (d: Draw) => ({
  ...sent(d),
  to: capability(d),
  value: value(d),
  budget: tokens(d),
});
const update = (d: Draw) => ({
  writes: d.many(1, () => ({ key: name(d), value: d.maybe(() => value(d)) })),
  uses: d.many(1, () => name(d)),
  sends: d.many(1, () => message(d)),
  revokes: d.many(1, () => d.text(2)),
});
const failure = (d: Draw) => ({ code: 'STEP_REFUSED', at: d.int(63), detail: d.text(3) }) as const;

export const machineTypes = [
  wireType(capabilityCodec, capability),
  wireType(valueCodec, value),
  wireType(messageCodec, message),
  wireType(batchCodec, (d) => ({
    ...{ from: d.digest(), payer: d.digest(), budget: tokens(d) },
    ...{ messages: [message(d)], upgrade: d.maybe(() => d.bytes(36)) },
  })),
  wireType(ownedEntryCodec, (d) => ({
    ...{ value: value(d), deposit: tokens(d) },
    envelope: d.maybe(() => ({ ...sent(d), from: d.digest(), context: d.text(2) })),
  })),
  wireType(turnResultCodec, (d): BatchOutcome[] => {
    const fuel = d.big(2n ** 27n);
    return [
      d.flag()
        ? { kind: 'applied', fuel, update: update(d) }
        : { kind: 'failed', fuel, ...failure(d) },
    ];
  }),
  wireType(machineCodec, (d) => ({
    ...{ program: d.bytes(36), suspended: d.flag(), published: d.many(2, () => name(d)) },
    ...{ lossExponent: d.int(15, 1), adversary: 'max' as const, createdHeight: d.int(2 ** 48) },
    ...{ deposit: tokens(d), revision: d.int(2 ** 52), turn: d.maybe(() => d.digest()) },
    inbox: d.many(2, () => ({
      batch: d.int(2 ** 52),
      from: d.digest(),
      priority: d.int(3),
      isUpgrade: d.flag(),
    })),
    lastFailure: d.maybe(() => failure(d)),
  })),
  wireType(laneResultCodec, (d) =>
    d.many(
      2,
      () => ({
        outcomes: [{ kind: 'applied' as const, fuel: d.big(2n ** 27n), update: update(d) }],
        hints: d.many(2, () => name(d)),
      }),
      1,
    ),
  ),
  wireType(answerProofCodec, (d) => ({
    ...{ magic: answerProofMagic, version: 1, message: message(d), program: d.bytes(8) },
    proofs: d.many(3, () => d.bytes(4), 2),
  })),
  wireType(transactionCodec, (d) => ({
    ...{ network: d.digest(), account: d.digest(), nonce: tokens(d), price: tokens(d) },
    ...{ latestMs: d.int(2 ** 48), actions: [{ kind: 'update' as const, ...update(d) }] },
  })),
];
