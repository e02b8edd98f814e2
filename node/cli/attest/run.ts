/** Runs the three forms of `attest`, and prints arguments in the syntax of Foundry's `cast`. */
import { abiType, evmHex } from '../../../protocol/attest/abi.ts';
import { AttestError } from '../../../protocol/attest/error.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { isTableProof } from '../../../protocol/receipt/table/proof.ts';
import type { Trust } from '../../../protocol/receipt/trust/trust.ts';
import { writeWhole } from '../../base/files.ts';
import { oneLine } from '../../base/text.ts';
import {
  type Attestation,
  loadAttestation,
  makeAttestation,
  type ProofVerifier,
} from '../../client/attest/attestation.ts';
import { contractSigners } from '../../client/attest/signers.ts';
import { readAttestation } from '../../verifier/attest/file.ts';
import { isProved } from '../../verifier/report.ts';
import { verifyFile } from '../../verifier/verify.ts';
import { type AccountValues, keysOf } from '../account/keys.ts';
import { checkNetwork } from '../connection/check-network.ts';
import { askNode } from '../connection/connect.ts';
import type { Context, OptionValues } from '../frame/command.ts';
import { exitCodes, usageError } from '../frame/error.ts';
import { table } from '../frame/output.ts';
import { checkTarget } from '../frame/write-files.ts';
import { adversaryWord } from '../job/check-options.ts';
import { commandHost } from '../verify/host.ts';
import { readProof, readTrust } from '../verify/read-proof.ts';
import { inputSource } from '../verify/verify.ts';
import type { attestOptions } from './options.ts';

type AttestValues = AccountValues &
  OptionValues<typeof attestOptions> & { readonly file: string | undefined };

export async function runAttest(values: AttestValues, context: Context): Promise<number> {
  const { file, signers, row, abi, fields, adversary, epoch, input, data } = values;
  const hasTerms = (abi ?? fields ?? adversary ?? input[0] ?? data[0]) !== undefined;
  if (
    signers
      ? hasTerms || (file ?? row) !== undefined
      : file === undefined || (row !== undefined && (hasTerms || epoch !== undefined))
  )
    throw usageError(
      'expected one of three forms',
      'Write attest FILE --abi TYPES, attest FILE --row COLUMN=VALUE, or attest --signers.',
    );
  const trusted = await readTrust(values.trust ?? null, context);
  if (file === undefined) return printSigners(values, trusted, context);
  const bytes = await readProof(file);
  const copies = { input: inputSource(input, data, context) };
  const verifyWith: ProofVerifier = (proof, trust) =>
    verifyFile(proof, { name: file, trust, copies, host: commandHost(values, context) });
  // The statement must come from the validators' own policy, so the user's trust is a separate check.
  const verify: ProofVerifier = async (proof, trust) => {
    const own = trusted && (await verifyWith(proof, trusted));
    if (own !== null && !isProved(own)) throw new AttestError(own.code!, own.reason!);
    return verifyWith(proof, trust);
  };
  if (row !== undefined) return printRows(await loadAttestation(bytes, verify), row, context);

  const { output, signal } = context;
  const stem = file.replace(/\.(receipt|proof|attestation)$/, '');
  const files = { attestation: `${stem}.attestation`, envelope: `${stem}.dsse.json` };
  for (const path of Object.values(files)) await checkTarget(path);
  const terms = {
    abi,
    fields,
    epoch,
    signal,
    allowOtherRows: values.allowOtherRows,
    adversary: adversary === undefined ? undefined : adversaryWord(adversary, 0, context),
  };
  const made = await askNode(values, context, async (node) => {
    const keys = await keysOf(values, await node.genesis({ signal }), context);
    return makeAttestation(bytes, { ...terms, node, keys }, verify);
  });
  const earlier = readAttestation(
    await readProof(files.attestation).catch(() => new Uint8Array()),
  ).value;
  if (earlier !== null && evmHex(earlier.statement.rows) !== made.result.rows)
    output.warn(
      oneLine(
        `replacing ${files.attestation}, which had other rows, of the types ${earlier.subject.abi}`,
      ),
    );
  await writeWhole(files.attestation, made.bytes);
  await writeWhole(files.envelope, utf8(`${JSON.stringify(made.envelope, null, 2)}\n`));
  const { result, signatures, warnings } = made;
  warnings.forEach(output.warn);
  const { question, params, data: dataId, count } = result;
  // Validators sign a row only if its block has the table's current terms.
  const since = isTableProof(readAttestation(made.bytes).value!.subject.proof) && {
    start: result.time,
  };
  const shown = {
    question,
    params,
    data: dataId,
    ...since,
    rows: count,
    result: `(${Object.values(result)})`,
    signatures,
    ...files,
  };
  output.result({ result, signatures, ...since, ...files }, lines(shown));
  return exitCodes.done;
}

function lines(fields: object): string {
  return table(
    Object.entries(fields).map(([name, value]) => [
      name,
      Array.isArray(value) ? `[${value}]` : `${value}`,
    ]),
  );
}

async function printSigners(
  values: AttestValues,
  trust: Trust | null,
  context: Context,
): Promise<number> {
  const { output, signal } = context;
  const { epoch } = values;
  const { updates, warnings, ...latest } = await askNode(values, context, async (node) => {
    if (trust !== null) checkNetwork(trust, await node.genesis({ signal }));
    return contractSigners({ node, epoch, signal });
  });
  warnings.forEach(output.warn);
  if (epoch === undefined)
    output.note(
      'a contract trusts these signers, so compare them with the output of other operators',
    );
  else if (epoch === latest.epoch) output.note('the contract is up to date');
  output.result(
    { ...latest, updates },
    epoch === undefined
      ? lines(latest)
      : utf8(updates.map(({ calldata }) => `${calldata}\n`).join('')),
  );
  return epoch !== undefined && epoch < latest.epoch && updates.length === 0
    ? exitCodes.network
    : exitCodes.done;
}

function printRows(attestation: Attestation, filter: string, { output }: Context): number {
  const { columns, abi, rows, proof, result, signatures, warnings } = attestation;
  warnings.forEach(output.warn);
  const at = columns.findIndex((name) => filter.startsWith(`${name}=`));
  if (at < 0)
    throw usageError(
      '--row takes COLUMN=VALUE, with the exact name of a column',
      oneLine(`The columns are ${columns.join(', ')}.`),
    );
  const text = filter.slice(columns[at]!.length + 1);
  const wanted = abiType(abi[at]!).read(text);
  if (wanted === null)
    throw usageError(
      oneLine(`${text} does not fit the type ${abi[at]}`),
      'Check the value for typos.',
    );
  const found = rows.flatMap((row, index) =>
    row[at] === wanted
      ? [
          {
            index,
            values: row.map((value) => (typeof value === 'bigint' ? `${value}` : value)),
            proof: proof(index),
          },
        ]
      : [],
  );
  if (found.length === 0) throw new AttestError('ATTEST_NO_ROW', oneLine(`no row has ${filter}`));
  const shown = found.map(({ index, values, proof }) =>
    table([
      ['index', `${index}`],
      ...values.map((value, column) => [oneLine(columns[column]!), oneLine(`${value}`)]),
      ['proof', `[${proof}]`],
    ]),
  );
  output.result({ result, signatures, columns, rows: found }, shown.join('\n\n'));
  return exitCodes.done;
}
