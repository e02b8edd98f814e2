/** Generates spec/vectors/time.json: the arithmetic of jumps, taken from a ledger. */
import { byteText, hex, utf8 } from '../../../protocol/bytes.ts';
import { devParameters } from '../../../protocol/ledger/genesis.ts';
import {
  type MachineLedger,
  machineKeys,
  machineStore,
} from '../../../protocol/ledger/machines/store.ts';
import {
  indexEarlierTimers,
  setTimers,
  timerScan,
} from '../../../protocol/ledger/machines/timers.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { applyBlock, draftBlock } from '../../../protocol/ledger/transition.ts';
import { emptyMap, mapEntries, mapRoot, mapUpdate } from '../../../protocol/merkle/map.ts';
import { whyImpossible } from '../../../protocol/receipt/chain-time.ts';
import { fakeWorld, type LedgerWorld, startMs } from '../ledger/world.ts';
import { type Vectors, vectors } from './vector-cases.ts';

const { stepMinMs, stepMaxMs } = devParameters;
const dayMs = 86_400_000;
const nonceLifeMs = 30_400;

/** The second under which the next block would list a nonce with this deadline. */
function nonceSecond({ tip }: LedgerWorld, deadlineMs: number): number {
  const cursor = new StateCursor(tip.map);
  cursor.useNonce(new Uint8Array(32), 1n, deadlineMs);
  const first = Math.floor(cursor.runningMs(tip.header.timeMs) / 1_000);
  const seconds = Array.from({ length: 62 }, (_, at) => first + at);
  return seconds.find((second) => cursor.noncesIn(second) === 1)!;
}

/** Adds a block with this time. Returns the times in its state, or the code of its refusal. */
function blockAt(world: LedgerWorld, timeMs: number) {
  const { tip } = world;
  const rules = world.nextRules();
  // Drafting does not check the time, and under rules 5 would visit every second of a long step.
  const { header } = draftBlock(tip, world.seal(rules, tip.header.view + 1), [], rules);
  const applied = applyBlock(tip, { ...header, timeMs }, [], rules);
  if (!applied.ok && applied.code === 'BLOCK_TIME') return applied.code;
  world.block([], { stepMs: timeMs - tip.header.timeMs });
  const cursor = new StateCursor(world.tip.map);
  return {
    skippedMs: cursor.skippedMs(),
    runningMs: cursor.runningMs(timeMs),
    endMs: cursor.epoch()?.endMs ?? null,
    nonceSecond: nonceSecond(world, timeMs + nonceLifeMs),
  };
}

function blockVectors(): Vectors {
  const ages = [249, 250, 4_250, 8_251, 9_000, dayMs + 999, dayMs + 1_249];
  const latest = [1, 0, 4_000, 8_001].map((ms) => 2 ** 47 + ms);
  const times = [...ages.map((ageMs) => startMs + ageMs), ...latest];
  const cases = [
    { rules: 5, epochMs: 0 },
    { rules: 6, epochMs: 0 },
    { rules: 6, epochMs: 3_600_000 },
  ].map((one) => ({ ...one, genesisMs: startMs, stepMinMs, stepMaxMs, nonceLifeMs, times }));
  return vectors(
    'L6, L63 to L67. A refused block is not the parent of the next, and a nonce expires nonceLifeMs after its block',
    cases,
    ({ rules, epochMs }) => {
      const world = fakeWorld(4, 1, { version: rules, epochMs });
      return times.map((timeMs) => blockAt(world, timeMs));
    },
  );
}

function reachableVectors(): Vectors {
  const headers = [
    { version: 5, epoch: 1, height: 10, timeMs: startMs + 10 * stepMaxMs },
    { version: 5, epoch: 1, height: 10, timeMs: startMs + 10 * stepMaxMs + 1 },
    { version: 6, epoch: 0, height: 10, timeMs: startMs + dayMs },
    { version: 6, epoch: 10, height: 10, timeMs: startMs + dayMs },
    { version: 6, epoch: 11, height: 10, timeMs: startMs + dayMs },
    { version: 6, epoch: 5, height: 10, timeMs: startMs + 49_999 },
  ];
  const cases = [5, 6].flatMap((version) => {
    const genesis = { version, timeMs: startMs, epochMs: 10_000, parameters: { stepMaxMs } };
    return headers.map((header) => ({ genesis, header }));
  });
  const whole = fakeWorld(4).genesis;
  return vectors(
    'V79, V108',
    cases,
    ({ genesis, header }) =>
      whyImpossible(header, { ...whole, ...genesis, parameters: devParameters }) === null,
  );
}

function scanVectors(): Vectors {
  const cases = [
    { seconds: 300, otherKeys: 10, blocks: 4 },
    { seconds: 20, otherKeys: 4_200, blocks: 2 },
  ];
  return vectors(
    'L69, from the switch on. The state begins with `wake/` for the seconds 0, 1 and so on, and the keys k0, k1 and so on. Each value is its key, and only the scan changes the state',
    cases,
    ({ seconds, otherKeys, blocks }) => {
      const keys = [
        ...Array.from({ length: seconds }, (_, second) => machineKeys.wake(second)),
        ...Array.from({ length: otherKeys }, (_, at) => utf8(`k${at}`)),
      ];
      const entries = keys.map((key) => ({ key, value: key }));
      let map = mapUpdate(emptyMap, entries);
      return Array.from({ length: blocks }, (_, block) => {
        const cursor = new StateCursor(map);
        indexEarlierTimers(cursor, block === 0);
        map = cursor.finish();
        return { scan: timerScan(cursor).get(), stateRoot: mapRoot(map) };
      });
    },
  );
}

function timerVectors(): Vectors {
  const second = startMs / 1_000;
  const added = [second + 1, second, second + 256, second + 2 ** 24, 2 ** 37];
  const cases = [
    { added: [second], removed: [second] },
    { added, removed: [] },
    { added, removed: [second, second + 2 ** 24] },
  ];
  const { rules } = fakeWorld(4, 1, { version: 6 });
  return vectors('L68. The keys and values of the index, sorted by key', cases, (given) => {
    const cursor = new StateCursor(emptyMap);
    const ledger = { ...machineStore(cursor), cursor, rules } as MachineLedger;
    for (const one of given.added) setTimers(ledger, one, [0]);
    for (const one of given.removed) setTimers(ledger, one, []);
    return [...mapEntries(cursor.finish())]
      .filter(({ key }) => byteText(key).startsWith('timers/'))
      .map(({ key, value }) => [hex(key), hex(value)])
      .sort();
  });
}

export function timeVectors(): Readonly<Record<string, Vectors>> {
  return {
    blocks: blockVectors(),
    reachable: reachableVectors(),
    scans: scanVectors(),
    timers: timerVectors(),
  };
}
