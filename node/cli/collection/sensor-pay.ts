/** The last step of `collection demo`: the programs/machines/sensors machine gets a cut's mean and pays the sensors. */

import { hex, unhex } from '../../../protocol/bytes.ts';
import { nullIfError } from '../../../protocol/errors.ts';
import { formatCid } from '../../../protocol/merkle/cid.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { buildExample } from '../../authoring/load-program.ts';
import type { Client } from '../../client/http/http.ts';
import { openAccount } from '../../client/machines/machines.ts';
import type { Collection } from '../../extras/collections/collection.ts';
import { cutInput } from '../../extras/collections/cut-input.ts';
import { MachineError } from '../../program/machine.ts';
import type { Context } from '../frame/command.ts';

const pay = 100;

/**
 * @param keys - The public keys of the sensors, which are also the accounts that are paid.
 * @param copies - The collection's replicas on the three peers that act as witnesses.
 */
export async function paySensors(
  node: Client,
  keys: readonly string[],
  copies: readonly Collection[],
  { output, signal }: Context,
): Promise<void> {
  output.note(`A machine is set up to pay ${pay} tokens a sensor and cut. It has three witnesses.`);
  const open = (index: number) => openAccount({ node, keys: devAccount(index), signal });
  const owner = await open(0);
  const witnesses = await Promise.all([1, 2, 3].map(open));
  const program = formatCid(await node.putBlob(await buildExample('sensor-mean'), { signal }));
  await owner.create('sensors', await buildExample('sensors'), { tokens: 100_000n });
  const terms = { program, collection: copies[0]!.id, pay, budget: 10_000, witnesses: 3 };
  const keep = witnesses.map((_, at) => `witness${at}`);
  const setup = { ...terms, compute: { $capability: 'compute' } };
  await owner.send('sensors', 'setup', setup, { capabilities: ['compute'], keep });
  const accounts = Object.fromEntries(keys.map((key) => [key, { $capability: key }]));
  await Promise.all([
    owner.send('sensors', 'enrol', accounts, { capabilities: keys }),
    ...witnesses.map(async (witness, at) => {
      await owner.give(keep[at]!, witness.address);
      const from = hex(owner.address);
      const [gift] = (await node.inbox(witness.address, { from, signal })).data;
      await witness.accept(gift!.key, ['sensors']);
    }),
  ]);

  const name = async (at: number): Promise<unknown> =>
    witnesses[at]!.send('sensors', 'cut', await cutInput(copies[at]!, { node, signal }));
  output.note('Two witnesses check the cut, each in its own copy, and name it. A job starts.');
  await name(0);
  const { cut, mean, count, paid } = Object(await name(1));
  output.note('The third witness names it again.');
  const taken = await name(2).then(() => 'taken', nullIfError(MachineError, 'STEP_REFUSED'));
  const repeated = taken ?? 'refused';
  const balances = await Promise.all(
    keys.map(async (key) => Number((await node.account(unhex(key)!, { signal })).tokens)),
  );
  output.event(
    { stage: 'paid', cut, mean, count, paid, repeated, balances, final: true },
    [
      `${'  machine'.padEnd(20)}mean ${mean}, of ${count} readings; ${paid} sensors paid; the repetition was ${repeated}`,
      `${'  balances'.padEnd(20)}${balances.join(' ')}`,
    ].join('\n'),
  );
}
