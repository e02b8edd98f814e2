// Goal: from rules 6, a change that was made from an old head restores no old settings, and seals none.
// Method: owners copy the settings from heads that they read earlier, on a bare ledger with rules 5 and 6.
import * as dagCbor from '@ipld/dag-cbor';
import { expect, test } from 'vitest';
import { sortedAccounts } from '../../../../node/client/tables/admin/owners.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { hash } from '../../../../protocol/crypto/hash.ts';
import { isClosed } from '../../../../protocol/ledger/epochs/epoch-change.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { approvalsOf, controlOf, settingsId } from '../../../../protocol/ledger/tables/owners.ts';
import type { TableHead } from '../../../../protocol/ledger/tables/store.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import type { TableChange, TableChangeOf } from '../../../../protocol/table/encoding/change.ts';
import { switchItem } from '../../../support/ledger/rules-switch.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';
import { bankId, TableWorld } from '../../../support/tables/world.ts';

reachEveryLine('table', linesElsewhere('table', [[166, 166]]));

type Settings = Partial<TableChangeOf<'configure'>>;

const fixedId = blobCid(utf8('the fixed bank'));
const changed = 'TABLE_SETTINGS_CHANGED';

function setUp(version: number, genesis = {}) {
  const world = new TableWorld(4, 1, { version, ...genesis });
  const table = world.create();
  const head = () => world.head(table);
  const send = (account: number, change: TableChange) => world.step([account, change])[0];
  /** What a client signs if it keeps the other settings of a head. */
  const from = (read: TableHead, settings: Settings): TableChangeOf<'configure'> => ({
    kind: 'configure',
    table,
    program: read.program,
    writers: read.writers,
    ...(world.tip.header.version === 6 && { replaces: settingsId(table, read) }),
    ...settings,
  });
  const terms = (threshold: number | null, accounts = [0, 1, 2]) => ({
    control: {
      owners: sortedAccounts(accounts.map((at) => world.address(at))),
      threshold,
      reservesBulk: false,
    },
  });
  const pending = () =>
    approvalsOf({ cursor: new StateCursor(world.tip.map), timeMs: world.tip.header.timeMs }, table)
      .pending.length;
  return { world, table, head, send, from, terms, pending };
}

test.each([
  [5, null, bankId, null],
  [6, changed, fixedId, 2],
])(
  'with rules %i, two owners seal from an old head: %s',
  (version, refusal, program, threshold) => {
    const { head, send, from, terms, pending } = setUp(version);
    send(0, from(head(), terms(2)));
    const old = head();
    for (const owner of [0, 1]) send(owner, from(old, { program: fixedId }));
    const seal = from(old, terms(null));
    expect([send(1, seal), send(2, seal), pending()]).toEqual([refusal, refusal, 0]);
    expect(head()).toMatchObject({ program, control: { threshold } });
  },
);

test.each([
  [5, null, bankId],
  [6, changed, fixedId],
])('with rules %i, the second of two concurrent changes: %s', (version, refusal, program) => {
  const { world, head, send, from, terms } = setUp(version);
  send(0, from(head(), terms(1)));
  expect(
    world.step([1, from(head(), { program: fixedId })], [2, from(head(), { writers: [] })]),
  ).toEqual([null, refusal]);
  expect(head().program).toEqual(program);
});

test('the id is the hash that the specification defines', () => {
  const { world, table, head } = setUp(6);
  const encoded = dagCbor.encode([2, [table, bankId, null, [[world.address(0)], 1, false]]]);
  expect(settingsId(table, head())).toEqual(hash('table-decision', encoded, 1));
});

test('every setting is part of the id, but rows are not', () => {
  const { world, table, head, terms } = setUp(6);
  const first = head();
  const { control } = terms(2);
  const controls = [
    control,
    { ...control, threshold: 1 },
    { ...control, owners: control.owners.slice(1) },
    { ...control, reservesBulk: true },
  ];
  const heads: TableHead[] = [
    first,
    { ...first, program: null },
    { ...first, writers: [] },
    ...controls.map((one) => ({ ...first, control: { ...one, since: 0 } })),
  ];
  expect(new Set(heads.map((one) => `${settingsId(table, one)}`)).size).toBe(heads.length);
  expect(world.apply(table, [['a', { cents: 1 }]], { isEdit: true })).toBe('done');
  expect(settingsId(table, head())).toEqual(settingsId(table, first));
});

test('settings that were changed back are current, but their earlier approvals have lapsed', () => {
  const { head, send, from, terms } = setUp(6);
  send(0, from(head(), terms(2)));
  const seal = from(head(), terms(null));
  send(2, seal);
  for (const program of [fixedId, bankId]) {
    const change = from(head(), { program });
    expect([send(0, change), send(1, change)]).toEqual([null, null]);
  }
  expect([send(0, seal), head().control!.threshold]).toEqual([null, 2]);
  expect([send(2, seal), head().control!.threshold]).toEqual([null, null]);
});

test('a table that was created again has other settings', () => {
  const { world, table, head, send, from, terms } = setUp(6);
  const seal = from(head(), terms(null));
  send(0, { kind: 'delete', table });
  world.create();
  expect([send(0, seal), send(0, from(head(), terms(null)))]).toEqual([changed, null]);
});

test('a stranger and a late owner get their usual errors, whichever head they have read', () => {
  const { head, send, from, terms } = setUp(6);
  const first = head();
  send(0, from(first, { program: fixedId }));
  expect(send(1, from(first, {}))).toBe('TABLE_NOT_OWNER');
  send(0, from(head(), terms(2)));
  const change = from(head(), { writers: [] });
  for (const owner of [0, 1]) send(owner, change);
  for (const late of [change, from(head(), { writers: [] })])
    expect(send(2, late)).toBe('TABLE_ALREADY_DECIDED');
});

test('an approval from before the switch counts, and the earlier form keeps its meaning', () => {
  const { world, table, head, send, from, terms } = setUp(5, { epochMs: 10_000, leastBond: 10n });
  send(0, from(head(), terms(2)));
  const earlier = from(head(), { program: fixedId });
  expect(send(0, { ...earlier, replaces: settingsId(table, head()) })).toBe(
    'TRANSACTION_UNSUPPORTED',
  );
  send(0, from(head(), { writers: [] }));
  for (let block = 0; block < 20 && !isClosed(world.tip); block++) world.step();
  expect(world.block([switchItem(world, { version: 6 })])).toEqual([]);
  const later = from(head(), { writers: [] });
  expect(['replaces' in later, send(1, later), head().writers]).toEqual([true, null, []]);
  expect([send(0, earlier), send(1, earlier)]).toEqual([null, null]);
  expect(head()).toMatchObject({ program: fixedId, writers: null });
});

test.each([
  [5, true],
  [6, false],
])('with rules %i, random changes from old heads alter a kept setting: %s', (version, alters) => {
  const { world, head, send, from, terms } = setUp(version);
  send(0, from(head(), terms(1)));
  const heads = [head()];
  const seen = { altered: 0, made: 0 };
  for (let at = 0; at < 60; at++) {
    const draw = (name: string) => hash('dev', at, name)[0]!;
    const asked: Settings = [
      { program: draw('value') % 2 ? bankId : fixedId },
      { writers: draw('value') % 2 ? null : [world.address(1)] },
      terms(1 + (draw('value') % 2)),
    ][draw('kind') % 3]!;
    const settingsOf = (one: TableHead) => ({
      program: one.program,
      writers: one.writers,
      threshold: controlOf(one).threshold,
    });
    const before = settingsOf(head());
    const wanted = {
      ...before,
      ...(asked.control ? { threshold: asked.control.threshold } : asked),
    };
    const change = from(heads.at(-1 - (draw('age') % Math.min(4, heads.length)))!, asked);
    for (let next = 0; next < before.threshold!; next++) send((draw('owner') + next) % 3, change);
    const after = JSON.stringify(settingsOf(head()));
    if (after !== JSON.stringify(before))
      seen[after === JSON.stringify(wanted) ? 'made' : 'altered']++;
    heads.push(head());
  }
  expect([seen.altered > 0, seen.made > 5]).toEqual([alters, true]);
});
