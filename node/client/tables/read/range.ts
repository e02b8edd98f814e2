/** Reads the rows with a prefix, with a proof that the client assembles from the head and witnesses. */

import { assert } from '../../../../protocol/assert.ts';
import { parseJson } from '../../../../protocol/json.ts';
import { separatorOf } from '../../../../protocol/ledger/tables/store.ts';
import { issueTableProof } from '../../../../protocol/receipt/table/proof.ts';
import {
  type KeyRange,
  rangeFlaw,
  rangeLimits,
  rangeQuery,
} from '../../../../protocol/receipt/table/range.ts';
import { grains, spanQuery } from '../../../../protocol/table/trie/view.ts';
import { witnessOf } from '../../../../protocol/table/trie/witness.ts';
import type { Freshness } from '../../../api-schema/freshness.ts';
import { cidView } from '../../../api-schema/table-views.ts';
import { checkedKey, type TableRow } from '../../../verifier/tables/batch.ts';
import { quoted, TableError } from '../../../verifier/tables/error.ts';
import { checkedAnswer, type TableEndpoints } from '../endpoints.ts';
import type { ReadSession } from '../session.ts';
import { stateProofIn } from './many-rows.ts';
import { audited, provedRow } from './read.ts';
import { remoteTrie } from './trie-version.ts';

/** Selects a part of the rows with a prefix. Default: all of them. */
export type RangeOptions = {
  /** Starts at this key, which must begin with the prefix. */
  readonly from?: string | null | undefined;
  /** Starts after this key, such as the last one of the previous page. */
  readonly after?: string | null | undefined;
  /** The maximum number of rows, up to 16,384. */
  readonly limit?: number | null | undefined;
};

/** Rows of one version, in key order. `proof` is for `anwansi verify`. */
export type RowRange<Value = unknown> = {
  readonly rows: readonly TableRow<Value>[];
  /** Whether the limit has left out rows after the last one. */
  readonly hasMore: boolean;
  readonly version: number;
  readonly root: string;
  readonly proof: Uint8Array;
};

/** An unknown option is refused, because ignoring it would prove other rows than the caller expects. */
function rangeOf(prefix: string, options: RangeOptions): KeyRange {
  const { from = null, after = null, limit = null, ...others } = options ?? {};
  if (typeof options !== 'object' || Object.values(others).some((one) => one !== undefined))
    throw new TableError('USAGE', 'expected the options of a range as { from, after, limit }');
  if (from !== null && after !== null)
    throw new TableError('TABLE_RANGE', 'a range starts either from a key or after a key');
  if (limit !== null && !(Number.isInteger(limit) && limit >= 1 && limit <= rangeLimits.rows))
    throw new TableError('TABLE_RANGE', `the limit of a range is from 1 to ${rangeLimits.rows}`);
  const range = { prefix, from: after ?? from ?? prefix, isAfter: after !== null, limit };
  for (const key of [prefix, range.from]) checkedKey(key, null);
  return range;
}

function tooLarge({ prefix, limit }: KeyRange, bound: string): TableError {
  return new TableError(
    'TABLE_RANGE_TOO_LARGE',
    `the rows with the prefix ${quoted(prefix)} exceed the ${bound} of one proof; read them in pages with a ${limit === null ? '' : 'smaller '}limit, and start each page after the last key of the previous one`,
  );
}

/**
 * @param at - A proof of any row, whose version is read. Default: the latest version.
 * @throws TableError TABLE_NO_SEPARATOR, TABLE_RANGE, TABLE_RANGE_TOO_LARGE
 */
export async function provedRange<Value>(
  session: ReadSession,
  table: Uint8Array,
  prefix: string,
  options: RangeOptions = {},
  at?: Awaited<ReturnType<typeof provedRow>>,
): Promise<Freshness & RowRange<Value>> {
  const range = rangeOf(prefix, options);
  const {
    head,
    proof: headProof,
    blockTimeMs,
    staleWarning,
  } = at ?? (await provedRow(session, table, '-'));
  const { version, root } = head;
  const separator = separatorOf(head);
  const flaw = rangeFlaw(range, separator);
  if (flaw !== null)
    throw new TableError(separator === null ? 'TABLE_NO_SEPARATOR' : 'TABLE_RANGE', flaw);
  const query = rangeQuery(range, separator);
  const view = await checkedAnswer(session.ask, (ask) => {
    let bytes = 0;
    const witness: TableEndpoints['witness'] = async (...asked) => {
      const answer = await ask.witness(...asked);
      bytes += answer.length;
      if (bytes <= rangeLimits.witnessBytes) return answer;
      throw tooLarge(range, `${rangeLimits.witnessBytes / 2 ** 20} MiB`);
    };
    return remoteTrie({ witness }, table, head)([query]);
  });
  const subtrees = view.pieces(spanQuery(grains.whole, query));
  if (range.limit === null && subtrees.reduce((sum, { rows }) => sum + rows, 0) > rangeLimits.rows)
    throw tooLarge(range, `${rangeLimits.rows} rows`);
  const witness = witnessOf(view, [query]);
  const proof = issueTableProof(stateProofIn(headProof), { kind: 'range', range, witness });
  const proved = audited(session, table, proof);
  assert(proved.kind === 'range', 'a proof is of the kind that was issued');
  const rows = proved.rows.map(({ key, value }) => ({ key, value: parseJson(value) as Value }));
  const { hasMore } = proved;
  return { rows, hasMore, version, root: cidView(root), proof, blockTimeMs, staleWarning };
}
