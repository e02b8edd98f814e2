// Goal: the public API is a deliberate list, and nothing is exported by accident.
// Method: read the exported names, including types, from both entry points and compare them with the
// lists below.
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import * as core from '../../protocol/index.ts';
import * as verify from '../../protocol/verify.ts';

const read = (path: string): string =>
  readFileSync(fileURLToPath(new URL(`../../${path}`, import.meta.url)), 'utf8');

/** The values and types that a file re-exports. */
function exported(text: string): { readonly values: string[]; readonly types: string[] } {
  const values: string[] = [];
  const types: string[] = [];
  for (const [, front = '', names = ''] of text.matchAll(/^export( type)? \{([^}]*)\} from '/gm))
    for (const name of names.split(',').map((one) => one.trim()))
      if (front !== '' || name.startsWith('type ')) types.push(name.replace(/^type /, ''));
      else if (name !== '') values.push(name);
  return { values: values.sort(), types: types.filter((name) => name !== '').sort() };
}

const coreValues = [
  ...['InputReader', 'programSource'],
  ...['CodecError', 'ProtocolError', 'SamplingError', 'StateCursor', 'acceptTable', 'admitJob'],
  ...['admitProgram', 'adversarialSeats', 'applyBlock', 'blobCid', 'blockItemCodec', 'boot'],
  ...['cutInput', 'defaultAdversary', 'depthLimit', 'describeJob', 'devParameters', 'draftBlock'],
  ...['drawPlan', 'formatCid', 'formatRatio', 'formatStateKey', 'genesisChain', 'genesisCodec'],
  ...['hash', 'headerCodec', 'headerHash', 'hex', 'inclusionProof', 'installSha256', 'instrument'],
  ...['issueReceipt', 'issueStateProof', 'itemsRoot', 'jobCodec', 'jobId', 'judgeGossip'],
  ...['laneSubtasks', 'ledgerRules', 'listBlob', 'listRoot', 'mapGet', 'mapRoot', 'networkId'],
  ...['nothingKept', 'offerSeat'],
  ...['packProgram', 'parseCid', 'parseDecimal', 'portableKeys', 'portableSuite'],
  ...['programManifest', 'protocolLimits', 'protocolName', 'protocolVersion', 'proveKey', 'ratio'],
  ...['readStateEntry', 'receiptCodec', 'recordCodec', 'runOutcome', 'serveFromMemory', 'sha256'],
  ...[
    'signedJobCodec',
    'signedMessage',
    'signedStatementCodec',
    'signedTransactionCodec',
    'stateKeys',
    'stateProofCodec',
  ],
  ...[
    'statementMessage',
    'step',
    'subtaskItems',
    'transactionId',
    'transactionMessage',
    'tryDecode',
    'unhex',
    'verifyInclusion',
  ],
  ...['verifyMapProof'],
].sort();
const coreTypes = [
  ...[
    'Action',
    'Admission',
    'Applied',
    'BlockItem',
    'BlockSeal',
    'ChainState',
    'Cid',
    'Codec',
    'CodecOf',
  ],
  ...['Contracts', 'CryptoSuite', 'Digest', 'Draft', 'DrawPlan', 'Duty', 'Effect', 'Genesis'],
  ...['Header', 'Hex', 'Input', 'InstrumentLimits', 'InstrumentOptions', 'Instrumented'],
  ...['ItemRange', 'Job', 'JobEnd', 'JobRecord', 'JobRules', 'JobState', 'JobTerms', 'Kept'],
  ...[
    'LaneClaim',
    'LaneOutcome',
    'LeadingClaim',
    'LedgerRules',
    'Manifest',
    'MapProof',
    'NetworkParameters',
  ],
  ...['ProvisionalJob', 'ProvisionalLane', 'Ratio', 'Receipt', 'ReceiptPieces', 'ReplicaSetup'],
  ...['ReplicaState', 'RunEnd', 'RunOutcome', 'Seat', 'SeatKeys', 'Settlement', 'SignedJob'],
  ...[
    'SignedStatement',
    'SignedTransaction',
    'StateMap',
    'StateProof',
    'StateProofPieces',
    'StateReading',
    'Statement',
  ],
  ...['Stepped', 'Topic', 'Transaction', 'Verdict'],
];
const verifyValues = [
  ...['plainAssurance', 'signerSentences'],
  ...['ProtocolError', 'ReceiptError', 'StateProofError', 'TrustError', 'assuranceSentence'],
  ...['auditReceipt', 'auditStateProof', 'checks', 'concludeAudit', 'devPolicy', 'devTrust'],
  ...['failureSentence', 'formatCid', 'formatRatio', 'formatStateKey', 'formatTrust', 'hex'],
  ...['installSha256', 'nothingRun', 'parseCid', 'parseReceipt'],
  ...['parseStateProof', 'parseTrust', 'portableSuite', 'proofKindOf', 'readStateEntry'],
  ...['receiptBytesMax', 'receiptCodec', 'renewTrust', 'confirmTrust'],
  ...['stateChecks', 'stateProofBytesMax', 'stateProofCodec'],
  ...['unhex', 'auditTableProof', 'isTableProof'],
  ...['auditRowsProof', 'isRowsProof', 'auditStatement'],
].sort();

test('the core entry point exports exactly the listed names', () => {
  const { values, types } = exported(read('protocol/index.ts'));
  expect(values).toEqual(coreValues);
  expect(Object.keys(core).sort()).toEqual(coreValues);
  expect(types).toEqual(coreTypes);
});

test('the verify entry point exports exactly the listed names', () => {
  expect(exported(read('protocol/verify.ts')).values).toEqual(verifyValues);
  expect(Object.keys(verify).sort()).toEqual(verifyValues);
});

test('package.json lists both entry points, and their shared exports are identical', () => {
  const { exports } = JSON.parse(read('package.json'));
  expect(exports).toMatchObject({ '.': './protocol/index.ts', './verify': './protocol/verify.ts' });
  const all = new Map<string, unknown>(Object.entries(core));
  const both = Object.entries(verify).filter(([name]) => all.has(name));
  expect(both.length).toBeGreaterThan(5);
  for (const [name, value] of both) expect(all.get(name), name).toBe(value);
});

test('detects an added export, a removed export and a value that became a type', () => {
  const text = "export { a, type B } from './x.ts';\nexport type { C } from './y.ts';\n";
  expect(exported(text)).toEqual({ values: ['a'], types: ['B', 'C'] });
  expect(exported(text.replace('a,', 'a, d,')).values).toEqual(['a', 'd']);
  expect(exported(text.replace('a,', 'type a,'))).toEqual({ values: [], types: ['B', 'C', 'a'] });
  expect(exported("export {\n  a,\n  type B,\n} from './x.ts';")).toEqual({
    values: ['a'],
    types: ['B'],
  });
});
