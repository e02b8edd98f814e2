// Goal: every report on a job or a table with the adversary quorum states its guarantee, readers and
// contracts can require it, and a release that does not know it finds an unknown version.
// Method: files from a scripted ledger of four seats, each beside one with the adversary `max`.
import { describe, expect, test } from 'vitest';
import { verify } from '../../../node/client/verify.ts';
import { attestPolicy, deriveStatement } from '../../../node/verifier/attest/statement.ts';
import { jobConfidence, stateConfidence } from '../../../node/verifier/confidence.ts';
import { attestationVersionOf } from '../../../protocol/attest/formats.ts';
import type { AdversaryName } from '../../../protocol/job/job.ts';
import { listRoot } from '../../../protocol/merkle/list.ts';
import {
  assuranceDetails,
  assuranceSentence,
  plainAssurance,
} from '../../../protocol/receipt/job/assurance.ts';
import {
  statementFileCodec,
  statementVersionOf,
} from '../../../protocol/receipt/table/statement.ts';
import {
  checkpointOf,
  devPolicy,
  devTrust,
  formatTrust,
  parseTrust,
} from '../../../protocol/receipt/trust/trust.ts';
import { scene } from '../../support/receipt/scene.ts';
import { statementScene } from '../../support/tables/statement-scene.ts';

const policy = { ...devPolicy, adversary: 'quorum' } as const;

describe('a job', () => {
  const ran = (adversary: AdversaryName) => scene({ seats: 4, version: 6, job: { adversary } });
  const strong = ran('quorum');
  const weak = ran('max');

  test('is correct unless three of four colluded, in every wording', () => {
    const assurance = strong.audit().assurance!;
    expect(assurance).toMatchObject({ adversarial: 2, faulty: 1, bound: null, validators: [3] });
    expect(assurance.condition).toBe('more than 2 of 4 collude');
    expect(jobConfidence(assurance)).toMatch(/by 3 of the 4 validators.*unless all 3 colluded\.$/);
    expect(plainAssurance(assurance)).toContain('only if 3 or more seats');
    for (const text of [assuranceSentence(assurance), assuranceDetails(assurance)])
      expect(text.match(/\d+( of \d+)?(?= (validators )?collude)/g)).toEqual(['2 of 4']);
  });

  test('meets a trust file that requires quorum, unlike one with max', () => {
    const trust = parseTrust(formatTrust(checkpointOf(strong.world.genesis, policy)));
    const codes = [strong, weak].map(
      ({ audit }) => audit(trust).findings.find(({ check }) => check === 'policy')!.code,
    );
    expect(codes).toEqual([null, 'AUDIT_POLICY']);
  });
});

describe('a table', () => {
  const strong = statementScene('quorum');
  const weak = statementScene('max');
  const filesOf = ({ scene: table, honest }: typeof strong) => [
    ...Object.values(table.honest),
    ...Object.values(honest),
  ];

  test('has proofs and statements that meet a policy of quorum, unlike one with max', async () => {
    const trust = { ...devTrust, policy };
    // The finished batch has a transfer from a missing account.
    const { done, failed } = strong.scene.honest;
    for (const file of filesOf(strong)) {
      const report = await verify(file, { trust });
      expect(report.verdict).toBe([done, failed].includes(file) ? 'failure-proved' : 'verified');
      expect(JSON.stringify(report.findings)).toMatch(
        /unless more than two thirds.* of some epoch .*forked/,
      );
    }
    for (const file of filesOf(weak))
      expect((await verify(file, { trust })).code).toBe('AUDIT_POLICY');
  });

  test('has the guarantee of the smallest seat set, and names the risk of a fork', () => {
    const terms = { subject: 'it', lossExponent: 1, adversary: 'quorum', rules: 6 } as const;
    expect(stateConfidence(terms, [100])).toContain('unless 67 or more');
    expect(stateConfidence(terms, [7, 4, 5])).toBe(
      'It is correct unless 3 or more validators colluded, but a third of the validators could have forked its history.',
    );
  });

  test('has statements and attestations of a version that earlier releases do not know', async () => {
    const files = [strong, weak].map(({ honest }) => statementFileCodec.decode(honest.row));
    expect(files.map(({ version }) => version)).toEqual([2, 1]);
    expect(statementVersionOf({ ...files[1]!.claim, isConversion: true })).toBe(2);
    for (const file of files) {
      const other = statementFileCodec.encode({ ...file, version: 3 - file.version });
      expect((await verify(other, { trust: devTrust })).code).toBe('TABLE_PROOF_MALFORMED');
    }
    const adversaries = ['quorum', 'max'] as const;
    expect(adversaries.map((adversary) => attestationVersionOf({ adversary }))).toEqual([2, 1]);
  });

  test('is attested for quorum only if it has that adversary, under an id of its own', async () => {
    const question = async ({ scene: table }: typeof strong, adversary: AdversaryName) => {
      const proof = table.honest.row;
      const report = await verify(proof, { trust: { ...devTrust, policy: attestPolicy } });
      const subject = { proof, abi: ['string', 'uint64'], fields: ['cents'], adversary, items: [] };
      return deriveStatement(report, subject, (leaves) => ({ root: listRoot(leaves) })).statement
        .question;
    };
    expect(await question(strong, 'quorum')).not.toEqual(await question(strong, 'max'));
    await expect(question(weak, 'quorum')).rejects.toMatchObject({ code: 'ATTEST_SAMPLED' });
  });
});
