/** The five transactions of TPC-C. The SQLite baseline runs these same functions. */
import type { QueryContext, WriteContext } from 'anwansi/table';
import * as v from 'valibot';
import { between, type data, Int, idOf, text } from './data.ts';

type Reader = QueryContext<typeof data>;
type Writer = WriteContext<typeof data>;

const District = between(1, 10);
/** A customer's number or last name. */
const Who = v.union([Int, text(16)]);
const Line = v.object({ item: Int, supplier: Int, quantity: between(1, 10) });

export const inputs = {
  newOrder: v.object({
    w: Int,
    d: District,
    c: Int,
    lines: v.pipe(v.array(Line), v.minLength(1), v.maxLength(15)),
  }),
  payment: v.object({
    w: Int,
    d: District,
    cw: Int,
    cd: District,
    who: Who,
    amount: between(100, 500_000),
  }),
  orderStatus: v.object({ w: Int, d: District, who: Who }),
  delivery: v.object({ w: Int, carrier: between(1, 10) }),
  stockLevel: v.object({ w: Int, d: District, threshold: between(10, 20) }),
};
export type Kind = keyof typeof inputs;
export type Input<K extends Kind> = v.InferOutput<(typeof inputs)[K]>;

/** Of several customers with one last name, takes the middle one by first name. */
function findCustomer({ db, refuse }: Reader, w: number, d: number, who: number | string) {
  if (typeof who === 'number')
    return db.customers.get(idOf(w, d, who)) ?? refuse('unknown-customer');
  const { rows } = db.customers.list('byName', { group: idOf(w, d, who) });
  return rows[Math.ceil(rows.length / 2) - 1]?.value ?? refuse('unknown-customer');
}

const lineIds = ({ w, d, o, lineCount }: { w: number; d: number; o: number; lineCount: number }) =>
  Array.from({ length: lineCount }, (_, index) => idOf(w, d, o, index + 1));

const addressOf = (row: Record<'street1' | 'street2' | 'city' | 'state' | 'zip', string>) => [
  row.street1,
  row.street2,
  row.city,
  row.state,
  row.zip,
];

export function newOrder({ db, timeMs, refuse }: Writer, { w, d, c, lines }: Input<'newOrder'>) {
  const warehouse = db.warehouses.get(idOf(w)) ?? refuse('missing-row');
  const district = db.districts.update(idOf(w, d), (row) => ({
    ...row,
    nextOrder: row.nextOrder + 1,
  }));
  const customer = db.customers.get(idOf(w, d, c)) ?? refuse('unknown-customer');
  const o = district.nextOrder - 1;
  const allLocal = lines.every((line) => line.supplier === w);
  db.orders.insert(idOf(w, d, o), {
    w,
    d,
    o,
    c,
    entryMs: timeMs,
    carrier: null,
    lineCount: lines.length,
    allLocal,
  });
  db.newOrders.insert(idOf(w, d, o), { w, d, o });

  let sum = 0;
  const shown = lines.map(({ item, supplier, quantity }, index) => {
    const { name, price, data: itemData } = db.items.get(idOf(item)) ?? refuse('unknown-item');
    const stock = db.stock.update(idOf(supplier, item), (row) => ({
      ...row,
      quantity: row.quantity - quantity + (row.quantity - quantity < 10 ? 91 : 0),
      ytd: row.ytd + quantity,
      orders: row.orders + 1,
      remoteOrders: row.remoteOrders + (supplier === w ? 0 : 1),
    }));
    const amount = quantity * price;
    sum += amount;
    const distInfo = stock.dist[d - 1]!;
    db.orderLines.insert(idOf(w, d, o, index + 1), {
      item,
      supplier,
      deliveryMs: null,
      quantity,
      amount,
      distInfo,
    });
    const isBrand = itemData.includes('ORIGINAL') && stock.data.includes('ORIGINAL');
    // A tuple, because the reply of a call with an id has at most 1 KiB.
    return [name, stock.quantity, isBrand ? 'B' : 'G', price, amount] as const;
  });
  const total = Math.round(
    sum * (1 - customer.discount / 1e4) * (1 + (warehouse.tax + district.tax) / 1e4),
  );
  const { last, credit, discount } = customer;
  return {
    o,
    last,
    credit,
    discount,
    taxes: [warehouse.tax, district.tax],
    entryMs: timeMs,
    total,
    lines: shown,
  };
}

export function payment(context: Writer, { w, d, cw, cd, who, amount }: Input<'payment'>) {
  const { db, timeMs } = context;
  const warehouse = db.warehouses.update(idOf(w), (row) => ({ ...row, ytd: row.ytd + amount }));
  const district = db.districts.update(idOf(w, d), (row) => ({ ...row, ytd: row.ytd + amount }));
  const customer = findCustomer(context, cw, cd, who);
  const { c, first, middle, last, phone, sinceMs, credit, creditLimit, discount } = customer;
  customer.balance -= amount;
  customer.ytdPayment += amount;
  customer.payments += 1;
  if (credit === 'BC')
    customer.data = `${[c, cd, cw, d, w, amount].join(' ')}|${customer.data}`.slice(0, 500);
  db.customers.set(idOf(cw, cd, c), customer);
  // History has no key in TPC-C and ids are not generated, so the customer's count of payments serves.
  const note = `${warehouse.name}    ${district.name}`;
  db.history.insert(idOf(cw, cd, c, customer.payments), {
    cw,
    cd,
    c,
    w,
    d,
    timeMs,
    amount,
    data: note,
  });
  return {
    addresses: [warehouse, district, customer].map(addressOf),
    c,
    first,
    middle,
    last,
    phone,
    sinceMs,
    credit,
    creditLimit,
    discount,
    timeMs,
    balance: customer.balance,
    data: credit === 'BC' ? customer.data.slice(0, 200) : null,
  };
}

export function orderStatus(context: Reader, { w, d, who }: Input<'orderStatus'>) {
  const { db, refuse } = context;
  const { c, first, middle, last, balance } = findCustomer(context, w, d, who);
  const order =
    db.orders.list('newest', { group: idOf(w, d, c), limit: 1 }).rows[0]?.value ??
    refuse('missing-row');
  const lines = lineIds(order).map((id) => {
    const { supplier, item, quantity, amount, deliveryMs } =
      db.orderLines.get(id) ?? refuse('missing-row');
    return [supplier, item, quantity, amount, deliveryMs] as const;
  });
  return {
    c,
    first,
    middle,
    last,
    balance,
    o: order.o,
    entryMs: order.entryMs,
    carrier: order.carrier,
    lines,
  };
}

export function delivery({ db, timeMs }: Writer, { w, carrier }: Input<'delivery'>) {
  const delivered: (number | null)[] = [];
  for (let d = 1; d <= 10; d++) {
    const [oldest] = db.newOrders.list('oldest', { group: idOf(w, d), limit: 1 }).rows;
    delivered.push(oldest?.value.o ?? null);
    if (!oldest) continue;
    db.newOrders.delete(oldest.id);
    const order = db.orders.update(oldest.id, (row) => ({ ...row, carrier }));
    let sum = 0;
    for (const id of lineIds(order))
      sum += db.orderLines.update(id, (row) => ({ ...row, deliveryMs: timeMs })).amount;
    db.customers.update(idOf(w, d, order.c), (row) => ({
      ...row,
      balance: row.balance + sum,
      deliveries: row.deliveries + 1,
    }));
  }
  return { delivered };
}

export function stockLevel({ db, refuse }: Reader, { w, d, threshold }: Input<'stockLevel'>) {
  const { nextOrder } = db.districts.get(idOf(w, d)) ?? refuse('missing-row');
  const items = new Set<number>();
  // Ids cannot be scanned without an index, so this reads each order for its number of lines.
  for (let o = Math.max(1, nextOrder - 20); o < nextOrder; o++) {
    const order = db.orders.get(idOf(w, d, o)) ?? refuse('missing-row');
    for (const id of lineIds(order))
      items.add((db.orderLines.get(id) ?? refuse('missing-row')).item);
  }
  let low = 0;
  for (const item of items)
    if ((db.stock.get(idOf(w, item)) ?? refuse('missing-row')).quantity < threshold) low++;
  return { low };
}
