/** A real S3 server on loopback: `rclone serve s3` over a folder. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';

/** Whether tests that need the server are skipped. In CI they run, and fail without it. */
export const lacksS3: boolean =
  !process.env.CI && spawnSync('rclone', ['serve', 's3', '--help']).status !== 0;

export const s3Keys = { accessKeyId: 'made-up-id', secretAccessKey: 'made-up-secret' } as const;

export type S3Server = {
  /** `http://127.0.0.1:PORT` */
  readonly endpoint: string;
  /** Each subfolder is a bucket. Changes to the files are visible immediately. */
  readonly folder: string;
  /** The environment variables that make a client use this server and its keys. */
  readonly environment: Readonly<Record<string, string>>;
  readonly credentialsFile: string;
  /** Writes the file of `BUCKET/KEY`, and returns its `s3://` name. */
  readonly write: (path: string, bytes: Uint8Array | string) => string;
  /** A `[[stores]]` table that allows a prefix on this server for these accounts. */
  readonly settings: (prefix: string, submitters: readonly string[]) => string;
  /** Stops the server and removes the folder. */
  readonly stop: () => Promise<void>;
};

/**
 * Starts the server, with the empty bucket `lake`.
 * @param hasEtags - Turn it off for large objects: the server hashes a whole file for each request.
 * @param seesChanges - Turn it off for many objects: the server reads their folder for each request.
 */
export async function startS3({ hasEtags = true, seesChanges = true } = {}): Promise<S3Server> {
  const root = mkdtempSync(join(tmpdir(), 'anwansi-s3-'));
  const folder = join(root, 'buckets');
  mkdirSync(join(folder, 'lake'), { recursive: true });
  const { accessKeyId, secretAccessKey } = s3Keys;
  const credentialsFile = join(root, 'lake.key');
  const keys = `aws_access_key_id = ${accessKeyId}\naws_secret_access_key = ${secretAccessKey}\n`;
  writeFileSync(credentialsFile, keys, { mode: 0o600 });
  const words = [
    ...['serve', 's3', folder, '--addr', '127.0.0.1:0', '--config', join(root, 'rclone.conf')],
    ...[
      '--auth-key',
      `${accessKeyId},${secretAccessKey}`,
      '--dir-cache-time',
      seesChanges ? '0s' : '1h',
    ],
    ...['--etag-hash', hasEtags ? 'MD5' : '', '--buffer-size', '0'],
  ];
  const env = { PATH: process.env.PATH, HOME: root };
  const server = spawn('rclone', words, { env, stdio: ['ignore', 'ignore', 'pipe'] });
  const kill = (): void => void server.kill('SIGKILL');
  process.once('exit', kill);
  const closed = once(server, 'close');
  const endpoint = await new Promise<string>((resolve, reject) => {
    let log = '';
    server.stderr.setEncoding('utf8').on('data', (text: string) => {
      log = (log + text).slice(-4_096);
      const found = /(http:\/\/127\.0\.0\.1:\d+)\//.exec(log);
      if (found !== null) resolve(found[1]!);
    });
    closed.then(() => reject(new Error(`rclone serve s3 has ended: ${log}`)), reject);
  });
  return {
    ...{ endpoint, folder, credentialsFile },
    environment: {
      AWS_ENDPOINT_URL: endpoint,
      AWS_ENDPOINT_URL_S3: endpoint,
      AWS_ACCESS_KEY_ID: accessKeyId,
      AWS_SECRET_ACCESS_KEY: secretAccessKey,
      AWS_SESSION_TOKEN: '',
    },
    write: (path, bytes) => {
      mkdirSync(dirname(join(folder, path)), { recursive: true });
      writeFileSync(join(folder, path), bytes);
      return `s3://${path}`;
    },
    settings: (prefix, submitters) =>
      Object.entries({ prefix, endpoint, credentials_file: credentialsFile, submitters }).reduce(
        (text, [name, value]) => `${text}${name} = ${JSON.stringify(value)}\n`,
        '[[stores]]\n',
      ),
    stop: async () => {
      process.off('exit', kill);
      kill();
      await closed;
      rmSync(root, { recursive: true, force: true });
    },
  };
}
