// Goal: a peer trusts a result only if it covers the peer's own cut, a machine gives cuts a single
// order, and the commands explain their errors.
// Method: run four real processes with real programs and peers. One writer attaches
// receipts to the wrong results.
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { bundledProgram } from '../../../node/authoring/load-program.ts';
import { collectionCommands } from '../../../node/cli/collection/collection.ts';
import { folderCommands } from '../../../node/cli/collection/folder.ts';
import { collectionCut, collectionProve } from '../../../node/cli/collection/prove.ts';
import { openAccount } from '../../../node/client/index.ts';
import { latest, putBlob, webSocket } from '../../../node/extras/collections/index.ts';
import {
  guessResult,
  machineOrder,
  program,
  prove,
  provedResults,
} from '../../../node/extras/collections/prove.ts';
import { makeCut, readCuts } from '../../../node/extras/collections/react.ts';
import { keepDraft } from '../../../protocol/collections/verbs.ts';
import {
  checkpointOf,
  devPolicy,
  devTrust as trust,
} from '../../../protocol/receipt/trust/trust.ts';
import { anwansi, newPlace, packageRoot } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { meet, testPeer } from '../../support/network/collection-peers.ts';
import { type Fleet, startFleet } from '../../support/nodes/process-network.ts';

const place = newPlace();
const [mean, words] = ['mean', 'wordcount'].map(
  (name) => new Uint8Array(readFileSync(bundledProgram(name))),
);
const parsed = (result: Uint8Array) => JSON.parse(new TextDecoder().decode(result));
const command = (line: string, directory = 'a') =>
  runWords(
    [...collectionCommands, collectionCut, collectionProve, ...folderCommands],
    [...line.split(' '), '--data-dir', directory],
    {
      directory: place.directory,
    },
  );

let fleet: Fleet;
beforeAll(async () => {
  fleet = await startFleet(4, { started: [1, 2, 3] });
  await command('collection new served', fleet.machines[0]!.directory);
  Object.assign(process.env, { ANWANSI_COLLECTIONS_SERVE: 'true', ANWANSI_COLLECTIONS_PORT: '0' });
  await fleet.start(0).finally(() => {
    delete process.env.ANWANSI_COLLECTIONS_SERVE;
    delete process.env.ANWANSI_COLLECTIONS_PORT;
  });
});
afterAll(async () => {
  await fleet.remove();
  place.remove();
});

test('a result is valid only for its cut, program and parameters, and merges with later entries', async () => {
  const peers = [testPeer(), testPeer()];
  const order = await peers[0]!.publicKey();
  const [a, b] = peers.map((peer) => peer.collection('readings', latest, { order }));
  const node = fleet.client(1);
  await expect(prove(a!, { program: mean! }, { node })).rejects.toThrow(/no values/);
  await Promise.all([1, 2, 3].map((at) => b!.put(`${at}`, { room: 'a,\n"b"', t: at, u: 9 })));
  await meet(peers, a!, b!);
  const job = { program: mean!, params: { column: 't' } };
  const { receipt, params, cut } = await prove(a!, job, { node });
  await b!.put('4', { t: 10 });
  await meet(peers, a!, b!);
  const [proved] = await provedResults(b!, { trust, programs: [mean!] });
  expect(proved).toMatchObject({ cut, since: ['4'], final: true });
  expect(parsed(proved!.result)).toMatchObject({ count: 3, sum: 6 });
  const { map, merge, render, accepts } = program(mean!, { column: 1 });
  expect([map('1\n'), Uint8Array.of(255)].map(accepts!)).toEqual([true, false]);
  const whole = render([...proved!.values, map('10\n')].reduce(merge));
  expect(parsed(whole).sum).toBe(16);
  expect(whole).toEqual((await guessResult(b!, job)).result);
  expect(await provedResults(b!, { trust, programs: [words!] })).toEqual([]);

  await makeCut(a!);
  const id = await putBlob(a!, receipt);
  const damaged = await putBlob(a!, receipt.with(300, receipt[300]! ^ 1));
  const claim = (number: number, value: unknown) =>
    a!.replicator.write(keepDraft(`$result/${number}`, JSON.stringify(value)));
  await claim(cut + 1, { params, receipt: id });
  await claim(cut, { params: '{"column":"u"}', receipt: id });
  for (const other of [damaged, 'x', 7]) await claim(cut + 1, { params, receipt: other });
  await claim(cut + 1, null);
  expect(await provedResults(a!, { trust, programs: [mean!] })).toMatchObject([{ cut, params }]);
  expect(
    await provedResults(a!, {
      trust: { ...trust, policy: { ...trust.policy, tiers: [] } },
      programs: [mean!],
    }),
  ).toEqual([]);
});

test('a machine gives a single order to cuts that two peers made independently', async () => {
  cpSync(join(packageRoot, 'programs/machines/sequencer'), join(place.directory, 'sequencer'), {
    recursive: true,
  });
  for (const verb of ['build', 'test']) {
    const { exitCode, err } = await anwansi(['program', verb, './sequencer'], { place });
    expect(exitCode, err).toBe(0);
  }
  const node = fleet.client(2);
  const account = await openAccount({ node });
  const address = await account.create(
    'sequencer',
    readFileSync(join(place.directory, 'sequencer/sequencer.wasm')),
  );
  const order = `machine:${(await node.status()).network}:${address}`;
  const sequencer = machineOrder(trust, { node, account, name: 'sequencer' });
  const peers = [testPeer(), testPeer()];
  const [a, b] = peers.map((peer) => peer.collection('shared', latest, { order }));
  await Promise.all([a!.put('a', 1), b!.put('b', 2)]);
  await makeCut(a!, sequencer);
  await expect(makeCut(b!, sequencer)).rejects.toMatchObject({ code: 'COLLECTION_BLOB_MISSING' });
  await meet(peers, a!, b!);
  await makeCut(b!, sequencer);
  // The proof of cut 1 is not valid for cut 3.
  await b!.replicator.write(keepDraft('$cut/3', (await b!.replicator.read('$cut/1'))[0]!.value));
  await meet(peers, a!, b!);
  const cuts = await readCuts(a!, machineOrder(trust));
  expect(cuts.map(({ entries }) => entries.map(({ key }) => key))).toEqual([['a'], ['b']]);

  const genesis = { ...fleet.layout.genesis, timeMs: 1 };
  const stranger = machineOrder(checkpointOf(genesis, devPolicy));
  await expect(readCuts(a!, stranger)).rejects.toThrow(/cut 1 cannot be verified/);

  const api = `--api ${node.url}`;
  await command(`collection new ordered --machine sequencer ${api}`);
  await command('collection put ordered k 5');
  expect((await command(`collection cut ordered ${api}`)).out).toBe('cut 1 has 1 entry\n');
  expect((await command(`collection prove ordered --program mean ${api}`)).out).toContain(
    '"sum":5,',
  );
  expect((await command('collection show ordered')).out).toContain('cannot tell');
  expect((await command('collection show ordered --trust dev')).out).toContain('"sum":5,');
});

test('a validator replicates the collections of its data directory', async () => {
  const peer = testPeer();
  peer.connect(webSocket(/collections (ws:\S+)/.exec(fleet.log(0))![1]!));
  const served = await peer.join('served', latest);
  await served.put('k\u001b[2J', 'v');
  await served.stored(1);
  const { out } = await command('collection get served', fleet.machines[0]!.directory);
  expect(out).toBe('k\\u001b[2J  "v"\n');
});

test.each([
  ['collection new todos', 2, 'already'],
  ['collection new a/b', 2, 'COLLECTION_DEFINITION'],
  ['collection new other --writers 12', 2, 'COLLECTION_DEFINITION'],
  ['collection get todo', 3, 'did you mean todos?'],
  ['collection get todos none', 3, 'COLLECTION_NO_VALUE'],
  ['collection put todos k {done}', 2, 'not JSON'],
  ['collection put todos k 12345678901234567890', 2, 'rounded'],
  ['collection put todos k text', 2, 'algebra sum'],
  ['collection get todos --program mean --params {', 2, 'PARAMETERS_NOT_JSON'],
  ['collection grant todos me', 2, 'public key'],
  ['collection cut todos', 7, 'without an order'],
  ['collection sync todos --peer example', 6, 'not a URL'],
  ['collection serve --host 0.0.0.0', 2, 'needs a token'],
  ['folder sync .', 2, 'secret keys'],
  ['folder sync todos', 2, 'holds no folder'],
])('%s exits with %i', async (line, exitCode, told) => {
  await command('collection new todos --algebra sum --order none');
  const { err, ...ended } = await command(line);
  expect([ended.exitCode, err]).toEqual([exitCode, expect.stringContaining(told)]);
});
