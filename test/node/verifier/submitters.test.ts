// Goal: a report names who made the claim, and says whether their own validator took part.
// Method: released files of every kind, and the parts of one job with each validator as its submitter.
import { expect, test } from 'vitest';
import { jobParts } from '../../../node/verifier/jobs/job-fields.ts';
import { describeSubmitters } from '../../../node/verifier/submitters.ts';
import { hex } from '../../../protocol/bytes.ts';
import { parseTrust } from '../../../protocol/receipt/trust/trust.ts';
import { scene } from '../../support/receipt/scene.ts';
import { everyKind } from '../../support/released/every-kind.ts';
import { documentOf, factText, release02 } from '../../support/released/stored-files.ts';

const roles: Record<string, readonly string[]> = {
  receipt: ['submitter'],
  bundle: ['submitter'],
  staged: ['submitter'],
  'state-proof': [],
  'table-proof': ['owner'],
  'table-history': ['owner'],
  'answer-proof': [],
  attestation: ['owner'],
  statement: ['owner'],
};

test.each(Object.entries(everyKind))(
  '%s lists its accounts only if verified',
  async (kind, [{ read, report }, file]) => {
    const plain = await report(file);
    expect(plain).toMatchObject({
      kind: kind === 'attestation' ? 'table-proof' : kind,
      verdict: 'verified',
      submitters: roles[kind]!.map((role) => ({ role, name: null })),
    });
    for (const { role, key } of plain.submitters) {
      const trust = {
        ...parseTrust(new TextDecoder().decode(read('net/trust.json'))),
        names: [{ key, name: 'Acme\n', url: '' }],
      };
      const named = await report(file, { trust });
      expect(documentOf(named).submitters).toEqual([
        { role, key, name: 'Acme\n', tookPart: false },
      ]);
      expect(factText(named, role)).toBe(`"Acme\\n", ${key}`);
      const policy = { ...trust.policy, loss: '1e-15' };
      expect((await report(file, { trust: { ...trust, policy } })).submitters).toEqual([]);
    }
  },
);

test('lists the writer of a batch and the submitter of a chain, but not the owner of an input', async () => {
  const { read, report } = release02;
  const submitter = { role: 'submitter' };
  expect((await report('transition.receipt')).submitters).toMatchObject([
    { role: 'owner' },
    submitter,
  ]);
  const chain = await report('outputs.receipt', { next: read('next.receipt') });
  expect(chain.submitters).toMatchObject([submitter]);
  const overTable = await report('pages.receipt', { table: read('pages.receipt.table') });
  expect(overTable.submitters).toMatchObject([submitter]);
});

test('a submitter took part exactly if a validator with its key agreed', () => {
  const { world, trust, audit } = scene({ seats: 7, job: { subtasks: 1 } });
  const [part] = jobParts(audit());
  const keys = world.genesis.seats.map(({ publicKey }) => publicKey);
  const parts = keys.map((key) => ({ ...part!, accounts: [{ role: 'submitter', key } as const] }));
  const [stranger, ...found] = describeSubmitters([part!, ...parts, ...parts], trust, true);
  expect(stranger).toMatchObject({
    submitter: { key: hex(world.keys.account(0).publicKey), tookPart: false },
    fact: { details: [expect.stringContaining('another key')] },
  });
  const agreed = keys.map((_, seat) => part!.computed!.agreed[0]!.includes(seat));
  expect(new Set(agreed).size).toBe(2);
  expect(found.map(({ submitter }) => submitter.tookPart)).toEqual(agreed);
  expect(found.map(({ fact }) => fact.details![0]!.includes('own validator is'))).toEqual(agreed);
  expect(describeSubmitters(parts, trust, false).flatMap(({ fact }) => fact.details)).toEqual([]);
});
