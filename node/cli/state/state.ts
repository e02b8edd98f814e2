/** The command `state get`: shows a state entry and saves its proof. */

import { sameBytes, unhex } from '../../../protocol/bytes.ts';
import { machineKeys } from '../../../protocol/ledger/machines/store.ts';
import { stateKeys } from '../../../protocol/ledger/state.ts';
import { formatStateKey } from '../../../protocol/ledger/state-entry.ts';
import { auditStateProof } from '../../../protocol/receipt/state/audit.ts';
import { nativeSuite } from '../../base/crypto.ts';
import { safeNumber } from '../../base/printed-values.ts';
import { bareDigits } from '../../base/saved-text.ts';
import type { Client } from '../../client/http/http.ts';
import { currentRead } from '../../client/http/latest.ts';
import { stateDocument } from '../../verifier/document.ts';
import { entryDocument, entryWords } from '../../verifier/state-entry.ts';
import { askNode, maxAge, nodeOptions, trustFileOption } from '../connection/connect.ts';
import { type Context, defineCommand } from '../frame/command.ts';
import { CliError, exitCodes, usageError } from '../frame/error.ts';
import { proofOption, saveProof } from '../frame/proof-file.ts';
import { checkTarget } from '../frame/write-files.ts';
import { chosenTrust, trustWord } from '../verify/choose-trust.ts';

export const stateGet = defineCommand({
  name: 'state get',
  summary: 'Show an entry of the last final state, and save a proof of it.',
  examples: [
    ['anwansi state get seat/0', 'Trusts the node.'],
    [
      'anwansi state get account/2f… --proof account.proof --trust trust.json',
      'With a proof that `anwansi verify` checks offline.',
    ],
  ],
  arguments: {
    key: {
      kind: 'text',
      describe: 'job/HEX, account/HEX, seat/N, lane/HEX/N, recent/N, open, ordered, or plain hex.',
    },
  },
  options: {
    ...nodeOptions,
    maxAge,
    proof: proofOption,
    trust: trustFileOption('Trust file for verifying the proof (default: fetched from the node).'),
  },
  ignoresSaved: ({ proof }) => (proof === undefined ? ['trust'] : []),
  run: (context, values) =>
    askNode(values, context, async (client) => {
      const key = parseKey(values.key);
      if (values.proof !== undefined)
        return proved(client, key, values.proof, values.trust, context);
      if (values.trust !== undefined)
        throw usageError('--trust requires --proof', 'Add --proof FILE.');
      const { output, signal } = context;
      const entry = await currentRead(client, client.state(key, { signal }), { signal });
      const value = entry.value === null ? null : unhex(entry.value);
      const { height, stateRoot, blockTimeMs, staleWarning } = entry;
      const document = {
        key: formatStateKey(key),
        value: entry.value,
        entry: entryDocument(key, value, height),
        height,
        stateRoot,
        blockTimeMs,
        staleWarning,
        proof: null,
      };
      output.note(
        `reported by the node at height ${height} (not verified); use --proof FILE to verify it`,
      );
      output.result(document, entryWords(key, value, height));
    }),
});

/** Parses a state key. Its ids and numbers can have any of their printed forms. @throws CliError USAGE */
export function parseKey(text: string): Uint8Array {
  const parts = text
    .split('/')
    .map((part) => (part.includes(',') ? `${safeNumber(part)}` : bareDigits(part)));
  const key = keyOf(parts);
  if (key !== null && formatStateKey(key) === parts.join('/')) return key;
  throw usageError(
    `${text} is not a state key`,
    'Write job/HEX, account/HEX, seat/N, lane/HEX/N, recent/N, open, ordered, or bytes in hex.',
  );
}

function keyOf([kind = '', name = '', place = '']: readonly string[]): Uint8Array | null {
  const number = /^\d{1,15}$/.test(place === '' ? name : place) ? Number(place || name) : null;
  const bytes = unhex(name);
  const named = bytes === null || bytes.length === 0 ? null : bytes;
  switch (kind) {
    case 'job':
      return named && stateKeys.job(named);
    case 'machine':
      return named && machineKeys.machine(named);
    case 'account':
      return named && stateKeys.account(named);
    case 'lane':
      return named === null || number === null ? null : stateKeys.lane(named, number);
    case 'seat':
      return number === null ? null : stateKeys.seat(number);
    case 'recent':
      return number === null ? null : stateKeys.recent(number);
    case 'open':
      return stateKeys.open();
    case 'ordered':
      return stateKeys.ordered();
    default:
      return kind === '' ? null : unhex(kind);
  }
}

/** Saves and prints the audited proof of a key. */
export async function proved(
  client: Client,
  key: Uint8Array,
  file: string,
  trustName: string | undefined,
  context: Context,
): Promise<undefined> {
  await checkTarget(file);
  const { output, signal } = context;
  const trust = await chosenTrust(client, trustName, context);
  const bytes = await client.stateProof(key, { signal });
  const audit = auditStateProof(bytes, trust, { suite: nativeSuite, nowMs: Date.now() });
  const entry = audit.proved;
  if (entry === null) {
    const deciding = audit.findings.find(({ code }) => code === audit.code);
    const because = deciding?.because ?? audit.verdict;
    const exit = audit.verdict === 'refuted' ? exitCodes.refuted : exitCodes.inconclusive;
    throw refuted(audit.code ?? 'CLIENT_PROOF_OTHER', because, exit);
  }
  if (!sameBytes(entry.key, key))
    throw refuted('CLIENT_PROOF_OTHER', `it is for ${formatStateKey(entry.key)}`);
  const read = Promise.resolve({ blockTimeMs: entry.timeMs });
  const freshness = await currentRead(client, read, { signal });
  await saveProof(file, bytes, output);
  const again = `anwansi verify ${file} --trust ${trustWord(trust, trustName)}`;
  output.note(`proof ${file}, height ${entry.height}; check it offline: ${again}`);
  output.result(
    {
      kind: 'state-proof',
      verdict: audit.verdict,
      code: null,
      key: formatStateKey(key),
      findings: audit.findings,
      proved: stateDocument(entry),
      ...freshness,
      proof: { file, bytes: bytes.length },
    },
    entryWords(key, entry.value, entry.height),
  );
}

function refuted(code: string, because: string, exitCode: 4 | 5 = exitCodes.refuted): CliError {
  return new CliError({
    code,
    message: `what the node sent is not a proof of this key: ${because}`,
    hint: 'Ask another node; this one is at fault, or not on the network that you trust.',
    exitCode,
  });
}
