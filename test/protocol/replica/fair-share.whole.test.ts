// Goal: an account that sends a hundred times as much as another at most doubles the number of blocks
// that the other waits for an answer, even from the same machine.
// Method: fill the blocks of a bare ledger from a real pool. In the control, the other messages come
// from the flooding account.

import { expect, test } from 'vitest';
import { waitingAt } from '../../../protocol/ledger/machines/inbox.ts';
import { publicCapability } from '../../../protocol/machine/capability.ts';
import { emptyUpdate, type Message } from '../../../protocol/machine/value.ts';
import {
  emptyTransactions,
  insertTransaction,
  offeredTransactions,
  pruneTransactions,
  tryTransaction,
} from '../../../protocol/replica/transaction-pool.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { signedTransfer } from '../../support/ledger/transactions.ts';
import { idle, MachineWorld } from '../../support/machines/world.ts';

/** The longest wait of four messages for an answer, in blocks. Infinite if one fails. */
function longestWait(flood: number, sender = 2): number {
  const world = new MachineWorld(4, 1, { version: defaultRules });
  const { owner, admin } = world.create(({ reply, value }) => ({
    ...idle,
    sends: reply ? [{ to: reply, method: 'answer', value }] : [],
  }));
  world.call(admin, 'publish', { methods: ['add'] });
  const pool = emptyTransactions();
  let nonce = 10n ** 6n;
  const send = (account: number, count: number): readonly Message[] => {
    const sends = Array.from({ length: count }, () =>
      world.message(
        account,
        publicCapability(owner.to),
        'add',
        1,
        count > 1 ? { reply: null } : {},
      ),
    );
    const changes = {
      nonce: nonce++,
      actions: sends.map((one) => ({ kind: 'update', ...emptyUpdate, sends: [one] }) as const),
      priceMax: 10n ** 5n,
    };
    const signed = signedTransfer(world.keys.account(account), owner.to, world.tip, changes);
    insertTransaction(pool, signed, false, tryTransaction(world.tip, signed, world.rules));
    return sends;
  };
  const waiting = new Map<Message, number>();
  const waits: number[] = [];
  for (let block = 0; block < 40 && waits.length < 4; block++) {
    for (let sent = 0; sent < flood; sent += 10) send(1, 10);
    if (block >= 4 && block < 8) waiting.set(send(sender, 1)[0]!, block);
    world.block([
      ...world.due().map((signed) => ({ kind: 'statement', signed }) as const),
      ...offeredTransactions(pool, world.tip),
    ]);
    pruneTransactions(pool, world.tip, world.rules);
    for (const [message, since] of waiting) {
      if (world.answers(message).length === 0) continue;
      waits.push(world.fate(message) === 1 ? block - since + 1 : Number.POSITIVE_INFINITY);
      waiting.delete(message);
    }
  }
  expect(waitingAt(world.store, owner.to).length).toBeGreaterThanOrEqual(flood);
  return waits.length === 4 ? Math.max(...waits) : Number.POSITIVE_INFINITY;
}

test('a flood at most doubles the wait of another sender', () => {
  const alone = longestWait(0);
  expect(alone).toBeLessThan(6);
  expect(longestWait(400)).toBeLessThanOrEqual(2 * alone);
});

test('control: messages from the flooding account itself wait longer or fail', () => {
  expect(longestWait(400, 1)).toBeGreaterThan(2 * longestWait(0, 1));
});
