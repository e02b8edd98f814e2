/** A PostgreSQL server from Debian's package, with a password, on loopback and on a socket in its folder. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, globSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openDatabase } from '../../../node/mirror/database.ts';
import { freePort } from '../../../node/validator/operator/dev-network.ts';
import { until } from '../until.ts';

const [programs] = globSync('/usr/lib/postgresql/*/bin');
export const lacksPostgres = programs === undefined;
export const postgresPassword = 'made-up-s3cret';

export async function startPostgres(addresses = '127.0.0.1') {
  const directory = mkdtempSync(join(tmpdir(), 'anwansi-postgres-'));
  // The server refuses to run as root.
  const user = process.getuid!() === 0 ? { uid: 65_534, gid: 65_534 } : null;
  if (user !== null) chownSync(directory, user.uid, user.gid);
  writeFileSync(join(directory, 'password'), postgresPassword);
  const options = { ...user, cwd: directory, stdio: 'ignore' } as const;
  const settings =
    '-D data -U mirror -A scram-sha-256 --pwfile password -E UTF8 --locale C --no-sync';
  execFileSync(join(programs!, 'initdb'), settings.split(' '), options);
  const port = await freePort();
  const url = `postgres://mirror:${postgresPassword}@127.0.0.1:${port}/postgres`;
  let server: ChildProcess;
  const start = async (): Promise<void> => {
    server = spawn(
      join(programs!, 'postgres'),
      ['-D', 'data', '-h', addresses, '-p', `${port}`, '-k', directory],
      options,
    );
    const answers = () =>
      openDatabase(url, 'read').then(
        ({ close }) => close().then(() => true),
        () => false,
      );
    await until('PostgreSQL answers', answers);
  };
  /** Ends it without a checkpoint, as in a crash. */
  const crash = async (): Promise<void> => {
    if (server.kill('SIGQUIT')) await once(server, 'exit');
  };
  await start();
  return {
    url,
    port,
    directory,
    /** Runs a program as the server's user, in its folder. */
    spawnOptions: options,
    start,
    crash,
    remove: () => crash().then(() => rmSync(directory, { recursive: true })),
  };
}
