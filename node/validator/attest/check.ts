/** Verifies a subject in a process of its own, and finds its blocks in the validator's own chain. */
import { fork } from 'node:child_process';
import { getCompileCacheDir } from 'node:module';
import { extname } from 'node:path';
import { code } from '../../../protocol/assert.ts';
import { AttestError } from '../../../protocol/attest/error.ts';
import { checkControl } from '../../../protocol/attest/row-terms.ts';
import { sameBytes } from '../../../protocol/bytes.ts';
import { type Header, headerHash } from '../../../protocol/ledger/header.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { tableStore } from '../../../protocol/ledger/tables/store.ts';
import { poll } from '../../base/async.ts';
import type { CheckedSubject, SubjectCheck } from './check-child.ts';
import type { AttestHost } from './wire.ts';

const script = new URL(`./check-child${extname(import.meta.url)}`, import.meta.url);
/** Both are many times what the largest result needs. */
const checkMsMax = 300_000;
const heapMebibytesMax = 2_048;
/** The node that issued the file can be a few blocks ahead. */
const behindMsMax = 10_000;

/** @throws AttestError ATTEST_UNAVAILABLE */
export function checkSubject(asked: SubjectCheck, signal: AbortSignal): Promise<CheckedSubject> {
  const child = fork(script, {
    execArgv: [`--max-old-space-size=${heapMebibytesMax}`],
    env: { NODE_COMPILE_CACHE: getCompileCacheDir() },
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    serialization: 'advanced',
    killSignal: 'SIGKILL',
    timeout: checkMsMax,
    signal,
  });
  return new Promise<CheckedSubject>((resolve, reject) => {
    const fail = (): void =>
      reject(
        new AttestError('ATTEST_UNAVAILABLE', 'its verifier failed, or ran out of time or memory'),
      );
    child.on('error', fail).once('exit', fail);
    child.once('message', (checked) => resolve(checked as CheckedSubject));
    child.send(asked);
  }).finally(() => child.kill('SIGKILL'));
}

type ChainHost = Pick<AttestHost, 'node' | 'signal'>;

/** @throws AttestError ATTEST_UNAVAILABLE */
export async function ownHeader({ node, signal }: ChainHost, height: number): Promise<Header> {
  const isPruned = height < node.history.start();
  const own = await poll(async () => (await node.block(height)) ?? undefined, {
    intervalMs: 200,
    timeoutMs: isPruned ? 0 : behindMsMax,
    signal,
  });
  if (own !== undefined) return own.block.header;
  const reason = isPruned
    ? `, because its history begins at ${node.history.start()}: it has started from a snapshot, or has pruned`
    : '';
  throw new AttestError('ATTEST_UNAVAILABLE', `it does not have block ${height}${reason}`);
}

/**
 * Former validators can sign blocks that never existed, and such a file is verified offline.
 * @throws AttestError ATTEST_OTHER_CHAIN, ATTEST_UNAVAILABLE, ATTEST_TERMS
 */
export async function checkOwnChain(
  host: ChainHost,
  { blocks, row }: Extract<CheckedSubject, { blocks: unknown }>,
): Promise<void> {
  for (const { height, hash } of blocks)
    if (!sameBytes(headerHash(await ownHeader(host, height)), hash))
      throw new AttestError(
        code('O24', 'ATTEST_OTHER_CHAIN'),
        `block ${height} of the file is not in its chain`,
      );
  if (row !== undefined)
    checkControl(
      row,
      tableStore(new StateCursor(host.node.state().final.map)).head(row.table).get(),
    );
}
