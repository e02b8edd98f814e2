// Goal: every encoding with several layouts accepts, returns and rejects what it did in release 0.8.
// Method: draw valid values from the released shapes, damage their structure or their bytes, and give them to
// the released codec and to the current one. The current one may add tags, but changes no field.
// It may differ only where the released one refuses what rules 8 add.
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../node/base/temporary.ts';
import { hex } from '../../protocol/bytes.ts';
import { type Codec, codec } from '../../protocol/codec/codec.ts';
import { writePlain } from '../../protocol/codec/plain.ts';
import { extended, type Shape, uint } from '../../protocol/codec/schema.ts';
import { devGenesis } from '../../protocol/receipt/trust/dev-keys.ts';
import { packageRoot } from '../support/cli/anwansi-process.ts';
import { extractCommit, hasCommit } from '../support/released/commit-sources.ts';
import { Draw } from '../support/spec/wire-cases.ts';
import { mutatedWire, wireOfShape } from '../support/spec/wire-of-form.ts';

const commit = 'c1689eb6';
const caseCount = 600;
const load = createRequire(import.meta.url);

/** The codecs of a checkout. Those of the state are private, so a cursor that returns them reveals them. */
function codecsOf(root: string) {
  const from = (path: string) => load(join(root, 'protocol', path));
  const key = new Uint8Array(32);
  const cursor = { place: (format: Codec<unknown>) => format };
  const tables = from('ledger/tables/store.ts').tableStore(cursor);
  const orders = from('ledger/tables/order-store.ts').orderStore(cursor, key);
  return {
    head: tables.head(key),
    run: tables.run(key),
    transition: tables.transition(key, 0),
    order: orders.order({ writer: key, tag: 0n }),
    queue: orders.page(0),
    group: orders.group(),
    task: from('ledger/tasks/store.ts').taskStore(cursor).task(key),
    log: from('table/encoding/orders.ts').groupLogCodec,
    result: from('table/encoding/orders.ts').groupResultCodec,
    gathered: from('table/encoding/rounds.ts').gatheredCodec,
    change: from('codec/codec.ts').codec(
      'change',
      65_536,
      from('table/encoding/change.ts').tableChangeShape,
    ),
    job: from('ledger/job-record.ts').recordCodec,
    genesis: from('ledger/genesis.ts').genesisCodec,
  };
}

const current = codecsOf(packageRoot);

const geneses = [1, 2, 4, 6, 7].map((version) =>
  devGenesis({ seats: 4, nonce: new Uint8Array(32), timeMs: 1, version }),
);

function answerOf<T>(format: Codec<T>, bytes: Uint8Array) {
  try {
    const value = format.decode(bytes);
    return { value, written: hex(format.encode(value)) };
  } catch (error) {
    const { code, message } = error as Error & { code: string };
    return { code, message };
  }
}

/** The shape of a genesis has checks that are written by hand, so its values come from real networks. */
function genesisWire(d: Draw, shape: Shape<unknown>) {
  const { admits, tableBytes, ...genesis } = d.pick(geneses);
  const hasLast = genesis.version >= 4 && d.flag();
  return shape.write({ ...genesis, ...(hasLast && { admits: d.flag(), tableBytes: 2 ** 30 }) });
}

/**
 * The released refusals that rules 8 can change. The current codec must refuse such an input too, unless it
 * finds one of their additions in it.
 */
const laterLayouts: Readonly<Record<string, RegExp>> = {
  group: /^group\.(terms: expected 7|result: expected 6) fields$/,
  log: /^group log\.terms: expected 7 fields$/,
  result: /^group result: expected 6 fields$/,
  task: /^task: expected one of /,
  job: /^job record\.tier: expected one of /,
};

function usesRules8(value: unknown): boolean {
  const { kind, tier, schedule, terms, result } = Object(value);
  return Boolean(
    kind === 'scan' || tier === 'scan' || schedule || terms?.schedule || result?.schedule,
  );
}

/** Returns how many inputs were accepted and rejected. */
function compare<Released, Now>(name: string, released: Codec<Released>, now: Codec<Now>) {
  const counts = { accepted: 0, rejected: 0 };
  for (let index = 0; index < caseCount; index++) {
    const d = new Draw(name, index);
    const wire =
      name === 'genesis' ? genesisWire(d, released.shape) : wireOfShape(d, released.shape);
    const valid = writePlain(wire);
    const flipped = valid.with(d.below(valid.length), d.below(256));
    for (const bytes of [valid, flipped, writePlain(mutatedWire(d, wire))]) {
      const expected = answerOf(released, bytes);
      const found = answerOf(now, bytes);
      if (!laterLayouts[name]?.test(expected.message ?? ''))
        expect(found, hex(bytes)).toMatchObject(expected);
      else if (!usesRules8(found.value)) expect(found.code, hex(bytes)).toMatch(/^CODEC_/);
      counts['code' in expected ? 'rejected' : 'accepted']++;
    }
  }
  return counts;
}

// These tests need the repository's git history.
describe.skipIf(!hasCommit(commit))('the codecs of release 0.8', () => {
  let directory: string;
  let released: typeof current;
  beforeAll(() => {
    directory = temporaryFolder('release');
    extractCommit(commit, directory);
    released = codecsOf(directory);
  });
  afterAll(() => removeTemporaryFolder(directory));

  test.each(Object.keys(current) as (keyof typeof current)[])('agree on: %s', (name) => {
    const { accepted, rejected } = compare(name, released[name], current[name]);
    expect(Math.min(accepted, rejected)).toBeGreaterThan(caseCount / 2);
  });
});

test('the comparison finds a layout that was added or lost, and a limit that has changed', () => {
  const first = { first: uint(9) };
  const second = { second: uint(1) };
  const released = codec('twin', 64, extended(first, second));
  for (const shape of [
    extended(first, { ...second, third: uint(9) }),
    extended(first, { second: uint(2) }),
  ])
    expect(() => compare('twin', released, codec<unknown>('twin', 64, shape))).toThrow();
  expect(compare('twin', released, released).rejected).toBeGreaterThan(0);
});
