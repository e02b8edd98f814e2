/** The routes for accounts, and for the transactions that they sign. */

import {
  type Action,
  signedTransactionCodec,
  transactionId,
} from '../../../protocol/account/transaction.ts';
import { hex, sameBytes, unhex } from '../../../protocol/bytes.ts';
import { presentPrice } from '../../../protocol/ledger/accounts/transaction-price.ts';
import { machineStore } from '../../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { tableStore } from '../../../protocol/ledger/tables/store.ts';
import {
  entryPrice,
  overtakes,
  tryTransaction,
} from '../../../protocol/replica/transaction-pool.ts';
import { urlOf } from '../../api-schema/routes/declaration.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { type AccountView, cborType, type TransactionView } from '../../api-schema/schemas.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';
import { batchMissingCode } from '../tables/batch-gate.ts';
import type { Backlog } from './back-pressure.ts';
import type { ApiDeps } from './dependencies.ts';
import { bondsOf, epochOf, seatsOwnedBy } from './epoch-view.ts';
import { ApiServerError, RulingError, refused } from './error.ts';
import { orderName } from './order-waiters.ts';
import { bytesResponse, json, type Route, route } from './route.ts';
import { finalFreshness, reasonOf } from './status-view.ts';
import { canSchedule } from './table-schedule.ts';

/** The routes of accounts and transactions. */
export function accountRoutes({ node, log }: ApiDeps, backlog: Backlog): readonly Route[] {
  return [
    route(routes.account, ({ params }) => json(accountView(node, unhex(params.key)!))),
    route(routes.submitTransaction, async ({ request, body }) => {
      const arrivedMs = performance.now();
      const signed = signedTransactionCodec.decode(await body());
      const id = transactionId(signed.transaction);
      const { account: writer, actions, latestMs } = signed.transaction;
      if (node.transaction(id) === null) checkRecipients(node, actions);
      // Seat changes and evidence are accepted under any load.
      const isNewWork =
        actions.every(isWork) &&
        latestMs >= node.state().final.header.timeMs &&
        node.transaction(id) === null;
      const isAhead = (): boolean => {
        const { final, pool, rules } = node.state();
        const { transactions } = pool;
        return overtakes(transactions, signed, tryTransaction(final, signed, rules.ledger));
      };
      const submit = () => node.submitTransaction(signed);
      let verdict = await (isNewWork ? backlog.admit(request, submit, isAhead) : submit());
      // The batch may have been uploaded to another node. The fetch must not occupy room in the
      // backlog, or requests for batches that nobody has would keep all other clients out.
      const isMissing = verdict.verdict === 'reject' && verdict.code === batchMissingCode;
      if (isMissing && (await node.fetchInputs(signed))) verdict = await submit();
      if (verdict.verdict !== 'accept') throw refused(verdict);
      for (const action of actions) {
        if (action.kind !== 'table' || action.change.kind !== 'order') continue;
        const { table, tag } = action.change;
        const ms = performance.now() - arrivedMs;
        log({ kind: 'order', order: orderName({ table, writer, tag }), ms });
      }
      const location = urlOf(routes.transaction, { params: { id: hex(id) } });
      return json(transactionView(node, id), 202, { location });
    }),
    route(routes.expiryProof, async ({ params, query }) => {
      const proof = await node.expiryProof({
        account: unhex(params.key)!,
        nonce: BigInt(`0x${params.nonce}`),
        latestMs: Number(query.latestMs),
      });
      if (proof === 'not-reached') throw new ApiServerError({ code: 'API_EXPIRY_NOT_REACHED' });
      if (proof === 'not-kept') throw new ApiServerError({ code: 'API_EXPIRY_NOT_KEPT' });
      return bytesResponse(proof, cborType);
    }),
    route(routes.transaction, ({ params }) => json(transactionView(node, unhex(params.id)!))),
  ];
}

function isWork(action: Action): boolean {
  if (action.kind === 'table') return ['create', 'apply', 'order'].includes(action.change.kind);
  return action.kind === 'transfer' || action.kind === 'update';
}

function accountView(node: AnwansiNode, key: Uint8Array): AccountView {
  const { final, pool } = node.state();
  const { header, map } = final;
  const cursor = new StateCursor(map);
  const epoch = epochOf(node);
  const owns = seatsOwnedBy(epoch, key);
  return {
    key: hex(key),
    tokens: String(cursor.tokens(key)),
    seats: owns.flatMap(({ seat }) => (seat === null ? [] : [seat])),
    owns: [...owns],
    bonds: bondsOf(cursor, epoch, key),
    entryPrice: `${entryPrice(pool.transactions, presentPrice(cursor, node.rules), key)}`,
    at: header.height,
    ...finalFreshness(node),
  };
}

/** @throws ApiServerError API_TRANSACTION_UNKNOWN */
function transactionView(node: AnwansiNode, id: Uint8Array): TransactionView {
  const fate = node.transaction(id);
  if (fate === null)
    throw new ApiServerError({ code: 'API_TRANSACTION_UNKNOWN', transaction: hex(id) });
  const { terms, state, height, reason, paid } = fate;
  const { account, price, latestMs } = terms;
  return {
    id: hex(id),
    account: hex(account),
    state,
    height,
    reason: reason === null ? null : reasonOf(reason),
    price: String(paid ?? price),
    latest: new Date(latestMs).toISOString(),
  };
}

/**
 * The ledger would accept such a transaction, and the tokens or seat would be lost. Our client checks
 * more (`node/client/accounts/identifiers.ts`); this protects custom clients and earlier releases.
 * @throws RulingError IDENTIFIER_KIND
 */
function checkRecipients(node: AnwansiNode, actions: readonly Action[]): void {
  const { final, rules } = node.state();
  const cursor = new StateCursor(final.map);
  const kindOf = (to: Uint8Array, acceptsMachine: boolean): string | null => {
    if (sameBytes(to, rules.ledger.network)) return 'the id of the network';
    if (cursor.job(to) !== null) return 'the id of a job';
    if (node.transaction(to) !== null) return 'the id of a transaction';
    if (tableStore(cursor).head(to).get() !== null) return 'the address of a table';
    const machine = machineStore(cursor).machine(to).get();
    if (machine?.isDeleted) return 'the address of a deleted machine';
    return machine !== null && !acceptsMachine ? 'the address of a machine' : null;
  };
  for (const action of actions) {
    const gift = action.kind === 'motion' ? action.change : action;
    if (gift.kind !== 'transfer' && gift.kind !== 'entrust' && gift.kind !== 'issue') continue;
    const head = gift.kind === 'transfer' ? tableStore(cursor).head(gift.to).get() : null;
    if (head !== null && canSchedule(rules.ledger, head)) continue;
    const kind = kindOf(gift.to, gift.kind !== 'entrust');
    if (kind !== null)
      throw new RulingError(
        { code: 'IDENTIFIER_KIND', status: 422 },
        `expected the public key of an account, but ${hex(gift.to)} is ${kind}`,
      );
  }
}
