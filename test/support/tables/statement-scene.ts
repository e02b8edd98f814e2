/** Statements of the table in `scene.ts`, which the test signs itself, and forgeries of them. */
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import type { AdversaryName } from '../../../protocol/job/job.ts';
import { inclusionProof, listRoot } from '../../../protocol/merkle/list.ts';
import { stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import { rowsProofCodec } from '../../../protocol/receipt/table/rows-proof.ts';
import {
  claimMessage,
  deriveClaim,
  type StatementClaim,
  type StatementFile,
  saltedLeaves,
  statementFileCodec,
  statementMagic,
  statementVersionOf,
} from '../../../protocol/receipt/table/statement.ts';
import { canonicalText } from '../../../protocol/table/row.ts';
import { tableScene } from './scene.ts';

export function statementScene(adversary?: AdversaryName) {
  const scene = tableScene(adversary);
  const { world, rowsProof, headState } = scene;
  const { network, seatSet } = world.rules;
  const { version, genesis, final, votes } = stateProofCodec.decode(headState);
  const seed = hash('dev', 'seed');

  /** The request for a proof of rows, and the leaves that it gives. */
  const requestFor = (proof: Uint8Array, key: string | null) => {
    const { state, later, tableVersion, pageCount, pages } = rowsProofCodec.decode(proof);
    const proofs = [state, ...(later ? [later] : [])].map(stateProofCodec.decode);
    const asked = { format: 1, seed, pageCount, page: pages[0]!, key } as const;
    const dated = proofs.map((one) => ({ ...one, network, timeMs: one.final.timeMs }));
    const derived = deriveClaim(tableVersion, asked, dated).value!;
    const entries = proofs.map(({ final: { height }, key, value, mapProof }) => ({
      height,
      key,
      value: value!,
      mapProof,
    }));
    const claim = { ...derived.claim, seatSet, root: listRoot(derived.leaves) };
    return { request: { ...asked, claim, entries }, leaves: derived.leaves };
  };
  const signed = (claim: StatementClaim, seats = [0, 1, 2], id: Uint8Array = network) => ({
    claim,
    signatures: seats.map((seat) => ({
      seat,
      signature: world.keys.seat(seat).sign(claimMessage(id, claim)),
    })),
  });
  const fileOf = (
    { request, leaves }: ReturnType<typeof requestFor>,
    key: string,
  ): StatementFile => {
    const index = leaves.findIndex((leaf) => Buffer.from(leaf).includes(`["${key}",`));
    const front = { magic: statementMagic, seats: { version, genesis, final, votes } };
    return {
      ...front,
      version: statementVersionOf(request.claim),
      ...signed(request.claim),
      leaf: leaves[index]!,
      index,
      path: inclusionProof(leaves, index),
    };
  };
  const file = fileOf(requestFor(rowsProof({ keys: ['a'] }), null), 'a');
  const absent = fileOf(requestFor(rowsProof({ keys: ['nobody'] }), 'nobody'), 'nobody');
  const absence = (key: string): Uint8Array =>
    statementFileCodec.encode(fileOf(requestFor(rowsProof({ keys: [key] }), key), key));
  const { claim } = file;
  const withLine = (line: string) => ({
    leaf: new Uint8Array([...file.leaf.subarray(0, 16), ...utf8(line)]),
  });
  const signedLine = (line: string): Partial<StatementFile> => {
    const leaves = saltedLeaves(seed, [utf8(line)]);
    return {
      ...signed({ ...claim, count: 1, root: listRoot(leaves) }),
      leaf: leaves[0]!,
      index: 0,
      path: [],
    };
  };
  const changes: Record<string, Partial<StatementFile>> = {
    'another table': { claim: { ...claim, name: 'other' } },
    'another owner': { claim: { ...claim, owner: seed } },
    'another version': { claim: { ...claim, version: 2 } },
    'a seal that it did not have': {
      claim: { ...claim, control: { ownerCount: 1, threshold: null, since: 0 } },
    },
    'another key': withLine('["b",{"cents":70}]'),
    'another value': withLine('["a",{"cents":71}]'),
    'the leaf of another statement': { leaf: absent.leaf, index: 0, path: [] },
    'the signatures of another statement': { signatures: absent.signatures },
    'signatures for another network': signed(claim, undefined, seed),
    'too few signatures': signed(claim, [0, 1]),
    'a repeated signature': signed(claim, [0, 1, 1]),
    'other seats than those of its block': signed({ ...claim, seatSet: seed }),
    'a time after its block': signed({ ...claim, untilMs: final.timeMs + 1 }),
    'a signed line that is not a row': signedLine('["a",1,2]'),
    'a signed value that is not canonical': signedLine('["a",1.0]'),
  };
  const forged = Object.entries(changes).map(
    ([name, one]) => [name, statementFileCodec.encode({ ...file, ...one })] as const,
  );
  const honest = {
    row: statementFileCodec.encode(file),
    absent: statementFileCodec.encode(absent),
  };
  const ofConversion = signed({ ...claim, isEdit: false, program: null, isConversion: true });
  const encoded = (one: Partial<StatementFile>) => statementFileCodec.encode({ ...file, ...one });
  /** Only the first file is valid. */
  const conversions = {
    signed: encoded({ ...ofConversion, version: 2 }),
    'in version 1': encoded({ ...ofConversion, version: 1 }),
    'not signed': encoded({ claim: { ...claim, isConversion: true }, version: 2 }),
  };
  /** A valid statement of any row. */
  const withRow = (key: string, value: unknown) => encoded(signedLine(canonicalText([key, value])));
  const address = hex(hash('table', network, claim.owner, claim.name));
  return { address, withRow, scene, requestFor, honest, forged, absence, conversions };
}
