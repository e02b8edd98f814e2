// Goal: the networks of releases 0.4 to 0.7 continue with their tables, programs, approvals, tickets, ids,
// journals, mirrors and tokens. Today's clients work with their installed programs, of runtimes 1 and 2.
// Method: start the current code on the stored files, with the clock set to shortly after they were made, and
// replay the commands that were recorded with the release. The tests of one network run in order.
// Needs: postgres
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { createClient } from '../../node/client/http/http.ts';
import { devAccount, openTable } from '../../node/client/index.ts';
import type { TransitionSplit } from '../../node/client/split/shapes.ts';
import { createLibp2pNetwork } from '../../node/validator/network/network.ts';
import { freePort } from '../../node/validator/operator/dev-network.ts';
import { accept } from '../../protocol/errors.ts';
import { parseTrust } from '../../protocol/receipt/trust/trust.ts';
import { defaultRules } from '../../protocol/versions.ts';
import { type Round, runRound } from '../fixtures/release-0.7/shop/back-end.ts';
import definition from '../fixtures/release-0.7/shop/source/program.ts';
import { type Answer, changed, codeOf, dataOf } from '../support/released/released.ts';
import { useFixture } from '../support/released/stored-fixture.ts';
import { lacksPostgres, startPostgres } from '../support/tables/postgres.ts';
import { until } from '../support/until.ts';

type Answers = {
  /** The commands that continued the network, in their order. */
  readonly resumed: Readonly<Record<string, Answer>>;
  /** What the mirror proved for each version from 1 on. */
  readonly history: readonly Answer[];
  /** What a contract got from each attestation. */
  readonly attested: Readonly<Record<string, { readonly result: Record<string, unknown> }>>;
  /** What the back end saw after those commands, in one round after another. */
  readonly rounds: readonly Round[];
};

/** Resumes a network, and replays its commands. `was` has their recorded answers, and `is` the current ones. */
function useResumed(name: string, ...skipped: string[]) {
  const fixture = useFixture<Answers>(name);
  const was = fixture.answers.resumed;
  const is: Record<string, Answer> = {};
  const network = { api: '' };
  beforeAll(async () => {
    network.api = (await fixture.resume()).api!;
    for (const [command, recorded] of Object.entries(was))
      if (!skipped.includes(command)) is[command] = await fixture.replay(recorded);
  });
  /** Checks that a command reports the same version and root as with the release, and these fields. */
  function expectAsReleased(command: string, fields: object): void {
    const { version, root } = dataOf(was[command]!);
    expect(dataOf(is[command]!), command).toMatchObject({ version, root, ...fields });
  }
  async function expectMirrorContinues(): Promise<void> {
    const { history } = fixture.answers;
    expect(dataOf(is.mirror!)).toMatchObject({ version: history.length });
    for (const read of history) expect(changed(read, await fixture.ask(read.words))).toEqual([]);
  }
  return { ...fixture, network, was, is, expectAsReleased, expectMirrorContinues };
}

describe('release-0.4', () => {
  // Attesting the query would repeat the check of its ids, in a new process for each validator.
  const { answers, was, is } = useResumed('release-0.4', 'attestQuery');

  test('applies each interrupted batch exactly once, and again only without its ticket', () => {
    const expected = [
      ['order', true, 4],
      ['bulk', true, 5],
      ['unsent', false, 6],
      ['repeated', false, 7],
    ] as const;
    for (const [name, resumed, version] of expected)
      expect(dataOf(is[name]!), name).toMatchObject({
        resumed,
        version,
        root: dataOf(was[name]!).root,
      });
    expect(dataOf(is.audit!)).toMatchObject({ verdict: 'verified' });
  });

  test('counts the pending approval for its change, and for no other', () => {
    expect(dataOf(is.otherChange!)).toMatchObject({
      approvalPending: true,
      pending: [{ needed: 1 }, { needed: 1 }],
    });
    const { writers, control } = dataOf(was.approval!);
    expect(dataOf(is.approval!)).toMatchObject({ writers, control, approvals: [] });
  });

  test('lets only the program change the sealed table', () => {
    expect(dataOf(is.sealedOrder!)).toMatchObject({
      version: 2,
      root: dataOf(was.sealedOrder!).root,
    });
    expect(codeOf(is.sealedChange!)).toBe('TABLE_SEALED');
  });

  test('computes and signs the ids that a contract has pinned', () => {
    const { result } = answers.attested['payout.attestation']!;
    const { question, params, data } = result;
    expect(dataOf(is.ids!).ids).toEqual({ question, params, data });
    expect(dataOf(is.attestRow!).result).toEqual(answers.attested['sealed.attestation']!.result);
    expect(dataOf(is.attestRow!).result).not.toMatchObject({ question });
  });
});

describe('the closed network of release-0.4', () => {
  const { path, run, serve, setClockAfter } = useFixture('release-0.4', 'net');
  const textOf = (name: string): string => readFileSync(path('closed', name), 'utf8');

  test('continues with its table and its tokens, and refuses an outsider', async () => {
    setClockAfter('closed');
    const apis: string[] = [];
    const addresses: string[] = [];
    for (const seat of [0, 1, 2]) {
      const address = `/ip4/127.0.0.1/tcp/${await freePort()}`;
      const apiPort = await freePort();
      const ports = `--listen ${address} --api-port ${apiPort} --metrics-port 0 --log-level error`;
      const peers = addresses.map((peer) => `--peer ${peer}`).join(' ');
      onTestFinished((await serve(`node start --data-dir closed/${seat} ${ports} ${peers}`)).close);
      addresses.push(address);
      apis.push(`http://127.0.0.1:${apiPort}`);
    }
    const node = createClient({ url: apis[0]!, token: textOf('readers.token').trim() });
    await until('it has switched', async () => (await node.status()).rules === defaultRules);
    const account = `--api ${apis[0]} --key-file closed/jobs.key --trust closed/trust.json`;
    const bank = (line: string, token: string) =>
      run(`table ${line} ${account} --token-file closed/${token}.token`);
    const applied = await bank('apply bank day.jsonl --refusals refused.jsonl', 'analysts');
    expect(applied).toMatchObject({ version: 2 });
    expect(await bank('get bank acct-2', 'readers')).toMatchObject({ value: { cents: 2_500 } });

    const statusOf = async (
      token: string | null,
      method: string,
      path: string,
    ): Promise<number> => {
      const headers =
        token === null ? {} : { authorization: `Bearer ${textOf(`${token}.token`).trim()}` };
      return (await fetch(`${apis[0]}/v1/${path}`, { method, headers })).status;
    };
    expect(await statusOf('readers', 'GET', 'status')).toBe(200);
    expect(await statusOf('readers', 'POST', 'transactions')).toBe(403);
    expect(await statusOf('revoked', 'GET', 'status')).toBe(401);
    expect(await statusOf(null, 'GET', 'status')).toBe(401);

    const outsider = await createLibp2pNetwork({
      network: parseTrust(textOf('trust.json')).network,
      privateKeySeed: new Uint8Array(32).fill(1),
      log: () => undefined,
    });
    onTestFinished(outsider.stop);
    await outsider.start({
      judge: () => accept,
      heard: () => undefined,
      answer: async (_, body) => body,
    });
    await outsider.dial(addresses[0]!);
    await until(
      'the dial ends',
      () =>
        outsider.peers().length > 0 ||
        outsider.unreachable().some(({ reason }) => reason !== 'not dialed yet'),
    );
    expect(outsider.unreachable()).toMatchObject([
      { reason: expect.stringContaining('runs a closed network') },
    ]);
  });
});

describe('release-0.5', () => {
  const { path, ask, run, answers, was, is, expectAsReleased, expectMirrorContinues } =
    useResumed('release-0.5');

  test('returns the outcome of a write with an id, and refuses that id for other messages', () => {
    expectAsReleased('sameId', { repeated: true });
    expect(codeOf(is.reusedId!)).toBe('TABLE_ID_REUSED');
  });

  test('finds the ticket of each interrupted batch, and treats a later command as a new request', () => {
    expectAsReleased('order', { resumed: true });
    expectAsReleased('expecting', { resumed: true });
    expect(codeOf(is.outdated!)).toBe('TABLE_VERSION');
  });

  test('serves the feed of the versions that the release made', () => {
    const eventsOf = ({ documents }: Answer) => documents.slice(0, -1);
    const events = eventsOf(was.journal!);
    expect(changed(events, eventsOf(is.journal!))).toEqual([]);
    expect(eventsOf(is.journal!)).toHaveLength(events.length);
    expect(changed(events, eventsOf(is.journal!).slice(1))).not.toEqual([]);
  });

  test('continues the mirror, which then proves every version', expectMirrorContinues);

  // It needs Debian's package postgresql.
  test.skipIf(lacksPostgres)('continues the PostgreSQL mirror, unless it was changed', async () => {
    const { url, remove } = await startPostgres();
    onTestFinished(remove);
    const psql = (...words: string[]) =>
      execFileSync('psql', ['-v', 'ON_ERROR_STOP=1', ...words, url]);
    psql('--file', path('bank.sql'));
    const mirror = `table mirror bank ${url} --once --api {api}`;
    expect(await run(mirror)).toMatchObject({ version: answers.history.length });
    for (const { words, documents } of answers.history) {
      const read = await ask(words.with(words.indexOf('bank.db'), url));
      expect(changed(documents, read.documents)).toEqual([]);
    }
    psql('--command', `update bank_rows set value = '{"cents":9}'`);
    expect(codeOf(await ask(mirror))).toBe('MIRROR_DAMAGED');
  });

  test('reads and changes the pages that are stored as differences', () => {
    expectAsReleased('wideBefore', { rows: 2_000 });
    expectAsReleased('wideChange', { rows: 2_000 });
  });

  test('runs the built ledger, which ignores a repeated transfer and settles a new one', () => {
    expectAsReleased('transfers', { refused: 0 });
    expectAsReleased('balance', { value: { balance: 2_530 } });
  });
});

describe('release-0.6', () => {
  const { was, is, expectAsReleased, expectMirrorContinues } = useResumed('release-0.6');

  test('recognizes the retry of a hidden field, and refuses its id for another variant', () => {
    expectAsReleased('sameId', { repeated: true });
    expect(codeOf(is.reusedId!)).toBe('TABLE_ID_REUSED');
  });

  test('finds the ticket of the interrupted batch, and treats a later command as a new request', () => {
    expectAsReleased('interrupted', { version: 5, resumed: true });
    expectAsReleased('again', { version: 6 });
  });

  test('reads an earlier version of the converted table', () => {
    expectAsReleased('earlier', { version: 4, value: { cents: 3_002 } });
  });

  test('serves the feed of the versions that the release made', () => {
    // The last version is new, and the last document is the summary.
    const events = was.journal!.documents.filter(
      (one) => 'version' in one && Number(one.version) < 6,
    );
    expect(changed(events, is.journal!.documents)).toEqual([]);
    expect(changed(events, is.journal!.documents.slice(1))).not.toEqual([]);
  });

  test('continues the mirror, which then proves every version', expectMirrorContinues);

  test('runs each request that the release signed once, and refuses an altered one', () => {
    const counted = { reply: { reply: 'counted' } };
    const replies = [{ reply: { repeated: true } }, counted, counted];
    const refusals = [{ line: 2, reason: expect.stringContaining('the signature is wrong') }];
    expectAsReleased('votes', { replies, refusals });
  });
});

describe('release-0.7', () => {
  const { answers, network, was, is, ask, run, path } = useResumed('release-0.7');
  const { rounds, history } = answers;

  /** Checks that the back end sees exactly what it saw with the release. */
  async function expectRound(number: number): Promise<void> {
    const shop = await openTable(definition, {
      node: createClient({ url: network.api }),
      trust: readFileSync(path('net/trust.json'), 'utf8'),
      table: 'shop',
      keys: devAccount(0),
    });
    onTestFinished(() => shop.$close());
    const saved = JSON.parse(readFileSync(path('saved.json'), 'utf8'));
    const round = await runRound(shop, saved, number);
    expect(round).toEqual(rounds[number]);
    expect(round.retries).toEqual([
      { repeated: true, reply: { left: 70 } },
      { repeated: false, refusal: 'id-reused' },
      { repeated: true, reply: { left: 93 } },
      { repeated: true, refusal: 'not-enough-money' },
    ]);
    expect(round.afterRetries).toEqual(round.before);
  }

  test('finds the ticket of the interrupted bulk operation, and the id of a payment', () => {
    expect(dataOf(is.interrupted!)).toMatchObject({ version: 13, batches: [{ resumed: true }] });
    expect(dataOf(is.sameId!)).toMatchObject({ reply: dataOf(was.sameId!).reply, repeated: true });
    expect(dataOf(is.query!).value).toBe(dataOf(was.query!).value);
  });

  test('runs the definition with Zod on its released rows', () => {
    expect(dataOf(is.zod!).reply).toEqual(dataOf(was.zod!).reply);
  });

  test('proves who computed each lane of the split transition', () => {
    const lanes = dataOf(is.lanes!);
    const { jobs } = lanes.split as TransitionSplit;
    expect(jobs[1]).toMatchObject({ step: 'run', verified: true, parts: 4, lanes: [{}, {}] });
    expect(changed(dataOf(was.lanes!), lanes)).toEqual([]);
  });

  test('the back end continues from its cursors, and no retry runs again', () => expectRound(0));

  test('the table moves from runtime 2 to a new build of its project, and keeps everything', async () => {
    const program = async () => (await run('table status shop --api {api}')).program;
    const before = await program();
    await run('table deploy shop --program projects/shop --api {api}');
    expect(await program()).not.toBe(before);
    await expectRound(1);
  });

  test('continues the mirror, which then proves released versions and the latest one', async () => {
    const { version } = await run('table mirror shop shop.db --once --api {api}');
    for (const read of [history[1]!, ...history.slice(-2)])
      expect(changed(read, await ask(read.words))).toEqual([]);
    const { words } = history[0]!;
    const readAt = (at: number) => ask(words.with(words.indexOf('--at') + 1, `${at}`));
    const { value } = rounds[1]!.after.lists.byBranch.find(({ id }) => id === 'ama')!;
    expect(dataOf(await readAt(Number(version))).value).toEqual(value);
    expect(codeOf(await readAt(Number(version) + 1))).toBe('TABLE_VERSION_UNKNOWN');
  });
});
