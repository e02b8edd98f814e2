/** The routes for accounts, and for the transactions that they sign. */
import {
  type Action,
  signedTransactionCodec,
  transactionId,
} from '../../protocol/account/transaction.ts';
import { hex, unhex } from '../../protocol/bytes.ts';
import { presentPrice } from '../../protocol/ledger/accounts/transaction-price.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { entryPrice, overtakes, tryTransaction } from '../../protocol/replica/transaction-pool.ts';
import { urlOf } from '../api-schema/routes/declaration.ts';
import { routes } from '../api-schema/routes/routes.ts';
import type { AccountView, TransactionView } from '../api-schema/schemas.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';
import { batchMissingCode } from '../runtime/tables/batch-gate.ts';
import type { Backlog } from './back-pressure.ts';
import type { ApiParts } from './dependencies.ts';
import { bondsOf, epochOf, seatsOwnedBy } from './epoch-view.ts';
import { ApiServerError, refused } from './error.ts';
import { checkRecipients } from './recipients.ts';
import { json, type Route, route } from './route.ts';
import { reasonOf } from './status-view.ts';

/** The routes of accounts and transactions. */
export function accountRoutes({ node }: ApiParts, backlog: Backlog): readonly Route[] {
  return [
    route(routes.account, ({ params }) => json(accountView(node, unhex(params.key)!))),
    route(routes.submitTransaction, async ({ request, body }) => {
      const signed = signedTransactionCodec.decode(await body());
      const id = transactionId(signed.transaction);
      const { actions, latestMs } = signed.transaction;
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
      const location = urlOf(routes.transaction, { params: { id: hex(id) } });
      return json(transactionView(node, id), 202, { location });
    }),
    route(routes.transaction, ({ params }) => json(transactionView(node, unhex(params.id)!))),
  ];
}

function isWork(action: Action): boolean {
  if (action.kind === 'table') return ['create', 'apply'].includes(action.change.kind);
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
  };
}

/** @throws ApiServerError API_TRANSACTION_UNKNOWN */
function transactionView(node: AnwansiNode, id: Uint8Array): TransactionView {
  const fate = node.transaction(id);
  if (fate === null)
    throw new ApiServerError({ code: 'API_TRANSACTION_UNKNOWN', transaction: hex(id) });
  const { signed, state, height, reason, paid } = fate;
  const { account, price, latestMs } = signed.transaction;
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
