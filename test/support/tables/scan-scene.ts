/** A table of rules 8 on a bare ledger that scans its rows while a writer changes them, and proofs of its calls. */
import { utf8 } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { stream } from '../../../protocol/crypto/stream.ts';
import { quickParameters } from '../../../protocol/ledger/genesis.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { isGroup, orderKeys } from '../../../protocol/ledger/tables/order-store.ts';
import { schedulePlace } from '../../../protocol/ledger/tables/schedule-store.ts';
import { stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import { issueOutcomeProof } from '../../../protocol/receipt/table/proof.ts';
import { groupLogCodec, scheduleTermsOf } from '../../../protocol/table/encoding/orders.ts';
import { linesOfBytes } from '../../../protocol/table/row.ts';
import { devWorld } from '../ledger/world.ts';
import { proofOf } from '../receipt/state-proof-scene.ts';
import { callId, scheduleLines, schedulingProgram } from './schedule-program.ts';
import { TableWorld } from './world.ts';

const { put, scan, schedule } = scheduleLines;

type ScanSceneOptions = {
  readonly seed?: number;
  /** Replaces the value of each lane of the scan, as if all of its seats had lied. */
  readonly forge?: (value: string) => string;
  /** Signs with real keys, which proofs need. */
  readonly isSigned?: boolean;
};

export function scanScene({ seed = 0, forge, isSigned = false }: ScanSceneOptions = {}) {
  const { below } = stream(hash('dev', 'scan scene', seed));
  const genesis = { version: 8, parameters: quickParameters };
  const world = new TableWorld(4, 1, genesis, isSigned ? devWorld(4).keys : undefined);
  world.stepMs = 100;
  world.host.transaction = schedulingProgram;
  world.forge = (task, value) =>
    forge && task.kind === 'scan' ? utf8(forge(new TextDecoder().decode(value))) : value;
  const table = world.create({ separator: '/' });
  world.step([2, { kind: 'transfer', to: table, tokens: 10n ** 8n }]);
  const terms = {
    entry: 'transact',
    fuel: 2n ** 24n,
    fuelMax: 2n ** 33n,
    budget: 10n ** 6n,
  } as const;
  const send = (...lines: readonly unknown[]) => world.step([1, world.order(table, lines, terms)]);
  const holding = (at: number) =>
    [`h/${at}`, { bank: `${below(3)}`, units: 1 + below(99) }] as const;
  const drain = (): void => {
    const entry = () => schedulePlace(new StateCursor(world.tip.map), table).get();
    for (let block = 0; entry() !== null || world.store.run(table).get() !== null; block++) {
      if (block === 200) throw new Error('the schedule does not end');
      world.step();
    }
  };
  const counts = [1 + below(200), 1 + below(200)];
  send(
    ...counts.map((count, at) =>
      put(Array.from({ length: count }, (_, n) => holding(200 * at + n))),
    ),
  );
  drain();
  send(scan('s'), schedule(0, { name: 'a' }));
  for (let count = 0; count < 5; count++) send(put([holding(below(400))]));
  drain();

  const groups = () =>
    world
      .records(table)
      .filter(isGroup)
      .map((record) => ({ record, log: groupLogCodec.decode(world.host.get(record.batch!.cid)) }));
  const finish = groups().find(({ log }) => scheduleTermsOf(log.terms)?.scanned)!;
  /** The proof of the first call that has run with this text in its line. */
  const proofOfCall = (text: string): Uint8Array => {
    for (const { log } of groups())
      for (const [place, outcomes] of (log.outcomes ?? []).entries()) {
        const order = log.orders[place]!;
        const line = linesOfBytes(order.lines).findIndex((one) => one.includes(text)) + 1;
        if (line === 0) continue;
        const state = stateProofCodec.encode(proofOf(world, orderKeys.order(table, order)));
        return issueOutcomeProof(state, { lines: order.lines, outcomes }, line);
      }
    throw new Error(`no call has ${text}`);
  };
  const scanned = scheduleTermsOf(finish.log.terms)!.scanned!;
  return { world, table, finish, scanned, send, drain, proofOfCall };
}

/** Proofs of a finish, of a scheduled call, and of two calls that only have the fields of a finish. */
export function scheduleProofs() {
  const { scanned, send, drain, proofOfCall } = scanScene({ isSigned: true });
  const imitated = { id: 's', version: 1, timeMs: 1, totals: { sum: { north: '7' } } };
  const stored = { key: 'sum', message: { name: 'again', scanned: imitated } };
  send(
    ['plan', { rows: [[`_schedule/${callId(0, 'again')}`, stored]] }],
    ['put', { rows: [], scanned: imitated }],
  );
  drain();
  const proofs = {
    finish: proofOfCall('["sum",{"name":"s",'),
    call: proofOfCall('["count",'),
    repetition: proofOfCall('["sum",{"name":"again",'),
    imitation: proofOfCall('["put",{"rows":[],'),
  };
  return { scanned, proofs };
}
