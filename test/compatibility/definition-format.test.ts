// Goal: the keys, values, messages and replies of a definition never change. Stored tables, proofs and
// clients in other languages depend on them, so a new format needs a new version beside this one.
// Method: send literal messages to a built program of each runtime, and compare its replies and rows with literals. The
// hashes, shards and the signature were computed without this project's code.

import { collection, defineData, defineTable, type TableDefinition } from 'anwansi/table';
import { describe, expect, test } from 'vitest';
import {
  builtProgram,
  emptyState,
  memoryAccess,
} from '../../node/authoring/memory-table/memory-access.ts';
import { sourceProgram } from '../../node/authoring/memory-table/source-sandbox.ts';
import { typedClient } from '../../node/client/typed/client.ts';
import { oneBatch } from '../../node/verifier/tables/batch.ts';
import { grains, spanQuery } from '../../protocol/table/trie/view.ts';
import definition, { Item } from '../support/definition/format.ts';
import { buildDefinition } from '../support/definition/model.ts';
import { withOldRuntime } from '../support/definition/old-runtimes.ts';

const timeMs = 1_800_000_000_000;
const built = new Map<number, Promise<Uint8Array>>();

async function openTableOf(runtime: 2 | 3) {
  const owner = new Uint8Array(32);
  if (!built.has(runtime))
    built.set(
      runtime,
      buildDefinition('format.ts', runtime === 2 ? { build: withOldRuntime(2) } : {}),
    );
  const program = await builtProgram(await built.get(runtime)!);
  const state = emptyState(owner, program, timeMs);
  const access = memoryAccess(state, owner);
  return {
    access,
    clock: state.clock,
    install: async (next: TableDefinition) => {
      state.program = next === definition ? program : await sourceProgram(next);
    },
    /** The reply, or the reason of a refusal. */
    send: async (key: string, message: unknown) => {
      const { reply, refusal } = await access.send({ key, message }, {});
      return refusal ?? reply;
    },
    rows: () =>
      Object.fromEntries(
        state.view.pieces(spanQuery(grains.rows)).map(({ line }) => JSON.parse(line!)),
      ),
  };
}

describe.each([2, 3] as const)('runtime %i', (runtime) => {
  const openTable = () => openTableOf(runtime);

  test('rows, index entries and the cursor of a list', async () => {
    const { send, rows } = await openTable();
    const first = { rank: 42, tag: 'x/y%' };
    const second = { rank: -1, tag: '\0 !"é' };
    const third = { rank: 0, tag: null };
    expect(await send('put', { input: ['ama', first] })).toEqual({ reply: null });
    await send('put', { input: ['a/b%', second] });
    await send('put', { input: ['é😀', third] });
    expect(rows()).toEqual({
      '_indexes:items': {
        all: { built: 256, by: 'id' },
        byRank: { built: 256, by: 'sort' },
        bySign: { built: 256, by: 'group and sort' },
        byTag: { built: 256, by: 'group' },
      },
      'items:ama': first,
      'items:a%2Fb%25': second,
      'items:é😀': third,
      'items.all:e/ama': 'ama',
      'items.all:7/a/b%': 'a/b%',
      'items.all:6/é😀': 'é😀',
      'items.byRank:e/0000000000000042 ama': 'ama',
      'items.byRank:7/-9007199254740991 a/b%': 'a/b%',
      'items.byRank:6/0000000000000000 é😀': 'é😀',
      'items.bySign:false/x/y% ama': 'ama',
      'items.bySign:true/!00!20!21"é a/b%': 'a/b%',
      'items.byTag:x%2Fy%25/ama': 'ama',
      'items.byTag:\0 !"é/a/b%': 'a/b%',
    });
    expect(await send('page', { query: 1 })).toEqual({
      reply: {
        rows: [{ id: 'a/b%', value: second }],
        next: `-9007199254740991 a/b%${runtime === 2 ? '' : ' !a981103f'}`,
      },
    });
  });

  test('events and their cursors', async () => {
    const { access, clock, send, rows } = await openTable();
    await send('note', { input: 'expires' });
    clock.timeMs += 1_001;
    await send('note', { input: 'stays' });
    expect(rows()).toEqual({
      '_events:noted': { first: 2, last: 2 },
      '_events:noted/0000000000000002': { timeMs: 1_800_000_001_001, value: 'stays' },
    });
    const { cursor } = await typedClient(definition, access).$events.noted.read();
    expect(cursor).toBe(runtime === 2 ? '1800000000000-2' : '1800000000000-2-noted-1800000001001');
  });

  test('ids', async () => {
    const { send, rows } = await openTable();
    const reply = { a: 1, b: 'é' };
    const message = { input: { b: 'é', a: 1 }, id: 'pay-1', createdMs: timeMs };
    expect(await send('echo', message)).toEqual({ reply });
    expect(await send('echo', message)).toEqual({ reply, repeated: true });
    expect(await send('echo', { ...message, input: 1 })).toMatch(/^id-reused: /);
    // A digest below 20 in runtime 2, and below 02 in runtime 3, starts the removal of expired ids.
    await send('echo', { ...message, id: 'pay-138' });
    const horizon = { horizonMs: 1_799_913_600_000 };
    const sweep = { from: '', resumeMs: 1_800_021_600_000 };
    expect(rows()).toEqual({
      ...(runtime === 2
        ? { '_ids:firm%2F1%25': { ...horizon, ...sweep } }
        : { '_ids:firm%2F1%25': horizon, '_sweep:firm%2F1%25': sweep }),
      '_ids:firm%2F1%25/pay-1': {
        createdMs: timeMs,
        digest: '7b3689e6096d07796dd3be136a8b3ce2',
        reply,
      },
      '_ids:firm%2F1%25/pay-138': {
        createdMs: timeMs,
        digest: '010223e290cb94a86c884e6cee3a6782',
        reply,
      },
    });
  });

  test('a signed call and its marker', async () => {
    const { send, rows } = await openTable();
    const signed = {
      kind: 'ed25519',
      publicKey: '8a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5c',
      deadlineMs: 1_800_000_060_000,
      nonce: '1',
      body: '"yes"',
      signature:
        '4fd3d2409a066b3c73bdf67aa03af856e7d360f1d6fa09c3003b1f9e151c6ed9' +
        'c91e106b025ce283b1776420cf97bbf782d6ff5d9d13621591e4c8f572d99f0c',
    };
    const outcome = {
      reply: 'yes',
      signer: '9dd9c1bb2ea78c08fd8136d0f4b65e3d6ae702acfefd115378a951ec1d45387f',
    };
    expect(await send('vote', { signed })).toEqual(outcome);
    expect(await send('vote', { signed })).toEqual({ ...outcome, repeated: true });
    expect(rows()).toEqual({
      'signed-request/0001800000060000-12653293c9a1085dc39d5547a8862f669a7a70e9cc963e1d5a08addf4af7f027':
        outcome,
    });
  });

  test('settings, imports and bulk operations', async () => {
    const { access, send, rows } = await openTable();
    const settings = { step: 2 };
    await send('configure', { input: settings });
    for (const [name, prepare] of Object.entries({ load: null, add: 3 }))
      expect(await send(name, { prepare })).toEqual({ reply: { collection: 'counts', settings } });
    const line = { key: 'counts:ama', message: { bulk: 'load', settings, input: -7.5 } };
    await access.apply(await oneBatch([line]), {});
    await access.apply(null, { each: { bulk: 'add', settings, input: 3 } });
    expect(rows()).toEqual({
      _settings: settings,
      '_indexes:counts': { byValue: { built: 256, by: 'group' } },
      'counts:ama': -1.5,
      'counts.byValue:-1.5/ama': 'ama',
    });
  });

  test('the building of an index, by slices', async () => {
    const { access, install, send, rows } = await openTable();
    const item = { rank: 1, tag: null };
    const older = defineData({ rows: { items: collection(Item) } });
    await install(
      defineTable(older, { put: older.transaction(({ db }) => db.items.set('ama', item)) }),
    );
    await send('put', {});
    await install(definition);
    expect(await send('page', { query: 1 })).toMatch(/^index-incomplete: /);
    // The slice of this row is 110.
    const entry = 'items.all:e/ama';
    await access.apply(null, { each: { reindex: 'items', from: 0, to: 110 } });
    expect(rows()[entry]).toBeUndefined();
    await access.apply(null, { each: { reindex: 'items', from: 110, to: 111 } });
    expect(rows()).toMatchObject({ [entry]: 'ama', '_indexes:items': { all: { built: 111 } } });
  });

  test('the description', async () => {
    const { send } = await openTable();
    expect(await send('$describe', null)).toEqual({
      reply: {
        operations: {
          put: 'transaction',
          touch: 'transaction',
          configure: 'transaction',
          note: 'transaction',
          echo: 'transaction',
          decline: 'transaction',
          vote: 'signed',
          page: 'query',
          add: 'bulk',
          load: 'import',
        },
        indexes: { items: ['all', 'byTag', 'byRank', 'bySign'], counts: ['byValue'] },
        ...(runtime === 3 && {
          indexSources: expect.objectContaining({
            'items.byTag': { hash: expect.any(Number), isUnique: false },
          }),
        }),
      },
    });
  });

  test('a missing input, and refusals', async () => {
    const { send } = await openTable();
    expect(await send('echo', {})).toEqual({ reply: null });
    expect(await send('decline', {})).toBe('declined');
    expect(await send('decline', { input: 'too late' })).toBe('declined: too late');
    const put = { input: ['ama', { rank: 1, tag: null }] };
    await send('put', put);
    const expectCode = async (code: string, key: string, message: unknown) =>
      expect(await send(key, message)).toMatch(new RegExp(`^${code}(: |$)`));
    await expectCode('row-exists', 'put', put);
    await expectCode('no-row', 'touch', { input: 'jonas' });
    await expectCode('unknown-operation', 'other', {});
    await expectCode('invalid-input', 'echo', { other: 1 });
    await expectCode('invalid-row', 'configure', { input: {} });
    await expectCode('invalid-request', 'vote', { input: 'yes' });
    await expectCode('may-have-run', 'echo', { id: 'old', createdMs: 1 });
    await expectCode('no-settings', 'add', { prepare: 1 });
    await send('configure', { input: { step: 0 } });
    await expectCode('not-allowed', 'add', { prepare: 1 });
  });
});
