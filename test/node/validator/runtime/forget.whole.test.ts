// Goal: only a job's submitter can have it deleted, an open job is kept, and no confirmation can be forged.
// Method: the parts of a node that deletion uses, with a peer whose answers the test changes.
import { expect, onTestFinished, test } from 'vitest';
import { forgetCodec, signedReports, signForget } from '../../../../node/api-schema/forget-view.ts';
import { nativeKeys, nativeSuite } from '../../../../node/base/crypto.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../../node/base/temporary.ts';
import { answerForget, forgetEverywhere } from '../../../../node/validator/runtime/forget.ts';
import { createJobData } from '../../../../node/validator/runtime/job-data.ts';
import { isJobActive, type NodeDeps } from '../../../../node/validator/runtime/resources.ts';
import { openBlobStore } from '../../../../node/validator/storage/blobs/blobs.ts';
import { hex, utf8 } from '../../../../protocol/bytes.ts';
import { devAccount, devSeat, devSeatSeed } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';
import { openMemoryStore } from '../../../support/storage/memory-store.ts';

reachEveryLine('network', linesElsewhere('network', [[110, 110]]));

const network = new Uint8Array(32).fill(1);
const id = new Uint8Array(32).fill(2);
const owner = devAccount(0);
const honest = () => signForget([id], owner, network);

async function nodeOf(seat: number, more: object = {}): Promise<NodeDeps> {
  const directory = temporaryFolder('forget');
  onTestFinished(() => removeTemporaryFolder(directory));
  const blobs = await openBlobStore({ directory, quotaBytes: 1_000, isTemporary: true });
  const store = openMemoryStore();
  const jobData = createJobData(store, blobs);
  const parts = {
    store,
    blobs,
    jobData,
    openJobs: new Set(),
    pending: new Map(),
    network: { peers: () => [] },
    rules: { network, suite: nativeSuite },
    options: { keys: nativeKeys(devSeatSeed(seat)) },
    ...more,
  } as unknown as NodeDeps;
  const nothing = async () => {};
  await jobData.restore({
    keepMs: undefined,
    isOpen: (job) => isJobActive(parts, job),
    release: nothing,
    expired: nothing,
    failed: nothing,
  });
  await jobData.note({ kind: 'job', id, submitter: owner.publicKey }, [
    await blobs.put(utf8('secret')),
  ]);
  return parts;
}

const changed = (request: Uint8Array, fields: object) =>
  forgetCodec.encode({ ...forgetCodec.decode(request), ...fields });

test.each([
  ['another account', await signForget([id], devAccount(1), network)],
  [
    'a claimed submitter',
    changed(await signForget([id], devAccount(1), network), { submitter: owner.publicKey }),
  ],
  [
    'a signature for another job',
    changed(await signForget([network], owner, network), { jobs: [id] }),
  ],
  ['a signature for another network', await signForget([id], owner, id)],
])('%s deletes nothing', async (_, request) => {
  const node = await nodeOf(0);
  await expect(answerForget(node, request)).rejects.toMatchObject({ code: 'JOB_OTHER_SUBMITTER' });
  expect(node.blobs.bytes()).toBe(6);
  await answerForget(node, await honest());
  expect(node.blobs.bytes()).toBe(0);
});

test.each([
  ['job-open', { openJobs: new Set([hex(id)]) }, 6],
  ['workers', { fleet: { clearCaches: () => {}, areCachesClear: async () => false } }, 0],
])('a node reports %s instead of confirming', async (state, more, bytes) => {
  const node = await nodeOf(0, more);
  expect((await forgetEverywhere(node, await honest(), [devSeat(0)], [])).nodes).toMatchObject([
    { state },
  ]);
  expect(node.blobs.bytes()).toBe(bytes);
});

test.each<[string, string, (peer: NodeDeps, request: Uint8Array) => Promise<Uint8Array>]>([
  ['its own', 'confirmed', answerForget],
  ['an earlier', 'no-answer', async (peer) => answerForget(peer, await honest())],
  [
    'a changed',
    'no-answer',
    async (peer, request) => Uint8Array.of(...(await answerForget(peer, request)), 32),
  ],
  ["an outsider's", 'no-answer', async (_, request) => answerForget(await nodeOf(5), request)],
])('a peer with %s report counts as %s', async (_, state, answer) => {
  const peer = await nodeOf(1);
  const request = (_peer: string, _protocol: string, body: Uint8Array) => answer(peer, body);
  const node = await nodeOf(0, { network: { peers: () => ['peer'], request } });
  const { nodes } = await forgetEverywhere(node, await honest(), [0, 1].map(devSeat), []);
  expect(nodes).toMatchObject([{ state: 'confirmed', deletedBytes: 6 }, { state }]);
});

test('a node with blobs of unknown origin does not confirm a job that it does not know', async () => {
  const node = await nodeOf(0);
  const state = async () =>
    (await forgetEverywhere(node, await signForget([network], owner, network), [], [])).nodes[0]!
      .state;
  expect(await state()).toBe('confirmed');
  const jobData = createJobData(Object.assign(node.store, openMemoryStore()), node.blobs);
  await jobData.restore({} as never);
  expect(await state()).toBe('no-record');
});

test('a client believes only what each validator has signed for its request', async () => {
  const request = await honest();
  const { nodes } = await forgetEverywhere(await nodeOf(0), request, [0, 1].map(devSeat), []);
  const [own, silent] = nodes;
  const seen = (node: object, asked = request) =>
    signedReports({ nodes: [node as never] }, asked, network).nodes[0]!;
  expect(seen({ ...own, deletedBytes: 99 })).toEqual({
    ...own,
    state: 'confirmed',
    deletedBytes: 6,
  });
  expect(seen(own!, await honest()).state).toBe('no-answer');
  for (const lie of [{}, { signed: own!.signed }, { key: null }])
    expect(seen({ ...silent, state: 'confirmed', ...lie }).state).toBe('no-answer');
});
