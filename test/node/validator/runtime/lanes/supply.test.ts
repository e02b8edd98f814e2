// Goal: a lane gets its stored items even if a peer gives wrong places or the store fails temporarily.
// If it cannot get them, it abstains with a single message.
// Method: the supply of one lane, with fake peers and an executor that simulates the store.
import { expect, test } from 'vitest';
import { immediate } from '../../../../../node/base/async.ts';
import type {
  Executor,
  Network,
  StoredPlace,
  SubtaskRun,
} from '../../../../../node/base/interfaces.ts';
import { allowedStores } from '../../../../../node/object-store/allowed.ts';
import { encodePlaces, placesAnswerCodec } from '../../../../../node/object-store/places.ts';
import { jobPlaces } from '../../../../../node/validator/runtime/lanes/item-locations.ts';
import { openSupply, supplyItems } from '../../../../../node/validator/runtime/lanes/supply.ts';
import { hash } from '../../../../../protocol/crypto/hash.ts';
import { blobCid } from '../../../../../protocol/merkle/blob.ts';
import type { Duty } from '../../../../../protocol/replica/effect.ts';
import { openMemoryBlobs } from '../../../../support/storage/memory-blobs.ts';
import { openMemoryStore } from '../../../../support/storage/memory-store.ts';

const url = 's3://lake/a';
const signal = new AbortController().signal;
const at = (start: number, name = url): StoredPlace => ({
  ...{ url: name, start, bytes: 1 },
  ...{ plainBytes: null, head: new Uint8Array(0) },
});
const right = [at(0), at(1)];

/**
 * Runs two subtasks of one item each.
 * @param hints - The places that each peer gives, in the order of their answers. Null stands for a list
 * that no peer has.
 * @param failure - Returns why the store fails to deliver an item right now, or null if it delivers it.
 */
async function runLane(
  hints: readonly (readonly (StoredPlace | null)[] | null)[],
  failure: (item: number) => string | null = () => null,
) {
  const blobs = openMemoryBlobs({ quotaBytes: 1_000_000 });
  const answers: Uint8Array[] = [];
  for (const hint of hints) {
    const pages = await Promise.all([...encodePlaces(hint ?? [null])].map(blobs.put));
    const list = await blobs.putList(pages);
    const places = hint === null ? list.with(-1, list.at(-1)! ^ 1) : list;
    answers.push(placesAnswerCodec.encode({ isOrigin: true, places, failure: null }));
  }
  const network: Partial<Network> = {
    peers: () => hints.map((_, peer) => `${peer}`),
    // Count event loop turns, because timers of different lengths can fire in any order under load.
    request: async (peer) => {
      for (let turn = 0; turn <= Number(peer); turn++) await immediate();
      return answers[Number(peer)]!;
    },
  };
  const told: string[] = [];
  const jobs = jobPlaces(openMemoryStore(), network as Network, ({ code }) => told.push(code));
  const executor = {
    runSubtask: async ({ items: [source], turn }: SubtaskRun) => {
      const isRight = source!.kind === 'stored' && source!.place.start === Number(turn);
      const reason = isRight ? failure(Number(turn)) : 'OBJECT_CHANGED';
      if (reason === null) return { kind: 'done' };
      return { kind: 'local', class: 'unavailable', reason: `${reason} ${url}: so it is` };
    },
  } as unknown as Executor;
  const job = { submitter: hash('dev', 'account'), input: { kind: 'list', items: 2 } };
  const duty = {
    job: hash('dev', 'job'),
    fetchTimeoutMs: 60_000,
    signed: { job },
  } as unknown as Duty;
  const stores = await allowedStores([{ prefix: 's3://lake/', endpoint: 'http://127.0.0.1' }], '.');
  const fetch = async (cid: Uint8Array): Promise<void> => {
    if (!(await blobs.has(cid))) throw new Error('nobody has it');
  };
  const parts = { blobs, executor, fetch, places: { jobs, stores } };
  const cids = { count: 2, entry: (item: number) => blobCid(Uint8Array.of(item)) };
  const lane = { cids, subtasks: 2, rangeOf: (first: number) => ({ first, end: first + 1 }) };
  const supply = supplyItems(duty, parts, openSupply(duty, parts, signal), lane, signal);
  const run = async (subtask: number) => {
    const given = { items: await supply.sources(subtask), turn: `${subtask}` };
    return (await supply.executor.runSubtask(given as SubtaskRun, signal)).kind;
  };
  const ended = await run(0)
    .then(async (first) => `${first} ${await run(1)}`)
    .catch(({ reason }) => reason);
  const kept = placesAnswerCodec.encode({
    ...(await jobs.known(duty.job)),
    isOrigin: true,
    failure: null,
  });
  return { ended, told, passesOn: answers.findIndex((one) => Buffer.from(one).equals(kept)) };
}

test.each([
  ['other ranges', [at(5), at(6)], ['OBJECT_CHANGED']],
  ['one wrong range', [at(0), at(6)], ['OBJECT_CHANGED']],
  ['another bucket', [at(0, 's3://pond/a'), at(1, 's3://pond/a')], ['OBJECT_NOT_ALLOWED']],
  ['no places', [null, null], []],
  ['too few places', [at(0)], []],
  ['a list that nobody has', null, []],
])(
  'a first hint with %s is replaced by the correct one, which is forwarded',
  async (_, wrong, told) => {
    expect(await runLane([wrong, right])).toEqual({ ended: 'done done', told, passesOn: 1 });
  },
);

test('a lane abstains if all hints are wrong, or if too many wrong ones come first', async () => {
  const wrong = Array.from({ length: 8 }, (_, hint) => [at(5 + hint), at(6)]);
  expect((await runLane([...wrong.slice(1), right])).ended).toBe('done done');
  for (const hints of [wrong.slice(0, 2), [...wrong, right]])
    expect(await runLane(hints)).toMatchObject({ ended: 'unavailable', told: ['OBJECT_CHANGED'] });
});

test('credentials that expire mid-lane are retried, but not a changed object or a first denial', async () => {
  const once = (failing: number, code: string) => {
    let left = 1;
    return runLane([right], (item) => (item === failing && left-- > 0 ? code : null));
  };
  expect(await once(1, 'OBJECT_DENIED')).toMatchObject({ ended: 'done done', told: [] });
  for (const [item, code] of [
    [1, 'OBJECT_CHANGED'],
    [0, 'OBJECT_DENIED'],
  ] as const)
    expect(await once(item, code)).toMatchObject({ ended: 'unavailable', told: [code] });
});
