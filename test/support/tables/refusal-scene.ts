/** Receipts and outcome proofs from a bare ledger, whose transactions reply with their message's field `echo`. */
import { utf8 } from '../../../protocol/bytes.ts';
import { orderKeys } from '../../../protocol/ledger/tables/order-store.ts';
import { tableKeys } from '../../../protocol/ledger/tables/store.ts';
import { stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import { issueOutcomeProof, issueTableProof } from '../../../protocol/receipt/table/proof.ts';
import type { SignedOutcome } from '../../../protocol/receipt/table/signed-outcome.ts';
import type { TableChangeOf } from '../../../protocol/table/encoding/change.ts';
import { groupLogCodec } from '../../../protocol/table/encoding/orders.ts';
import { devWorld } from '../ledger/world.ts';
import { proofOf } from '../receipt/state-proof-scene.ts';
import { linesOf } from './model.ts';
import { TableWorld } from './world.ts';

const signer = 'a'.repeat(64);
const done = { status: 'done', reason: null, signer, repeated: false } as const;
const refused = { ...done, status: 'refused', reason: 'no' } as const;

export const requestWith = (reply: object) => ({ echo: { ...reply, signer }, signed: {} });
const { echo } = requestWith({ refused: 'no' });

export const requestCases: readonly (readonly [message: unknown, SignedOutcome | null])[] = [
  [requestWith({ reply: null }), done],
  [requestWith({ reply: { refused: 'no' } }), done],
  [requestWith({ reply: 1, repeated: true }), { ...done, repeated: true }],
  [requestWith({ refused: 'no' }), refused],
  [requestWith({ refused: '' }), { ...refused, reason: '' }],
  [requestWith({ refused: 'no', repeated: true }), { ...refused, repeated: true }],
  [requestWith({ failed: 'no' }), { ...refused, status: 'failed' }],
  [{ echo, inner: [{ signed: {} }] }, refused],
  [requestWith({ refused: 'no', more: 1 }), null],
  [requestWith({ refused: 1 }), null],
  [{ echo: { ...echo, signer: `${signer}\n` }, signed: {} }, null],
  [{ echo, signed: true, 'un"signed': {}, text: '{"signed":{}}' }, null],
];

export function refusalScene() {
  const world = new TableWorld(4, 1, { version: 6 }, devWorld(4).keys);
  const table = world.create({ separator: '/' });
  world.host.transaction = (input) => {
    const { message } = JSON.parse(new TextDecoder().decode(input));
    const output = message === 'refuse' ? '!"no"' : `<${JSON.stringify(message.echo ?? null)}`;
    return { kind: 'ok', value: utf8(`${output}\n`), fuel: 1_000n };
  };
  const state = (key: Uint8Array): Uint8Array => stateProofCodec.encode(proofOf(world, key));
  const step = (messages: readonly unknown[], changes: Partial<TableChangeOf<'order'>> = {}) => {
    const order = world.order(
      table,
      messages.map((message) => ['k', message]),
      changes,
    );
    world.step([1, order]);
    world.settle(table);
    const { log, record } = world.outcome(1, order)!;
    const ended = state(orderKeys.order(table, record));
    return {
      input: linesOf(messages.map((message) => ({ key: 'k', message }))),
      receipt: issueTableProof(ended, { kind: 'order' }),
      transition: issueTableProof(state(tableKeys.transition(table, record.number)), {
        kind: 'transition',
      }),
      outcome: (line: number): Uint8Array => {
        const outcomes = groupLogCodec.decode(world.host.get(log!.cid)).outcomes![0]!;
        return issueOutcomeProof(ended, { lines: order.lines, outcomes }, line);
      },
    };
  };
  const send: typeof step = (messages, changes) =>
    step(messages, { fuelMax: 2n ** 30n, entry: 'transact', ...changes });
  return { step, send };
}
