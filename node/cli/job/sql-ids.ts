/** The ids that `sql --local --abi` prints for a contract. */
import { evmHex } from '../../../protocol/attest/abi.ts';
import { AttestError } from '../../../protocol/attest/error.ts';
import { readSqlResult } from '../../engines/sql/result.ts';
import {
  abiValues,
  commaList,
  type PinnedQuery,
  queryIds,
  resultCells,
} from '../../verifier/attest/ids.ts';
import type { Context } from '../frame/command.ts';
import { adversaryWord } from './check-options.ts';

/** Fails wherever validators would, so that nobody funds a result that cannot be attested. @throws AttestError */
export function contractIds(
  query: PinnedQuery & { readonly cautions: readonly string[] },
  result: Uint8Array,
  values: Readonly<Record<'abi' | 'adversary', string | undefined>>,
  context: Context,
): Readonly<Record<string, string>> {
  if (query.cautions.length > 0)
    throw new AttestError(
      'ATTEST_CAUTION',
      `validators would refuse this query: ${query.cautions.join('; ')}`,
    );
  const abi = commaList(values.abi!);
  abiValues(resultCells(readSqlResult(result)), abi);
  const ids = queryIds(query, {
    abi,
    adversary: adversaryWord(values.adversary ?? '0.2', 0, context),
  });
  return Object.fromEntries(Object.entries(ids).map(([name, id]) => [name, evmHex(id)]));
}
