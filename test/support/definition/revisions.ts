/**
 * Generates the revisions of one small application, with changes that are safe and changes that are not.
 *
 * A *revision* chooses the names, forms and indexes of the data. Its operations take and return accounts in one
 * fixed form, so one model can predict all revisions, and the calls of an old client stay valid.
 */
import * as v from 'valibot';
import { collection, defineData, defineTable } from '../../../node/definition/define.ts';
import type { Chance } from '../../simulation/random.ts';
import type { Untyped } from './untyped.ts';

export type Account = { amount: number; town: string; mail: string; note?: string; level?: number };

type Migration = Readonly<Record<string, Untyped>>;
type Index = { readonly name: string; readonly ignoresCase: boolean };

export type Revision = {
  readonly collection: string;
  readonly amount: { readonly name: string; readonly scale: number };
  readonly town: string;
  readonly hasNote: boolean;
  /** The default of the field `level`, or null without that field. */
  readonly level: number | null;
  readonly byTown: Index;
  readonly byMail: Index | null;
  readonly sharesIds: boolean;
  readonly stream: { readonly name: string; readonly field: string };
  readonly counter: string;
  readonly setting: string;
  /** Without `over` and `into`, unless they are about the settings. */
  readonly migrations: readonly Migration[];
};

export const firstRevision: Revision = {
  collection: 'accounts',
  amount: { name: 'amount', scale: 1 },
  town: 'town',
  hasNote: true,
  level: null,
  byTown: { name: 'byTown', ignoresCase: false },
  byMail: { name: 'byMail', ignoresCase: false },
  sharesIds: false,
  stream: { name: 'paid', field: 'sum' },
  counter: 'revenue',
  setting: 'rate',
  migrations: [],
};

/** The text of an index function does not show this choice, as with a helper function. */
export const groupIn = ({ ignoresCase }: Index, text: string): string =>
  ignoresCase ? text.toLowerCase() : text;

/** `remedy` makes the change safe, and a careless author leaves it out. */
type Change = {
  readonly edit: Partial<Revision>;
  readonly migration?: Migration;
  readonly remedy?: Partial<Revision>;
};

/** @param tag - Makes new names unique. */
function changesOf(old: Revision, tag: number): Record<string, Change> {
  const flipped = (index: Index): Index => ({ ...index, ignoresCase: !index.ignoresCase });
  const byMail = old.byMail && flipped(old.byMail);
  const amount = { name: `amount${tag}`, scale: 10 * old.amount.scale };
  return {
    move: { edit: { collection: `accounts${tag}` }, migration: { from: old.collection } },
    rename: { edit: { town: `town${tag}` }, migration: { rename: { [old.town]: `town${tag}` } } },
    convert: {
      edit: { amount },
      migration: {
        when: (row: Untyped) => old.amount.name in row,
        run: ({ [old.amount.name]: value, ...row }: Untyped) => ({
          ...row,
          [amount.name]: 10 * value,
        }),
      },
    },
    note: old.hasNote
      ? { edit: { hasNote: false }, migration: { remove: ['note'] } }
      : { edit: { hasNote: true, migrations: old.migrations.filter(({ remove }) => !remove) } },
    default: { edit: { level: tag } },
    index: {
      edit: { byTown: flipped(old.byTown) },
      remedy: { byTown: { ...flipped(old.byTown), name: `byTown${tag}` } },
    },
    unique: {
      edit: { byMail },
      remedy: { byMail: { ignoresCase: byMail?.ignoresCase ?? false, name: `byMail${tag}` } },
    },
    noUnique: { edit: { byMail: null } },
    caller: { edit: { sharesIds: !old.sharesIds } },
    stream: { edit: { stream: { ...old.stream, name: `paid${tag}` } } },
    event: { edit: { stream: { ...old.stream, field: `sum${tag}` } } },
    counter: { edit: { counter: `revenue${tag}` } },
    setting: {
      edit: { setting: `rate${tag}` },
      migration: { over: 'settings', rename: { [old.setting]: `rate${tag}` } },
    },
    cleanup: { edit: { migrations: [] } },
  };
}

export const changeKinds = Object.keys(changesOf(firstRevision, 0));

/** Makes one or two changes. */
export function nextRevision(old: Revision, tag: number, random: Chance) {
  const draw = (): string => changeKinds[random.below(changeKinds.length)]!;
  const kinds = [...new Set(random.percent(30) ? [draw(), draw()] : [draw()])];
  let revision = old;
  for (const kind of kinds) {
    const { edit, migration, remedy } = changesOf(revision, tag)[kind]!;
    revision = { ...revision, ...edit };
    if (random.percent(35)) continue;
    revision = { ...revision, ...remedy, migrations: revision.migrations.concat(migration ?? []) };
  }
  return { revision, kinds };
}

export function storedForm({ amount, town, hasNote, level }: Revision, account: Account): object {
  return {
    [amount.name]: account.amount * amount.scale,
    [town]: account.town,
    mail: account.mail,
    ...(hasNote && account.note !== undefined && { note: account.note }),
    ...(level !== null && account.level !== undefined && { level: account.level }),
  };
}

export function accountOf(
  { amount, town, hasNote, level }: Revision,
  row: Untyped,
): Account | null {
  return (
    row && {
      amount: row[amount.name] / amount.scale,
      town: row[town],
      mail: row.mail,
      ...(hasNote && row.note !== undefined && { note: row.note }),
      ...(level !== null && { level: row.level }),
    }
  );
}

function dataOf(revision: Revision): Untyped {
  const { collection: name, amount, town, hasNote, level, byTown, byMail, stream } = revision;
  const Row = v.object({
    [amount.name]: v.number(),
    [town]: v.string(),
    mail: v.string(),
    ...(hasNote && { note: v.optional(v.string()) }),
    ...(level !== null && { level: v.optional(v.number(), level) }),
  });
  const indexes = {
    [byTown.name]: { group: (row: Untyped) => groupIn(byTown, row[town]) },
    ...(byMail && {
      [byMail.name]: { group: (row: Untyped) => groupIn(byMail, row.mail), unique: true },
    }),
  };
  return defineData({
    rows: { [name]: collection(Row, indexes) },
    counters: { [revision.counter]: {} },
    settings: v.object({ [revision.setting]: v.optional(v.number(), 0) }),
    events: {
      [stream.name]: { schema: v.object({ [stream.field]: v.number() }), lifetimeMs: 86_400_000 },
    },
    migrations: revision.migrations.map((one) =>
      'from' in one ? { ...one, into: name } : { over: name, ...one },
    ),
  } as Untyped);
}

/** The operations build each row anew, so they erase a field that their revision does not know. */
export function definitionOf(revision: Revision): Untyped {
  const { collection: name, counter, stream, setting } = revision;
  const data = dataOf(revision);
  const writing = (run: (context: Untyped, input: Untyped) => unknown) =>
    data.transaction(v.any(), run);
  const update = (db: Untyped, id: string, change: (account: Account) => Partial<Account>): void =>
    void db[name].update(id, (row: Untyped) => {
      const account = accountOf(revision, row)!;
      return storedForm(revision, { ...account, ...change(account) });
    });
  const operations = {
    put: writing(({ db }, [id, account]) => void db[name].set(id, storedForm(revision, account))),
    close: writing(({ db }, id) => void db[name].delete(id)),
    relocate: writing(({ db }, [id, town]) => update(db, id, () => ({ town }))),
    pay: writing(({ db, emit }, [id, sum]) => {
      update(db, id, ({ amount }) => ({ amount: amount + sum }));
      db[counter].add('all', sum);
      emit(stream.name, { [stream.field]: sum });
    }),
    setRate: writing(({ db }, rate) => void db.settings.set({ [setting]: rate })),
    summary: data.query(v.any(), ({ db }: Untyped, ids: string[]) => ({
      accounts: ids.map((id) => accountOf(revision, db[name].get(id))),
      revenue: db[counter].get('all'),
      rate: db.settings.get()[setting],
    })),
  };
  return defineTable(data, operations, revision.sharesIds ? { ids: { caller: () => 'firm' } } : {});
}
