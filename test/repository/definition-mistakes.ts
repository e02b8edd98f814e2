/** Mistakes that must be type errors. `.ci/run` copies this file into a project of the installed package. */
import { type OpenTableOptions, openTable } from 'anwansi/client';
import { collection, defineData } from 'anwansi/table';
import * as v from 'valibot';
import definition from '../../programs/templates/table/source/program.ts';

declare const options: OpenTableOptions;
const shop = await openTable(definition, options);
const payment = { from: 'ama', to: 'jonas', cents: 1 };
(await shop.pay(payment)).left.toFixed();
// @ts-expect-error: a wrong operation name
await shop.pai(payment);
// @ts-expect-error: a wrong input
await shop.pay({ ...payment, cents: '1' });
// @ts-expect-error: a wrong use of a reply
(await shop.pay(payment)).left.toUpperCase();
await shop.$rows.accounts.list('byBranch', { group: 'north' });
// @ts-expect-error: a wrong index name
await shop.$rows.accounts.list('byCity', { group: 'north' });
// @ts-expect-error: a misspelled option
await shop.$rows.accounts.list('byBranch', { group: 'north', limt: 1 });
let after: string | null = null;
do {
  const page = await shop.$rows.accounts.list('byBranch', { group: 'north', after, limit: 9 });
  after = page.next;
} while (after !== null);
await shop.$events.paid.read();
// @ts-expect-error: a wrong event name
await shop.$events.payed.read();

const data = defineData({ rows: { notes: collection(v.object({})) }, refusals: ['forbidden'] });
data.transaction(({ refuse }) => refuse('forbidden'));
// @ts-expect-error: a wrong refusal code
data.transaction(({ refuse }) => refuse('denied'));
data.transaction(({ db }) => db.notes.set('a', {}));
// @ts-expect-error: a write in a query
data.query(({ db }) => db.notes.set('a', {}));

const counted = defineData({ rows: {}, counters: { sold: { min: 0 } } });
counted.transaction(({ db }) => db.sold.add('a', db.sold.get('b')));
// @ts-expect-error: a counter cannot be set
counted.transaction(({ db }) => db.sold.set('a', 1));
// @ts-expect-error: an addition in a query
counted.query(({ db }) => db.sold.add('a', 1));
// @ts-expect-error: a wrong counter name
await shop.$counters.sold.get('a');
