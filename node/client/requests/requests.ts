/**
 * A table as the page of an end user sees it: without an account, a token or a way to pay.
 *
 * 1. The page has a *signer*: a WebCrypto key (`signers.ts`) or a passkey (`passkeys.ts`).
 * 2. `sign` reads a verified head of the table, and signs a *request* for it (`request.ts`).
 * 3. The page gives the request to any back end, which checks its form (`parse.ts`), submits it and pays.
 * 4. The table's program checks the signature, and stores the outcome in the request's *marker* row.
 * 5. `outcome` proves that row, or proves that it can no longer appear (`outcome.ts`).
 *
 * Deadlines are in chain time, so they come from verified blocks, and never from the device's clock.
 */

import { hex } from '../../../protocol/bytes.ts';
import { portableSuite } from '../../../protocol/crypto/signature.ts';
import { networkId } from '../../../protocol/ledger/genesis.ts';
import type { TableHead } from '../../../protocol/ledger/tables/store.ts';
import type { Freshness } from '../../api-schema/freshness.ts';
import { sharedSignal } from '../../base/async.ts';
import { quoted, TableError } from '../../verifier/tables/error.ts';
import type { Client } from '../http/http.ts';
import { anyAge } from '../http/proved.ts';
import { checkOptions, networkFields } from '../options.ts';
import { tableEndpoints } from '../tables/endpoints.ts';
import type { RangeOptions, RowRange } from '../tables/read/range.ts';
import { latestRow, namedTable, provedRow, type VerifiedRow } from '../tables/read/read.ts';
import { type RowStatement, statementOfProof } from '../tables/read/statements.ts';
import { rowByUserKey, unambiguousRange } from '../tables/read/user-keys.ts';
import type { ReadSession } from '../tables/session.ts';
import { type TrustOption, trustedGenesis, trustOf } from '../trust-option.ts';
import { type SigningBasis, signWithLifetime } from './lifetime.ts';
import { awaitOutcome, type OutcomeOptions, type RequestOutcome } from './outcome.ts';
import type { RequestSigner, SignedRequest } from './request.ts';

/** The options of {@link openRequests}. */
export type RequestsOptions = {
  /** A client of a node that lists the page's origin. It needs no token. */
  readonly node: Client;
  /** The network that the page believes. It is required, because the node is not believed. */
  readonly trust: TrustOption;
  /** The table's address, or OWNER/NAME. */
  readonly table: string;
  readonly signal?: AbortSignal | undefined;
};

/** One table, for a user without an account. Everything that it returns is verified. */
export type RequestTable = {
  /** In hexadecimal. */
  readonly address: string;
  /**
   * Signs a request, which any back end can pass to `writer.send`. It is plain JSON.
   * @param options - `lifetimeMs` is in chain time, and at most 24 hours. Default: 5 minutes.
   */
  readonly sign: (
    signer: RequestSigner,
    key: string,
    body: unknown,
    options?: { readonly lifetimeMs?: number | undefined },
  ) => Promise<SignedRequest>;
  /** Waits until a proof shows what became of a request. Otherwise its status is `unknown`. */
  readonly outcome: <Reply = unknown>(
    request: SignedRequest,
    options?: OutcomeOptions,
  ) => Promise<RequestOutcome<Reply>>;
  /** A row of the latest version. */
  readonly get: <Value = unknown>(key: string) => Promise<VerifiedRow<Value>>;
  /** The rows of the latest version whose keys begin with a prefix, which must contain `/`. */
  readonly range: <Value = unknown>(
    prefix: string,
    options?: RangeOptions,
  ) => Promise<Freshness & RowRange<Value>>;
  /** A file that shows one row, such as a request's marker, and nothing about its neighbors. */
  readonly statement: <Value = unknown>(key: string) => Promise<Freshness & RowStatement<Value>>;
};

/**
 * Opens a table for a user who signs requests, and reads rows with proofs.
 * @throws TableError TABLE_UNKNOWN, TABLE_NEEDS_FORMAT_2, TABLE_NO_SEPARATOR
 */
export async function openRequests(options: RequestsOptions): Promise<RequestTable> {
  checkOptions('openRequests', options, { ...networkFields, trust: true, table: true });
  const { node } = options;
  const trust = trustOf(options.trust);
  if (trust === null)
    throw new TableError(
      'USAGE',
      "openRequests needs `trust`: the content of a trust file, or 'dev'",
    );
  const signal = sharedSignal(options.signal);
  // Each proof is checked against the trust file, and must belong to this network.
  const network = networkId(await trustedGenesis(node, trust, signal));
  const ask = tableEndpoints(node, { signal });
  const session: ReadSession = { node, ask, trust, network, signal, suite: portableSuite };
  const table = namedTable({ network }, options.table);
  const current = async (): Promise<SigningBasis> => {
    const { head, blockTimeMs } = await provedRow(session, table, '-', anyAge);
    return { scope: { table: hex(table), createdMs: creationOf(head) }, timeMs: blockTimeMs };
  };
  await current();
  const rowOf = <Value>(key: string) =>
    rowByUserKey(null, key, (stored) => latestRow<Value>(session, table, stored));
  return {
    address: hex(table),
    sign: async (signer, key, body, given = {}) => {
      checkOptions('sign', given, { lifetimeMs: true });
      return signWithLifetime(signer, { key, body, lifetimeMs: given.lifetimeMs }, current);
    },
    outcome: (request, given = {}) => awaitOutcome(session, table, request, given),
    get: rowOf,
    range: (prefix, given) => unambiguousRange(session, table, prefix, given),
    statement: async <Value>(key: string) => {
      const { version, proof, blockTimeMs, staleWarning } = await rowOf(key);
      const made = (await statementOfProof(session, table, version, proof)) as RowStatement<Value>;
      return { ...made, blockTimeMs, staleWarning };
    },
  };
}

/** Rejects a table that could not store markers. */
function creationOf(head: TableHead): number {
  const { name } = head;
  const advice = 'its owner must create a table with `--separator /`';
  if (head.format === 1)
    throw new TableError(
      'TABLE_NEEDS_FORMAT_2',
      `signed requests need format 2, but the table ${name} has format 1; ${advice}`,
    );
  const { createdMs, separator } = head;
  if (separator !== '/')
    throw new TableError(
      'TABLE_NO_SEPARATOR',
      `signed requests need the separator "/", but the table ${name} has ${separator ? quoted(separator) : 'none'}; ${advice}`,
    );
  return createdMs;
}
