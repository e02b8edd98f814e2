/** TPC-C as a table. Every writer of the table is a terminal. */
import { type BulkCaller, defineTable } from 'anwansi/table';
import { data } from './data.ts';
import { delivery, inputs, newOrder, orderStatus, payment, stockLevel } from './transactions.ts';

const allow = ({ writer, settings }: BulkCaller<typeof data>) => writer === settings.loader;

export default defineTable(data, {
  newOrder: data.transaction(inputs.newOrder, newOrder),
  payment: data.transaction(inputs.payment, payment),
  delivery: data.transaction(inputs.delivery, delivery),
  orderStatus: data.transaction(inputs.orderStatus, orderStatus),
  stockLevel: data.transaction(inputs.stockLevel, stockLevel),

  // The two that only read can also run on the caller's computer.
  orderStatusQuery: data.query(inputs.orderStatus, orderStatus),
  stockLevelQuery: data.query(inputs.stockLevel, stockLevel),

  becomeLoader: data.transaction(({ db, writer, isOwner, refuse }) => {
    if (!isOwner) return refuse('forbidden');
    db.settings.set({ loader: writer });
  }),
  warehouses: data.import({ into: 'warehouses', allow }),
  districts: data.import({ into: 'districts', allow }),
  customers: data.import({ into: 'customers', allow }),
  history: data.import({ into: 'history', allow }),
  orders: data.import({ into: 'orders', allow }),
  newOrders: data.import({ into: 'newOrders', allow }),
  orderLines: data.import({ into: 'orderLines', allow }),
  items: data.import({ into: 'items', allow }),
  stock: data.import({ into: 'stock', allow }),
});
