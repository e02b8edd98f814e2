/** Keeps a data directory's trust file up to date with the latest epoch that its node has verified. */

import { readFile } from 'node:fs/promises';
import { sameBytes } from '../../../protocol/bytes.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { stateKeys } from '../../../protocol/ledger/state.ts';
import { TrustError } from '../../../protocol/receipt/error.ts';
import { parseStateProof } from '../../../protocol/receipt/state/proof.ts';
import {
  confirmTrust,
  hasOutlastedEpoch,
  otherSuccession,
  renewTrust,
} from '../../../protocol/receipt/trust/renewal.ts';
import {
  checkpointOf,
  devPolicy,
  formatTrust,
  parseTrust,
  type Trust,
} from '../../../protocol/receipt/trust/trust.ts';
import { writeWhole } from '../../base/files.ts';
import { savedText } from '../../base/saved-text.ts';
import { isMissing } from '../../base/system-error.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';
import { OperatorError } from './error.ts';
import type { Log } from './log.ts';

/** The trust file of a data directory; without one, trust in the genesis alone. @throws OperatorError */
export async function readNodeTrust(file: string, genesis: Genesis): Promise<Trust> {
  try {
    return parseTrust(savedText(await readFile(file)) ?? '');
  } catch (error) {
    if (isMissing(error)) return checkpointOf(genesis, devPolicy);
    if (!(error instanceof TrustError) || error.code !== 'TRUST_MALFORMED') throw error;
    throw new OperatorError({ code: 'TRUST_MALFORMED', file, reason: error.message }, error);
  }
}

/** Renews the file once per epoch and after a long outage, keeping its policy. Returns a function that stops the renewal. */
export function keepTrustRenewed(node: AnwansiNode, file: string, log: Log): () => Promise<void> {
  let renewed = { epoch: 0, timeMs: node.rules.genesis.timeMs };
  let writing: Promise<void> | null = null;
  const unwatch = node.watch((event) => {
    if (event.kind !== 'final' || writing !== null) return;
    const { header } = event.chain;
    const isDue =
      header.epoch > renewed.epoch || hasOutlastedEpoch({ renewed }, header, node.rules.genesis);
    if (!isDue) return;
    renewed = header;
    writing = renew(node, file, log)
      .catch((reason: unknown) => {
        if (!isMissing(reason)) log.warn({ reason, file }, 'the trust file was not renewed');
      })
      .finally(() => (writing = null));
  });
  return async () => {
    unwatch();
    await writing;
  };
}

async function renew(node: AnwansiNode, file: string, log: Log): Promise<void> {
  const proof = parseStateProof(await node.stateProof(stateKeys.epoch()));
  const trust = parseTrust(savedText(await readFile(file)) ?? '');
  if (!sameBytes(trust.network, node.rules.network))
    throw new Error('it belongs to another network');
  const other = otherSuccession(trust, proof);
  if (other !== null) throw new Error(`this node follows another chain: ${other}`);
  let later = renewTrust(trust, proof, Date.now());
  const confirmed = later.renewed?.confirmed;
  if (confirmed !== undefined) {
    // A node vouches only for the epochs that it has followed itself. A snapshot is a single source.
    const first = await node.block(node.history.start());
    if (first !== null && first.block.header.epoch <= confirmed.epoch)
      later = confirmTrust(later, proof);
    else
      log.warn(
        { file, confirmedEpoch: confirmed.epoch },
        'the trust file is unconfirmed, because this node lacks the blocks since its last confirmed epoch; get a recent receipt from another operator, and run `anwansi verify RECEIPT --trust FILE --renew --confirm`',
      );
  }
  if (later !== trust) await writeWhole(file, formatTrust(later));
}
