// Goal: the hooks show only answers for their current arguments, end their watchers, and track calls.
// Method: React renders a component without elements in StrictMode, on a table in memory.
import { skip, useCall, useLive } from 'anwansi/hooks';
import { collection, defineData, defineTable } from 'anwansi/table';
import { memoryTable } from 'anwansi/table/test';
import { Activity, act, createElement, StrictMode, useTransition } from 'react';
import { createRoot } from 'react-dom/client';
import { renderToString } from 'react-dom/server';
import * as v from 'valibot';
import { expect, expectTypeOf, test } from 'vitest';
import { immediate } from '../../../node/base/async.ts';
import definition from '../../support/definition/watched.ts';

// React needs only this much of a document if nothing is drawn.
const page = { nodeType: 1, tagName: 'DIV', addEventListener: () => {}, ownerDocument: null };
const window = { HTMLIFrameElement: class {}, document: {} };
Object.assign(globalThis, { IS_REACT_ACT_ENVIRONMENT: true, window });

const settled = (work: () => unknown): Promise<void> =>
  act(async () => {
    await work();
    await immediate();
  });

async function mount<Props, Result>(use: (props: Props) => Result, first: NoInfer<Props>) {
  const root = createRoot(page as never);
  const renders: { props: Props; result: Result }[] = [];
  const Component = ({ props }: { props: Props }): null => {
    renders.push({ props, result: use(props) });
    return null;
  };
  const render = async (props: Props, mode: 'visible' | 'hidden' = 'visible'): Promise<void> => {
    const shown = { mode, children: createElement(Component, { props }) };
    act(() => root.render(createElement(StrictMode, null, createElement(Activity, shown))));
    await settled(() => {});
  };
  await render(first);
  return {
    renders,
    render,
    now: () => renders.at(-1)!.result,
    unmount: () => settled(() => root.unmount()),
  };
}

async function openShop() {
  const shop = await memoryTable(definition, { program: null });
  await shop.put({ ama: { branch: 'north', cents: 1 }, bo: { branch: 'north', cents: 2 } });
  const counts = { started: 0, open: 0 };
  const watch: typeof shop.balance.watch = (...given) => ({
    [Symbol.asyncIterator]: () => {
      const answers = shop.balance.watch(...given)[Symbol.asyncIterator]();
      counts.started++;
      counts.open++;
      const end = () => answers.return!().finally(() => counts.open--);
      return { next: answers.next, return: end };
    },
  });
  return { shop, watch, counts };
}

test('useLive keeps one watcher for equal arguments, and ends it on unmounting', async () => {
  const { shop, watch, counts } = await openShop();
  const view = await mount((id: string) => useLive(watch, { id }), 'ama');
  expect(view.renders[0]!.result).toMatchObject({ value: undefined, isLoading: true });
  expect(view.now()).toEqual({
    value: 1,
    isLoading: false,
    isStale: false,
    error: null,
    version: 1,
  });
  await view.render('ama');
  await settled(() => shop.put({ ama: { branch: 'north', cents: 5 } }));
  expect(view.now()).toMatchObject({ value: 5, version: 2 });
  expect(counts, 'StrictMode starts an effect twice').toEqual({ started: 2, open: 1 });
  await view.unmount();
  expect(counts.open).toBe(0);
});

test('useLive never shows the answer for other arguments, and can be skipped', async () => {
  const { watch, counts } = await openShop();
  const use = (id: string | null) => useLive(watch, id === null ? skip : { id });
  const view = await mount(use, null);
  expect([view.now().isLoading, counts.started]).toEqual([false, 0]);
  for (const id of ['ama', 'bo', null, 'bo']) await view.render(id);
  const shown = view.renders.map(({ props, result }) => `${props} ${result.value}`);
  expect(shown.filter((one, at) => one !== shown[at - 1])).toEqual([
    ...['null undefined', 'ama undefined', 'ama 1', 'bo undefined', 'bo 2'],
    ...['null undefined', 'bo undefined', 'bo 2'],
  ]);
  await view.unmount();
  expect(counts.open).toBe(0);
});

test('useLive recovers from a refusal, reports a mistake, and marks the answer of a closed client', async () => {
  const { shop } = await openShop();
  const use = () => ({
    balance: useLive(shop.balance.watch, { id: 'cy' }),
    list: useLive(shop.$rows.accounts.watchList, 'byBranch', { group: 'north', limit: 1 }),
    sorted: useLive(shop.$rows.accounts.watchList, 'byCents'),
    time: useLive(shop.time.watch),
    // @ts-expect-error The option is misspelled.
    wrong: useLive(shop.$rows.accounts.watch, 'ama', { maxAge: 1 }),
  });
  const view = await mount(use, null);
  expectTypeOf(view.now().balance.value).toEqualTypeOf<number | undefined>();
  expect(view.now().list.value?.rows[0]?.value.cents).toBe(1);
  expect(view.now().balance).toMatchObject({ error: { refusal: 'no-account' }, isLoading: false });
  expect(view.now().wrong.error).toMatchObject({ code: 'USAGE' });
  await settled(() => shop.put({ cy: { branch: 'south', cents: 3 } }));
  expect(view.now().balance).toMatchObject({ value: 3, error: null, isStale: false });
  await settled(shop.$close);
  expect(view.now().balance).toMatchObject({ value: 3, isStale: true });
  await view.unmount();
});

test('useLive takes ids with parts, and both kinds of list', async () => {
  const lines = collection(v.number(), { all: {} }, { idParts: ['string', 'number'] });
  const data = defineData({ rows: { lines } });
  const add = data.transaction(v.string(), ({ db }, order) => db.lines.set([order, 1], 7));
  const shop = await memoryTable(defineTable(data, { add }), { program: null });
  const { watch, watchList } = shop.$rows.lines;
  const use = () => [
    useLive(watch, ['a', 1]).value,
    useLive(watchList, { prefix: ['a'] }).value?.rows.length,
    useLive(watchList, 'all').value?.rows.length,
    // @ts-expect-error There is no such index.
    useLive(watchList, 'none').value,
  ];
  const view = await mount(use, null);
  expect(view.now()).toEqual([null, 0, 0, undefined]);
  for (const order of ['a', 'b']) await settled(() => shop.add(order));
  expect(view.now()).toEqual([7, 1, 2, undefined]);
  await view.unmount();
});

test('useCall tracks overlapping calls, and hides no failure', async () => {
  const calls = Array.from({ length: 5 }, () => Promise.withResolvers<string>());
  const use = (mark: string) => useCall(async (at: number) => mark + (await calls[at]!.promise));
  const view = await mount(use, 'old ');
  const { call } = view.now();
  await view.render('new ');
  await settled(() => void [call(0), call(1), call(2)]);
  await settled(() => calls[2]!.resolve('third'));
  await settled(() => calls[0]!.resolve('first'));
  expect(view.now()).toEqual({ call, isPending: true, error: null, reply: 'new third' });
  const error = new Error('second');
  await settled(() => calls[1]!.reject(error));
  expect(view.now()).toEqual({ call, isPending: false, error, reply: 'new third' });
  let last: Promise<string> | undefined;
  await settled(() => void (last = call(3)));
  expect(view.now()).toEqual({ call, isPending: true, error: null, reply: undefined });
  await view.unmount();
  calls[3]!.reject(error);
  await expect(last).rejects.toBe(error);
});

test('useLive tells null from an omitted input, and follows a new signal', async () => {
  const data = defineData({ rows: {} });
  const echo = data.query(v.optional(v.nullable(v.string()), 'all'), (_, owner) => owner);
  const shop = await memoryTable(defineTable(data, { echo }), { program: null });
  type Given = [owner: null | undefined, signal: AbortSignal];
  const first = new AbortController();
  const second = new AbortController();
  const use = ([owner, signal]: Given) => useLive(shop.echo.watch, owner, { signal });
  const view = await mount(use, [undefined, first.signal]);
  expect(view.now().value).toBe('all');
  await view.render([null, first.signal]);
  expect(view.now().value).toBeNull();
  await settled(() => first.abort());
  expect(view.now().isStale).toBe(true);
  await view.render([null, second.signal]);
  expect(view.now()).toMatchObject({ value: null, isStale: false });
  await view.unmount();
});

test('a component that was hidden shows its old answer only as stale', async () => {
  const { shop, watch } = await openShop();
  const view = await mount((id: string) => useLive(watch, { id }), 'ama');
  await view.render('ama', 'hidden');
  await settled(() => shop.put({ ama: { branch: 'north', cents: 5 } }));
  const count = view.renders.length;
  await view.render('ama');
  const shown = view.renders.slice(count).map(({ result }) => `${result.value} ${result.isStale}`);
  expect([...new Set(shown)]).toEqual(['1 true', '5 false']);
  await view.unmount();
});

test('in an action, useCall is pending, and its failure reaches `await` but no error boundary', async () => {
  const { promise, reject } = Promise.withResolvers<void>();
  const view = await mount(() => ({ ...useCall(() => promise), start: useTransition()[1] }), null);
  let returned: Promise<void> | undefined;
  await settled(() => view.now().start(() => (returned = view.now().call())));
  expect(view.now().isPending).toBe(true);
  const error = new Error('refused');
  await settled(() => reject(error));
  expect(view.now()).toMatchObject({ isPending: false, error });
  await expect((async () => void (await returned))()).rejects.toBe(error);
  await view.unmount();
});

test('the hooks render on a server, and start no watcher there', async () => {
  const { watch, counts } = await openShop();
  const Page = () => `${useLive(watch, { id: 'ama' }).isLoading} ${useCall(immediate).isPending}`;
  expect([renderToString(createElement(Page)), counts.started]).toEqual(['true false', 0]);
});
