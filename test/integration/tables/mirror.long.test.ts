// Goal: mirrors in both databases equal a model while they, their node and the database are killed.
// A firm proves an old balance after its whole network has stopped.
// Method: real processes on a closed network, and a PostgreSQL server that the test starts.
// Needs: postgres
import { execFileSync } from 'node:child_process';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { poll, wait } from '../../../node/base/async.ts';
import { openTables } from '../../../node/client/index.ts';
import { type MirrorDatabase, openDatabase } from '../../../node/mirror/database.ts';
import { portableKeys } from '../../../protocol/index.ts';
import { packageRoot, type Started, startAnwansi } from '../../support/cli/anwansi-process.ts';
import { founders, newConsortium } from '../../support/nodes/consortium.ts';
import { checkMirror, oddKeys, startHistory, stepKinds } from '../../support/tables/history.ts';
import { lacksPostgres, postgresPassword, startPostgres } from '../../support/tables/postgres.ts';
import { until } from '../../support/until.ts';

const seed = Number(process.env.SEED ?? 1);
/** A mirror that is killed every few seconds advances only when it happens to survive its start. */
const stallMsMax = 900_000;

// It needs Debian's package postgresql.
describe.skipIf(lacksPostgres)('on a closed network', () => {
  const { place, firms, path, client, cli, json, init, start, stop, advances, found, remove } =
    newConsortium();
  const key = '--key-file jobs.key';
  const running = new Set<Started>();
  let postgres: Awaited<ReturnType<typeof startPostgres>>;
  let targets: string[];

  const startMirror = (table: string, target: string, ...more: string[]): Started => {
    const environment = {
      ANWANSI_DATA_DIR: path('mirror'),
      ANWANSI_API: `http://127.0.0.1:${firms.a!.apiPort}`,
    };
    const started = startAnwansi(
      [
        'table',
        'mirror',
        table,
        target,
        ...key.split(' '),
        '--token-file',
        'mirror.token',
        '--trust',
        'trust.json',
        ...more,
      ],
      { place, environment },
    );
    running.add(started);
    return started;
  };
  const inDatabase = async <T>(
    target: string,
    work: (database: MirrorDatabase) => Promise<T>,
  ): Promise<T> => {
    const database = await openDatabase(target, 'write');
    return work(database).finally(database.close);
  };
  /** Waits for as long as the mirror advances. */
  const reaches = async (target: string, name: string, version: number): Promise<void> => {
    const sql = 'select version from anwansi_mirrors where name = ?';
    const query = (database: MirrorDatabase) => database.query<{ version: number }>(sql, [name]);
    let reached = -1;
    const laterVersion = async (): Promise<number | undefined> => {
      const [entry] = await inDatabase(target, query).catch(() => []);
      return entry !== undefined && entry.version > reached ? entry.version : undefined;
    };
    while (reached < version) {
      // Each look opens a connection, so frequent ones would take processor time from the mirror.
      const later = await poll(laterVersion, { intervalMs: 500, timeoutMs: stallMsMax });
      if (later === undefined) break;
      reached = later;
    }
    expect(reached, `the version of the mirror of ${name}`).toBe(version);
  };
  const account = () =>
    openTables({
      node: client('b'),
      keys: portableKeys(Buffer.from(readFileSync(path('jobs.key'), 'utf8').trim(), 'hex')),
    });

  beforeAll(async () => {
    postgres = await startPostgres();
    targets = [path('bank.db'), postgres.url];
    await found('--closed --epoch 15s');
    await Promise.all(founders.map((name) => start(name)));
    await advances(...founders);
    writeFileSync(path('mirror.token'), (await cli('a', 'node token mirror --scope read')).out, {
      mode: 0o600,
    });
  });
  afterAll(async () => {
    for (const { child } of running) child.kill('SIGKILL');
    await Promise.all([remove(), postgres?.remove()]);
  });

  test('a mirror starts, and a wrong password is not shown', async () => {
    for (const file of ['accounts.csv', 'transfers.jsonl'])
      cpSync(join(packageRoot, 'programs/tables/bank', file), path(file));
    await cli('a', `table create bank --from accounts.csv --key id ${key}`);
    await cli('a', `table apply bank transfers.jsonl --refusals refused.jsonl ${key}`);
    await cli('a', `table mirror bank ${postgres.url} --since 1 --once ${key}`);
    const wrong = await cli('a', `table mirror bank ${postgres.url.replace('@', 'x@')} ${key}`, 2);
    expect(wrong.err).toMatch(/^(?!.*s3cret).*password authentication failed/s);
  });

  test('killed mirrors, a restarted node and a crashed database change nothing', async () => {
    const { random, versions, steps } = await startHistory(await account(), 'random', seed);
    const mirrors = targets.map((target) => startMirror('random', target, '--since', '0'));
    const catchUp = () =>
      Promise.all(targets.map((target) => reaches(target, 'random', versions.length - 1)));
    let isWriting = true;
    let killCount = 0;
    const killing = (async () => {
      for (; isWriting && killCount < 500; killCount++) {
        await wait(1_000 + random.below(4_000));
        const at = random.below(2);
        expect(mirrors[at]!.child.exitCode, 'it was still running').toBeNull();
        mirrors[at]!.child.kill('SIGKILL');
        expect((await mirrors[at]!.ended).err).not.toContain(postgresPassword);
        mirrors[at] = startMirror('random', targets[at]!, '--since', '0');
      }
    })();
    for (let count = 0; count < 30; count++) {
      await steps[stepKinds[random.below(stepKinds.length)]!]();
      if (count === 15) await catchUp().then(() => steps.recreate());
    }
    isWriting = false;
    await killing;
    await steps.orders();
    await catchUp();
    await Promise.all([stop('a', 'SIGKILL'), postgres.crash()]);
    await steps.orders();
    await start('a');
    await mirrors[1]!.says('connecting again');
    await postgres.start();
    await catchUp();
    for (const target of targets)
      expect(
        await inDatabase(target, (database) => checkMirror(database, 'random', versions)),
      ).toBe(versions.length - 1);
    const notes = await inDatabase(postgres.url, (database) =>
      database.query<{ note: string }>("select data ->> 'note' as note from random_rows"),
    );
    expect(notes.map(({ note }) => note)).toEqual(
      expect.arrayContaining(oddKeys.map((key) => key.replace('\0', '\ufffd'))),
    );
    expect(killCount).toBeGreaterThan(5);
    for (const { child } of mirrors) child.kill('SIGKILL');
  });

  test('a balance at an earlier date is proved after a change of validators, without any node', async () => {
    const tables = await account();
    const writer = tables.writer('bank');
    const pay = () =>
      Promise.all(
        Array.from({ length: 50 }, () =>
          writer.send({ key: 'acct-0001', message: { to: 'ama', cents: 10 } }),
        ),
      );
    startMirror('bank', postgres.url);
    await pay();
    await advances('b');
    const closingMs = (await client('b').status()).final.timeMs;
    await advances('b');
    await pay();

    await init('e');
    for (const name of founders) await cli(name, 'node admit e/validator.json');
    await start('e');
    await advances('a', 'e');
    await cli('e', 'node join --key-file other.key');
    await until('e has a seat', async () => (await client('a').status()).seats === 5);
    await pay();
    await pay();
    const { version } = await tables.get('bank', 'ama');
    await reaches(postgres.url, 'bank', version);
    const closing = new Date(closingMs).toISOString();
    await cli(
      'a',
      `table get bank ama --mirror ${postgres.url} --trust trust.json --at ${closing} --statement ama.statement`,
    );
    await Promise.all([...founders, 'e'].map((name) => stop(name)));
    expect((await cli('auditor', 'verify ama.statement --trust trust.json')).out).toContain(
      '{"cents":500}',
    );
    const checker = [join(packageRoot, 'spec/check.py'), 'ama.statement', '--trust', 'trust.json'];
    expect(`${execFileSync('python3', checker, { cwd: path() })}`).toMatch(
      /4 of 5 seats.*"cents":500.*\nVERIFIED/s,
    );

    const get = `table get bank ama --mirror ${postgres.url} --trust trust.json --proof ama.proof --at`;
    expect(await json('auditor', `${get} ${version}`)).toMatchObject({ value: { cents: 2_000 } });
    expect(await json('auditor', `${get} ${new Date(closingMs).toISOString()}`)).toMatchObject({
      value: { cents: 500 },
    });
    const { verdict, proved } = await json('auditor', 'verify ama.proof --trust trust.json');
    expect([verdict, proved.rows]).toEqual(['verified', [{ key: 'ama', value: '{"cents":500}' }]]);
    expect(proved.fromMs <= closingMs && closingMs <= proved.untilMs).toBe(true);
  });
});
