/** Runs a node until it is stopped, and restarts it to install a snapshot or to finish a restore. */
import type { Fence } from '../../../protocol/replica/fence.ts';
import { validatorWarnings } from '../../base/validator-warnings.ts';
import type { AssembledSnapshot } from '../runtime/snapshots/assemble.ts';
import type { SnapshotEvent } from '../runtime/snapshots/catch-up.ts';
import type { Log } from './log.ts';
import { finishRestore, untilSafeToSign } from './restore.ts';
import { openResumeServer } from './resume.ts';
import { startValidator, type Validator, type ValidatorOptions } from './start.ts';

/**
 * @param started - Called after each start.
 * @param ended - Resolves when the node must stop.
 */
export async function runValidator(
  options: ValidatorOptions,
  started: (validator: Validator) => void,
  ended: Promise<void>,
): Promise<void> {
  const { paths, log } = options;
  const serveResume = await openResumeServer(paths, log);
  let downloaded: AssembledSnapshot | null = null;
  const takeDownloaded = (): AssembledSnapshot | null => {
    const snapshot = downloaded;
    downloaded = null;
    return snapshot;
  };
  for (let restore = options.restore ?? false; ; restore = false) {
    const restart = Promise.withResolvers<'snapshot' | { readonly fence: Fence | null }>();
    const report = (event: SnapshotEvent): void => {
      logSnapshot(log, event);
      if (event.kind !== 'complete') return;
      downloaded = event.snapshot;
      restart.resolve('snapshot');
    };
    const validator = await startValidator({
      ...options,
      restore,
      snapshots: { report, takeDownloaded },
    });
    started(validator);
    const { genesis, restoringKey } = validator;
    const stopping = new AbortController();
    if (restoringKey !== null)
      untilSafeToSign(validator, restoringKey, log, stopping.signal).then(
        () => restart.resolve({ fence: null }),
        restart.reject,
      );
    serveResume(validator, stopping.signal).then(
      (fence) => restart.resolve({ fence }),
      restart.reject,
    );
    const reason = await Promise.race([ended, validator.failed, restart.promise]).finally(() =>
      stopping.abort(),
    );
    await validator.stop();
    if (reason === undefined) return;
    if (reason !== 'snapshot')
      await finishRestore(paths, genesis.network, restoringKey!, reason.fence);
  }
}

function logSnapshot(log: Log, event: SnapshotEvent): void {
  const module = 'snapshot';
  switch (event.kind) {
    case 'downloading': {
      const { header, signers } = event.manifest;
      log.info(
        { module, height: header.height },
        event.isResumed ? 'resuming the download' : 'far behind: downloading a snapshot',
      );
      for (const sentence of validatorWarnings([signers]))
        log.warn({ module }, `about the snapshot: ${sentence}`);
      return;
    }
    case 'refused':
      log.warn(
        { module, peer: event.peer, reason: event.reason },
        'ignoring the snapshot of a peer',
      );
      return;
    case 'forked':
      log.error(
        { module, peer: event.peer, code: event.reason.code, reason: event.reason },
        'refusing a snapshot of another chain; tell the other operators',
      );
      return;
    case 'failed':
      log.warn(
        { module, reason: event.reason },
        'the download was abandoned; it is retried if needed',
      );
      return;
    case 'complete':
      if (event.warning !== null) log.warn({ module }, event.warning);
      log.info(
        { module, height: event.snapshot.manifest.header.height },
        'restarting from the snapshot',
      );
  }
}
