// Goal: a delta rebuilds exactly its page from little more than the changed rows, and no answer can make
// a node accept another page.
// Method: seeded edits and arbitrary bytes; answers that are changed at every byte; a peer that refuses.
import { expect, test } from 'vitest';
import { answerBytesMax } from '../../../../../node/validator/network/requests/relay-quota.ts';
import {
  applyPageDelta,
  isDeltaOf,
  pageDelta,
} from '../../../../../node/validator/tables/legacy/page-delta.ts';
import {
  answerTableRequest,
  encodeDeltaRequest,
  readDeltaAnswer,
} from '../../../../../node/validator/tables/page-store/requests.ts';
import { sameBytes, utf8 } from '../../../../../protocol/bytes.ts';
import { zeroDigest as table } from '../../../../../protocol/crypto/hash.ts';
import { blobCid } from '../../../../../protocol/merkle/blob.ts';
import { chance } from '../../../../simulation/random.ts';

const row = (key: number | string, cents = 50): string => `["k${key}",{"cents":${cents}}]\n`;
const rows = Array.from({ length: 60 }, (_, at) => row(100 + at));
const named = (lines: readonly string[]) => {
  const bytes = utf8(lines.join(''));
  return { cid: blobCid(bytes), bytes };
};
const base = named(rows);
const page = named(rows.with(7, row(107, 1)));

test('a delta has only the changed rows, and six bytes for each change', () => {
  const random = chance(1, 'pages');
  for (let run = 0; run < 100; run++) {
    let allowed = 6;
    const next = rows.map((line, at) => {
      if (random.below(8) > 0) return line;
      const added = ['', row(100 + at, random.below(99)), row(`${100 + at}é`)][random.below(3)]!;
      allowed += 6 + utf8(added).length;
      return added.includes('é') ? line + added : added;
    });
    const bytes = utf8(next.join(''));
    const delta = pageDelta(base.bytes, bytes)!;
    expect(delta.length).toBeLessThanOrEqual(allowed);
    expect(sameBytes(applyPageDelta(base.bytes, delta)!, bytes)).toBe(true);
  }
});

test('unsorted lines and full pages are rebuilt exactly', () => {
  const random = chance(2, 'pages');
  const pieces = ['\n', 'a', 'long enough to copy\n', 'long enough to skip\n'];
  const any = () =>
    utf8(Array.from({ length: random.below(9) }, () => pieces[random.below(4)]).join(''));
  const full = utf8('1234567\n'.repeat(8_192));
  const pairs = [
    [full, full],
    [full, full.with(65_534, 0)],
    ...Array.from({ length: 500 }, () => [any(), any()]),
  ];
  const results = pairs.flatMap(([from, to]) => {
    const delta = pageDelta(from!, to!);
    return delta === null ? [] : sameBytes(applyPageDelta(from!, delta)!, to!);
  });
  expect(results.length).toBeGreaterThan(50);
  expect(results).not.toContain(false);
});

test('a delta is accepted only for its own page', () => {
  const delta = pageDelta(base.bytes, page.bytes)!;
  expect(isDeltaOf(page.bytes, base.bytes, delta)).toBe(true);
  expect(isDeltaOf(page.bytes.with(9, 0), base.bytes, delta)).toBe(false);
  expect(isDeltaOf(page.bytes, base.bytes, delta.subarray(0, -1))).toBe(false);
});

test('a delta cannot read outside its base or grow beyond a page', () => {
  const copies = (count: number) =>
    Uint8Array.from(new Array(count).fill([0, 0, 4, 0, 0, 0]).flat());
  expect(applyPageDelta(base.bytes, copies(64))).toHaveLength(65_536);
  for (const delta of [copies(65), [0], [255, 0, 0, 1, 0, 0], [0, 0, 0, 0, 0, 2, 1]])
    expect(applyPageDelta(base.bytes, Uint8Array.from(delta))).toBeNull();
});

function answer(body: Uint8Array, stored = [base, page]): Promise<Uint8Array> {
  const read = async (_: Uint8Array, cids: readonly Uint8Array[]) =>
    cids.map((cid) => stored.find((one) => sameBytes(one.cid, cid))?.bytes ?? null);
  return answerTableRequest({ has: () => true, read }, () => new Uint8Array(0), body);
}
const request = (count: number): Uint8Array =>
  encodeDeltaRequest(table, new Array(count).fill(page.cid), new Array(count).fill(base));

test('a changed or truncated answer is rejected, and so is a delta without a base', async () => {
  const read = (bytes: Uint8Array) => readDeltaAnswer([page.cid], [base], bytes);
  const honest = await answer(request(1));
  expect(honest.length).toBeLessThan(50);
  expect(read(honest)).toEqual([page.bytes]);
  expect(read(await answer(request(1), [page]))).toEqual([page.bytes]);
  expect(read(await answer(request(1), [base]))).toEqual([null]);
  expect(readDeltaAnswer([page.cid], [null], honest)).toBeNull();
  for (const [at, byte] of honest.entries())
    for (const bad of [honest.subarray(0, at), honest.with(at, byte ^ 1), honest.with(at, ~byte)])
      expect(read(bad)).toBeNull();
});

test('a request has 1 to 24 pairs of digests, and a relay reserves room for each page', async () => {
  for (const body of [request(0), request(25), request(2).subarray(0, -32), Uint8Array.of(6)])
    await expect(answer(body)).rejects.toMatchObject({ code: 'CODEC_SHAPE' });
  expect(answerBytesMax('blob', request(3))).toBe(1_024 + 3 * 256 * 1_024);
});
