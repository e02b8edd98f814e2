// Goal: the chain of a proof has the verifier's real hashes, and names the link that a change breaks.
// Method: for each kind of file, hash every step again with Node's SHA-256. Then find each leaf, sibling,
// root and signature of the chain in the file, and change one bit of it.
import { createHash } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { nativeSuite } from '../../../node/base/crypto.ts';
import { explanationLines } from '../../../node/cli/verify/explain-lines.ts';
import type { VerifyHost } from '../../../node/verifier/request.ts';
import { verifyFile } from '../../../node/verifier/verify.ts';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { recordHashes, sha256 } from '../../../protocol/crypto/hash.ts';
import { stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import { devTrust, type Trust } from '../../../protocol/receipt/trust/trust.ts';
import { proofOf } from '../../support/receipt/state-proof-scene.ts';
import { release02, release03 } from '../../support/released/stored-files.ts';
import { partScene } from '../../support/tables/part-proofs.ts';
import { statementScene } from '../../support/tables/statement-scene.ts';
import { trieScene } from '../../support/tables/trie-scene.ts';

const trust: Trust = {
  ...devTrust,
  policy: { ...devTrust.policy, loss: '0.1', adversary: '1/20' },
};
/** No link depends on running a program. */
const host = {
  suite: nativeSuite,
  signal: new AbortController().signal,
  nowMs: Date.UTC(2100),
  fold: async () => ({ kind: 'not-run', because: 'this test has no sandbox' }),
} as unknown as VerifyHost;

async function explain(bytes: Uint8Array, trusted: Trust | null = trust) {
  const request = { name: 'file', trust: trusted, copies: {}, trace: [], host };
  return (await verifyFile(bytes, request)).explanation!;
}

/** One copy of the file for each place where it has these bytes. */
function changedCopies(file: Uint8Array, part: Uint8Array): Uint8Array[] {
  const buffer = Buffer.from(file);
  const copies: Uint8Array[] = [];
  for (let at = buffer.indexOf(part); at >= 0; at = buffer.indexOf(part, at + 1)) {
    const place = at + part.length - 1;
    copies.push(file.with(place, file[place]! ^ 1));
  }
  return copies;
}

const trie = trieScene();
const parts = partScene();
const statements = statementScene();
const absentEntry = (key: string) => stateProofCodec.encode(proofOf(trie.world, utf8(key)));

describe.each([
  ['a row', trie.honest.row, 'row state'],
  ['an absent row', trie.honest.absent, 'row state'],
  ['rows of an earlier version', trie.honest.earlier, 'row state'],
  ['a row in format 1', statements.scene.honest.row, 'page page-list state'],
  ['an absent row in format 1', statements.scene.honest.absent, 'page page-list state'],
  ['a range', parts.honest.complete, 'row state'],
  ['an outcome', parts.honest.applied, 'outcome state'],
  ['a transition', trie.honest.group, 'state'],
  ['an absent entry', absentEntry('none'), 'state'],
  ['a statement', statements.honest.row, 'stated-row statement'],
  ['a job', release02.read('job.receipt'), '(lane )+state( history)?'],
])('%s', (_, file, names) => {
  test('has a chain in which each hash is the input of the next', async () => {
    const { chains, failure } = await explain(file);
    expect([chains.length, failure]).toEqual([1, null]);
    const links = chains[0]!;
    expect(links.map(({ name }) => name).join(' ')).toMatch(
      new RegExp(`^${names} signatures trust$`),
    );
    for (const { status, steps, expected, signatures, otherHashes, name } of links) {
      expect(status).toBe('ok');
      for (const [at, { input, hash, sibling }] of steps.entries()) {
        expect(createHash('sha256').update(input).digest('hex')).toBe(hex(hash));
        if (sibling === undefined) continue;
        const below = steps[at - 1]!.label === 'key' ? '0{64}' : hex(steps[at - 1]!.hash);
        const pair = [hex(sibling.hash), below];
        const order = sibling.side === 'left' ? pair : pair.toReversed();
        expect(hex(input)).toMatch(new RegExp(`${order.join('.*')}$`));
      }
      if (expected !== null) expect(hex(steps.at(-1)!.hash)).toBe(hex(expected));
      if (name !== 'signatures' && name !== 'statement') continue;
      expect(signatures).toHaveLength(3);
      for (const [at, { message }] of signatures.entries()) {
        const signed = name === 'statement' ? steps[0]! : otherHashes[at]!;
        expect(hex(message)).toContain(hex(signed.hash));
        expect(hex(signed.input)).toContain(
          hex(name === 'statement' ? links[0]!.expected! : steps[0]!.hash),
        );
      }
    }
  });

  test('names each changed link, and for a changed root the link above it', async () => {
    const links = (await explain(file)).chains[0]!;
    const named = (part: Uint8Array) =>
      Promise.all(
        changedCopies(file, part).map(async (copy) => (await explain(copy)).failure?.link),
      );
    for (const [at, { name, steps, expected, signatures }] of links.slice(0, -1).entries()) {
      const data = steps.filter(({ sibling }) => !sibling).map(({ input }) => input.subarray(1));
      const siblings = steps.flatMap(({ sibling }) =>
        sibling?.hash.some(Boolean) ? [sibling.hash] : [],
      );
      // The file lacks what the verifier computes, but has the hash of each child of a branch.
      const children = name === 'row' ? steps.map(({ input }) => input.subarray(-32)) : [];
      const own = [...data, ...siblings, ...children, ...signatures.map((one) => one.signature)];
      const found = (await Promise.all(own.map(named))).filter(({ length }) => length > 0);
      expect(found.length, name).toBeGreaterThan(0);
      for (const some of found) expect(some).toContain(name);
      if (expected === null) continue;
      const above = links.slice(at).find((link) => link.name !== name)!.name;
      // A job's record is checked before the header that it belongs to.
      expect(await named(expected)).toContain(above === 'history' ? name : above);
    }
  });
});

test('every forgery names a link, even if all of its hashes fit', async () => {
  for (const [name, file, code] of parts.forged) {
    const lines = explanationLines(await explain(file)).join('\n');
    expect(/first link that fails is "\w+"/.test(lines), name).toBe(code !== 'TABLE_PROOF_VERSION');
  }
});

test('without a trust file, the last link does not hold', async () => {
  const { chains } = await explain(trie.honest.row, null);
  expect(chains[0]!.at(-1)).toMatchObject({ name: 'trust', status: 'unknown' });
});

test('the lines mark the trust link, unless the trust file confirms it', async () => {
  const isMarked = async (trusted: Trust | null): Promise<boolean> =>
    /^trust .*\n +\?: /m.test(explanationLines(await explain(trie.honest.row, trusted)).join('\n'));
  expect([await isMarked(null), await isMarked(trust)]).toEqual([true, false]);
});

test('a staged query has a chain for each job', async () => {
  const { chains } = await explain(release03.read('join.receipt'));
  expect(chains.length).toBeGreaterThan(1);
  expect(new Set(chains.map((links) => links[0]!.name))).toEqual(new Set(['lane']));
});

test('a recording copies its inputs, and ends with its work', () => {
  const input = utf8('a');
  const { hashes, result } = recordHashes(() => sha256(input));
  sha256(input.fill(0));
  expect(hashes).toEqual([{ input: utf8('a'), hash: result }]);
});
