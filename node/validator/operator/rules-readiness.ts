/**
 * The file in which an operator declares that a validator is ready for new rules.
 *
 * The file is in the data directory. Using a file needs no running node, survives a restart, and lets
 * only the node's owner make the declaration.
 */
import { isRequiredUpgrade, isUpgrade } from '../../../protocol/ledger/epochs/switch.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { isDevGenesis } from '../../../protocol/receipt/trust/trust.ts';
import {
  defaultRules,
  featuresOf,
  isReleasedVersion,
  rulesVersions,
} from '../../../protocol/versions.ts';
import { readBounded, removeWhole, writeWhole } from '../../base/files.ts';
import type { OperatorPaths } from '../../base/paths.ts';
import { savedText } from '../../base/saved-text.ts';
import { rulesWarning } from '../api/status-view.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';
import { OperatorError } from './error.ts';
import type { Log } from './log.ts';

/** How often the file is polled, in milliseconds. */
const pollMs = 500;
const fileBytesMax = 64;

/** @throws OperatorError unless this software can upgrade the network of this genesis to version `to` */
export function checkUpgrade(genesis: Genesis, to: number): void {
  const { version: from } = genesis;
  const isPossible = (version: number): boolean =>
    isUpgrade(from, version) &&
    featuresOf(version).anyBlockSwitch &&
    // Rules that may still change are only for development networks.
    (isReleasedVersion(version) || isDevGenesis(genesis));
  if (isPossible(to)) return;
  const possible = rulesVersions.filter(isPossible);
  throw new OperatorError({ code: 'NETWORK_RULES_UNSUPPORTED', from, to, possible });
}

/** @throws OperatorError */
export function writeReady({ ready }: OperatorPaths, version: number | null): Promise<void> {
  return version === null ? removeWhole(ready) : writeWhole(ready, `${version}\n`);
}

/** Null if the operator has named no version. @throws OperatorError */
export async function readReady({ ready: file }: OperatorPaths): Promise<number | null> {
  const bytes = await readBounded(file, fileBytesMax);
  if (bytes === null) return null;
  const text = bytes === 'too-long' ? '' : (savedText(bytes) ?? '').trim();
  if (/^[1-9]\d{0,2}$/.test(text)) return Number(text);
  const reason =
    'it has no version; rewrite it with `anwansi node rules --ready N`, or `--ready none`';
  throw new OperatorError({ code: 'CONFIG_UNREADABLE', file, reason });
}

/**
 * Polls the file, passes its version to the node, and logs changes of the rules. Returns a function
 * that stops polling.
 * @param released - A network that is required to upgrade to these rules is ready, whatever the file says.
 */
export function followReadiness(
  node: AnwansiNode,
  paths: OperatorPaths,
  log: Log,
  released: number = defaultRules,
): () => void {
  const module = 'rules';
  let reported: number | null = null;
  let version: number = node.rules.version;
  let [fault, warning]: (string | undefined)[] = [];
  let timer: NodeJS.Timeout | undefined;
  let isStopped = false;
  const read = async (): Promise<number | null> => {
    try {
      const ready = await readReady(paths);
      // This can fail after a downgrade to an earlier release. The replica would not sign it either.
      if (ready !== null && ready > version) checkUpgrade(node.rules.genesis, ready);
      fault = undefined;
      return ready;
    } catch (reason) {
      if (fault !== String(reason)) log.warn({ module, reason }, 'not ready for other rules');
      fault = String(reason);
      return null;
    }
  };
  const poll = async (): Promise<void> => {
    const ready = isRequiredUpgrade(node.rules.version, released) ? released : await read();
    if (isStopped) return;
    if (node.rules.version !== version)
      log.info({ module, version: node.rules.version }, 'the network has changed its rules');
    version = node.rules.version;
    if (ready !== reported) {
      node.readyFor(ready);
      if (ready === null) log.info({ module }, 'no longer ready for other rules');
      else if (ready > version) log.info({ module, version: ready }, 'ready for other rules');
    }
    reported = ready;
    const ahead = rulesWarning(node);
    // Readiness messages are forgotten with each term, so warn again only when the count changes.
    if (ahead !== null && ahead.meaning !== warning) {
      warning = ahead.meaning;
      log.warn({ module, code: ahead.code, remedy: ahead.remedy }, ahead.meaning);
    }
    timer = setTimeout(poll, pollMs);
  };
  void poll();
  return () => {
    isStopped = true;
    clearTimeout(timer);
  };
}
