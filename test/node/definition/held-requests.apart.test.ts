// Goal: the tabs of a browser hold at most three requests to a node, and a hidden tab holds none.
// Method: Node's own web locks, with stand-ins for a page's other globals.
import { afterEach, expect, test, vi } from 'vitest';
import { fired } from '../../../node/base/async.ts';
import { holdRequest } from '../../../node/client/typed/held-requests.ts';
import { until } from '../../support/until.ts';

afterEach(() => void vi.unstubAllGlobals());

function scene(isPage: boolean) {
  const document = Object.assign(new EventTarget(), { hidden: false });
  if (isPage) vi.stubGlobal('location', {}).stubGlobal('document', document);
  const counts = { held: 0, refused: 0 };
  const stop = new AbortController();
  const request = async (signal: AbortSignal): Promise<void> => {
    counts.held++;
    await fired(signal);
    counts.held--;
  };
  const hold = () =>
    holdRequest('http://127.0.0.1:1/', stop.signal, request).catch(() => void counts.refused++);
  const show = (isShown: boolean): boolean =>
    Object.assign(document, { hidden: !isShown }).dispatchEvent(new Event('visibilitychange'));
  return { counts, stop, hold, show };
}

test.each([
  [true, 3],
  [false, 8],
])('of eight requests (in a page: %s), %i wait', async (isPage, held) => {
  const { counts, stop, hold } = scene(isPage);
  const all = Array.from({ length: 8 }, hold);
  await until('each request has its answer', () => counts.held + counts.refused === 8);
  expect(counts.held).toBe(held);
  stop.abort();
  await Promise.all(all);
});

test('a tab gives up its request when it is hidden, and gets a hint when it is shown', async () => {
  const { counts, hold, show } = scene(true);
  const visible = hold();
  await until('the request waits', () => counts.held === 1);
  show(false);
  await visible;
  const hidden = hold();
  show(true);
  await hidden;
  expect(counts).toEqual({ held: 0, refused: 0 });
});
