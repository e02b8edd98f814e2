/** The nine relations of TPC-C. Money is in cents, and rates are in ten-thousandths. */
import { collection, defineData } from 'anwansi/table';
import * as v from 'valibot';

export const text = (max: number) => v.pipe(v.string(), v.maxLength(max));
export const between = (min: number, max: number) =>
  v.pipe(v.number(), v.integer(), v.minValue(min), v.maxValue(max));
export const Int = v.pipe(v.number(), v.safeInteger());

/** An id is one string, so a composite key is joined by hand. */
export const idOf = (...parts: (number | string)[]) => parts.join('-');

const address = {
  street1: text(20),
  street2: text(20),
  city: text(20),
  state: text(2),
  zip: text(9),
};

export const schemas = {
  warehouses: v.object({ name: text(10), ...address, tax: Int, ytd: Int }),
  districts: v.object({ name: text(10), ...address, tax: Int, ytd: Int, nextOrder: Int }),
  customers: v.object({
    w: Int,
    d: Int,
    c: Int,
    first: text(16),
    middle: text(2),
    last: text(16),
    ...address,
    phone: text(16),
    sinceMs: Int,
    credit: v.picklist(['GC', 'BC']),
    creditLimit: Int,
    discount: Int,
    balance: Int,
    ytdPayment: Int,
    payments: Int,
    deliveries: Int,
    data: text(500),
  }),
  history: v.object({
    cw: Int,
    cd: Int,
    c: Int,
    w: Int,
    d: Int,
    timeMs: Int,
    amount: Int,
    data: text(24),
  }),
  orders: v.object({
    w: Int,
    d: Int,
    o: Int,
    c: Int,
    entryMs: Int,
    carrier: v.nullable(Int),
    lineCount: Int,
    allLocal: v.boolean(),
  }),
  newOrders: v.object({ w: Int, d: Int, o: Int }),
  orderLines: v.object({
    item: Int,
    supplier: Int,
    deliveryMs: v.nullable(Int),
    quantity: Int,
    amount: Int,
    distInfo: text(24),
  }),
  items: v.object({ image: Int, name: text(24), price: Int, data: text(50) }),
  stock: v.object({
    quantity: Int,
    dist: v.pipe(v.array(text(24)), v.length(10)),
    ytd: Int,
    orders: Int,
    remoteOrders: Int,
    data: text(50),
  }),
};

export const data = defineData({
  rows: {
    warehouses: collection(schemas.warehouses),
    districts: collection(schemas.districts),
    customers: collection(schemas.customers, {
      byName: { group: (row) => idOf(row.w, row.d, row.last), sort: (row) => row.first },
    }),
    history: collection(schemas.history),
    orders: collection(schemas.orders, {
      newest: { group: (row) => idOf(row.w, row.d, row.c), sort: (row) => -row.o },
    }),
    newOrders: collection(schemas.newOrders, {
      oldest: { group: (row) => idOf(row.w, row.d), sort: (row) => row.o },
    }),
    orderLines: collection(schemas.orderLines),
    items: collection(schemas.items),
    stock: collection(schemas.stock),
  },
  settings: v.object({ loader: v.string() }),
  refusals: ['forbidden', 'unknown-item', 'unknown-customer', 'missing-row'],
});

export type Name = keyof typeof schemas;
export type Row<N extends Name> = v.InferOutput<(typeof schemas)[N]>;
