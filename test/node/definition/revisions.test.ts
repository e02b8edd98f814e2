// Goal: whatever a deployment accepts, no value is lost, no id runs twice, and every list agrees with the rows.
// Method: seeded revisions of one application are deployed to a table in memory. Writers, retries, edits, old clients,
// other deployments and interruptions come between their steps, and a model predicts every answer.
import { expect, test } from 'vitest';
import { typedClient } from '../../../node/client/typed/client.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { type Chance, chance } from '../../simulation/random.ts';
import { deploymentScene } from '../../support/definition/deployment.ts';
import {
  type Account,
  accountOf,
  changeKinds,
  definitionOf,
  firstRevision,
  groupIn,
  nextRevision,
  type Revision,
  storedForm,
} from '../../support/definition/revisions.ts';
import type { Untyped } from '../../support/definition/untyped.ts';
import { rounds, seedsUpTo } from '../../support/effort.ts';

type Scene = Awaited<ReturnType<typeof deploymentScene>>;
type Payment = {
  readonly id: string;
  readonly input: [string, number];
  readonly isStranger: boolean;
};

const ids = ['anchor', 'a', 'b/1', 'c%', 'd', 'e'];
const towns = ['Accra', 'accra', 'Reno'];
const mails = ['A@x', 'a@x', 'B@x', 'b@x', 'C@x', 'D@x', 'e@x', 'f@x'];
const createdMs = Date.UTC(2027, 0, 1);
const interruption = new Error('interrupted');
const overtakenCodes = ['TABLE_SETTINGS_CHANGED', 'TABLE_OTHER_PROGRAM'];

const definitions = new WeakMap<Revision, Untyped>();
function definitionFor(revision: Revision): Untyped {
  if (!definitions.has(revision)) definitions.set(revision, definitionOf(revision));
  return definitions.get(revision);
}

/** One table, and the model of what its users have been told. */
class History {
  readonly accounts = new Map<string, Account>();
  readonly payments: Payment[] = [];
  readonly revisions = [firstRevision];
  readonly log: string[] = [];
  installed = firstRevision;
  rate = 0;
  /** Whether a deployment or an edit has yet to finish, so that lists may be refused. */
  isUnfinished = false;
  readonly scene: Scene;
  readonly random: Chance;
  readonly seen: Set<string>;

  constructor(scene: Scene, random: Chance, seen: Set<string>) {
    this.scene = scene;
    this.random = random;
    this.seen = seen;
  }

  pick<T>(options: readonly T[]): T {
    return options[this.random.below(options.length)]!;
  }

  note(event: string, detail: unknown = ''): void {
    this.seen.add(event);
    this.log.push(`${event} ${JSON.stringify(detail)}`);
  }

  /** Writers have any revision that was ever installed. */
  async call(name: string, input: unknown, { id, isStranger }: Partial<Payment> = {}) {
    const access = isStranger ? this.scene.stranger : this.scene.access;
    const client: Untyped = typedClient(definitionFor(this.pick(this.revisions)), access);
    const outcome = await client[name].attempt(input, id === undefined ? {} : { id, createdMs });
    this.note(name, [input, id, outcome.refusal]);
    const expected = ['no-row', 'row-exists', ...(this.isUnfinished ? ['index-incomplete'] : [])];
    if (!outcome.ok) expect(expected, outcome.reason).toContain(outcome.refusal);
    return outcome;
  }

  newAccount(): Account {
    const { hasNote, level } = this.installed;
    return {
      amount: this.random.below(100),
      town: this.pick(towns),
      mail: this.pick(mails),
      ...(hasNote && this.random.percent(50) && { note: 'keep me' }),
      ...(level !== null && { level }),
    };
  }

  async put(id: string, account: Account): Promise<void> {
    if ((await this.call('put', [id, account])).ok) this.store(id, account);
  }

  store(id: string, account: Account): void {
    const { byMail } = this.installed;
    const isKept = this.accounts.get(id)?.mail === account.mail;
    this.accounts.set(id, account);
    if (byMail === null || isKept) return;
    const group = groupIn(byMail, account.mail);
    const holders = [...this.accounts.values()].filter(
      ({ mail }) => groupIn(byMail, mail) === group,
    );
    expect(holders, 'a unique value').toHaveLength(1);
  }

  async pay(id: string, isStranger: boolean): Promise<void> {
    const payment: Payment = {
      id: `p${this.log.length}`,
      input: [id, 1 + this.random.below(9)],
      isStranger,
    };
    if (!(await this.call('pay', payment.input, payment)).ok) return;
    this.payments.push(payment);
    this.accounts.get(id)!.amount += payment.input[1];
  }

  async retry(): Promise<void> {
    if (this.payments.length === 0) return;
    const payment = this.pick(this.payments);
    expect(await this.call('pay', payment.input, payment), 'a retry').toMatchObject({
      repeated: true,
    });
    this.note('retried');
  }

  async setRate(): Promise<void> {
    this.rate = 1 + this.random.below(9);
    await this.call('setRate', this.rate);
  }

  /** @param isLate - Whether the write comes between a deployment's checks and its installation. */
  async write(isLate = false): Promise<void> {
    const id = this.pick(ids.slice(1));
    const town = this.pick(towns);
    // A late duplicate is reported by the deployment, and needs the owner's help.
    const put = () => this.put(id, { ...this.newAccount(), ...(isLate && { mail: `${id}@late` }) });
    const close = async () => (await this.call('close', id)).ok && this.accounts.delete(id);
    const relocate = async () => {
      if ((await this.call('relocate', [id, town])).ok) this.accounts.get(id)!.town = town;
    };
    const pay = () => this.pay(id, this.random.percent(50));
    await this.pick([
      put,
      put,
      put,
      close,
      relocate,
      pay,
      pay,
      () => this.retry(),
      () => this.setRate(),
    ])();
  }

  /**
   * The ledger cannot make an installation depend on the rows, so a plan can miss the first value of a kind if that is
   * written after its checks. This stores one of each kind. Returns false if it could not.
   */
  async storeEachKind(): Promise<boolean> {
    const note = this.installed.hasNote && { note: 'keep me' };
    const anchor = { ...this.newAccount(), town: 'Accra', mail: 'Anchor@x', ...note };
    await this.put('anchor', anchor);
    if (this.accounts.get('anchor') !== anchor) return false;
    await this.pay('anchor', false);
    await this.setRate();
    return true;
  }

  async edit(): Promise<void> {
    const id = this.pick(['a', 'd', 'e']);
    const account = this.newAccount();
    const key = `${this.installed.collection}:${id}`;
    const repair = await this.scene
      .edit({ [key]: storedForm(this.installed, account) })
      .catch((error: Untyped) => {
        if (error.code !== 'TABLE_EDIT_REFUSED') throw error;
      });
    this.note(repair ? 'edited' : 'edit refused', [id, account]);
    if (!repair) return;
    this.store(id, account);
    this.isUnfinished = true;
    await this.check();
    if (this.random.percent(30)) return this.note('edit interrupted');
    await repair();
    this.isUnfinished = false;
  }

  /** Only a declared removal may take a value away. */
  install(revision: Revision): void {
    const removesNote = revision.migrations.some(({ remove }) => remove);
    for (const account of this.accounts.values()) {
      if (removesNote) delete account.note;
      if (revision.level !== null) account.level ??= revision.level;
    }
    this.installed = revision;
    this.revisions.push(revision);
    this.isUnfinished = true;
    this.note('installed');
  }

  /** A new revision, the installed one, or an earlier one. */
  chooseRevision(): { revision: Revision; kinds: string[] } {
    if (this.isUnfinished && this.random.percent(40))
      return { revision: this.installed, kinds: [] };
    if (this.random.percent(15)) return { revision: this.pick(this.revisions), kinds: [] };
    return nextRevision(this.installed, this.log.length, this.random);
  }

  async deploy(
    mayOverlap: boolean,
    hasLateWriters: boolean,
    { revision, kinds } = this.chooseRevision(),
  ): Promise<void> {
    let isOverlapped = false;
    let isEdited = false;
    const interfere = async (isLate: boolean): Promise<void> => {
      if (!isLate || hasLateWriters)
        for (let count = 0; count < 2; count++) await this.write(isLate);
      if (!isLate && this.random.percent(15)) {
        isEdited = true;
        await this.edit();
        this.isUnfinished = true;
      }
      await this.check();
      if (mayOverlap && !isOverlapped && this.random.percent(15)) {
        isOverlapped = true;
        await this.deploy(false, false);
      }
      if (this.random.percent(15)) throw interruption;
    };
    this.note('deploying', revision);
    try {
      await this.scene.deploy(definitionFor(revision), {
        isDevelopment: !hasLateWriters,
        beforeInstall: () => interfere(true),
        afterInstall: () => this.install(revision),
        beforeSend: () => interfere(false),
      });
      if (!isOverlapped && !isEdited) this.isUnfinished = false;
      for (const kind of kinds) this.note(`accepted ${kind}`);
    } catch (thrown) {
      const error: Untyped = thrown;
      if (error === interruption) this.note('interrupted');
      else if (isOverlapped && overtakenCodes.includes(error.code)) this.note(error.code);
      else if (error.code !== 'TABLE_DEPLOY_REFUSED' || revision === this.installed) throw error;
      else this.note(`refused ${kinds}`, error.message);
    }
  }

  /** Chance rarely changes a default that operations have seen, but that no deployment has stored. */
  async changeUnstoredDefault(): Promise<void> {
    await this.storeEachKind();
    for (const level of [1, 2]) {
      const revision = { ...this.installed, level };
      const afterInstall = () => this.install(revision);
      const beforeSend = () => Promise.reject(interruption);
      await this.scene
        .deploy(definitionFor(revision), { afterInstall, beforeSend })
        .catch((error: Untyped) => {
          if (error.code === 'TABLE_DEPLOY_REFUSED') this.note('refused default');
          else if (error !== interruption) throw error;
        });
      await this.check();
    }
  }

  /** Chance rarely changes the shape of a stream before its first event. */
  async changeUnusedStream(): Promise<void> {
    const revision = { ...this.installed, stream: { name: 'paid', field: 'total' } };
    await this.deploy(false, false, { revision, kinds: ['event'] });
  }

  /** The table's first id comes between the checks and the installation. */
  async changeCallerBeforeFirstId(): Promise<void> {
    await this.put('a', this.newAccount());
    const revision = { ...this.installed, sharesIds: true };
    await this.scene
      .deploy(definitionFor(revision), {
        beforeInstall: () => this.pay('a', false),
        afterInstall: () => this.install(revision),
      })
      .catch((error: Untyped) => {
        if (error.code !== 'TABLE_DEPLOY_REFUSED') throw error;
      });
    await this.retry();
  }

  /** `interfere` runs after the second survey of a deployment that builds an index. */
  async buildIndexDuring(interfere: (before: Revision) => Promise<void>): Promise<void> {
    await this.put('anchor', { ...this.newAccount(), mail: 'Anchor@x' });
    const before = this.installed;
    const revision = { ...before, byTown: { ...before.byTown, name: 'byPlace' } };
    await this.scene.deploy(definitionFor(revision), {
      afterInstall: () => this.install(revision),
      beforeSend: async (message) => {
        if (JSON.stringify(message).includes('finish')) await interfere(before);
      },
    });
    await this.check();
  }

  async editWithoutRepair(): Promise<void> {
    const account = this.newAccount();
    await this.scene.edit({ 'accounts:a': storedForm(this.installed, account) });
    this.store('a', account);
  }

  /** Installs another revision and then the present one, with a write between them, and migrates neither. */
  async changeAndChangeBack(other: Revision): Promise<void> {
    for (const revision of [other, this.installed]) {
      await this.put('a', this.newAccount());
      const afterInstall = () => this.install(revision);
      const beforeSend = () => Promise.reject(interruption);
      await this.scene
        .deploy(definitionFor(revision), { afterInstall, beforeSend })
        .catch((error: unknown) => expect(error).toBe(interruption));
    }
  }

  async check(): Promise<void> {
    const { installed, accounts, payments } = this;
    const table = this.scene.clientOf(definitionFor(installed));
    expect((await table.summary(ids)).value, 'the values').toEqual({
      accounts: ids.map((id) => accounts.get(id) ?? null),
      revenue: payments.reduce((sum, { input }) => sum + input[1], 0),
      rate: this.rate,
    });
    const { events } = await table.$events[installed.stream.name].read({});
    expect(
      events.map(({ value }: Untyped) => value),
      'the events',
    ).toEqual(payments.map(({ input }) => ({ [installed.stream.field]: input[1] })));
    for (const town of towns) await this.checkList(table, 'town', town);
    await this.checkList(table, 'mail', this.pick(mails));
    await this.checkOldClient();
  }

  async checkList(table: Untyped, field: 'town' | 'mail', text: string): Promise<void> {
    const index = field === 'town' ? this.installed.byTown : this.installed.byMail;
    if (index === null) return;
    const group = groupIn(index, text);
    const page = await table.$rows[this.installed.collection]
      .list(index.name, { group })
      .catch((error: Untyped) => {
        if (error.refusal !== 'index-incomplete' || !this.isUnfinished) throw error;
      });
    const members = [...this.accounts].filter(([, one]) => groupIn(index, one[field]) === group);
    if (page === undefined) this.seen.add('list refused');
    else
      expect(page.rows.map(({ id }: Untyped) => id).sort(), `the list of ${group}`).toEqual(
        members.map(([id]) => id).sort(),
      );
  }

  /** An old client gets the right value of each field that it knows, or an error. */
  async checkOldClient(): Promise<void> {
    const old = this.pick(this.revisions);
    const id = this.pick(ids);
    const table = this.scene.clientOf(definitionFor(old));
    const read = await table.$rows[old.collection].get(id).catch((error: Untyped) => {
      if (old === this.installed || error.code === undefined) throw error;
    });
    if (old !== this.installed) this.seen.add(read ? 'old client answered' : 'old client refused');
    const account = this.accounts.get(id);
    if (read === undefined) return;
    // A row keeps a removed field until its migration is stored.
    const known = { ...old, hasNote: old.hasNote && this.installed.hasNote };
    expect(accountOf(known, read.value), `${id} for ${JSON.stringify(old)}`).toEqual(
      account ? accountOf(known, storedForm(known, account)) : null,
    );
  }
}

async function runHistory(seed: number, seen: Set<string>): Promise<void> {
  const random = chance(seed, 'revisions');
  const partners = seed % 3 === 0 ? [devAccount(2).publicKey] : [];
  const history = new History(
    await deploymentScene(definitionFor(firstRevision), partners),
    random,
    seen,
  );
  try {
    if (seed % 20 === 1) await history.changeCallerBeforeFirstId();
    if (seed % 20 === 2) await history.buildIndexDuring(() => history.editWithoutRepair());
    if (seed % 20 === 4) await history.buildIndexDuring((old) => history.changeAndChangeBack(old));
    if (seed % 20 === 5) await history.changeUnusedStream();
    if (seed % 20 === 19) await history.changeUnstoredDefault();
    for (let round = 0; round < 6; round++) {
      for (let count = random.below(8); count > 0; count--) await history.write();
      if (random.percent(25)) await history.edit();
      await history.deploy(true, random.percent(60) && (await history.storeEachKind()));
      await history.check();
      await history.retry();
    }
    await history.scene.deploy(definitionFor(history.installed));
    history.isUnfinished = false;
    await history.check();
  } catch (error) {
    const message = `seed ${seed}: ${Object(error).message}\n${history.log.slice(-30).join('\n')}`;
    throw Object.assign(Object(error), { message });
  }
}

test('an edit that the definition could not live with changes nothing', async () => {
  const scene = await deploymentScene(definitionFor(firstRevision));
  const ama = { amount: 1, town: 'Accra', mail: 'a@x' };
  await scene.table.put(['ama', ama]);
  const before = scene.rows();
  const cases: [Record<string, unknown>, string][] = [
    [{ 'accounts:kofi': ama }, 'repeat a value of the unique index accounts.byMail'],
    [{ 'accounts:ama': { ...ama, debt: 1 } }, 'no field accounts.debt'],
    [{ 'accounts:ama': { ...ama, amount: '1' } }, 'rejects 1 row of accounts'],
    [{ 'acounts:ama': ama }, 'no operation could reach'],
    [{ ama }, 'no operation could reach'],
    [{ 'revenue:all': 0.5 }, 'not a whole number'],
    [{ _settings: { rate: 'high' } }, 'rejects 1 row of settings'],
    [{ '_events:paid/0000000000000001': { timeMs: 0, value: { sum: '1' } } }, 'the stream paid'],
  ];
  for (const [rows, text] of cases)
    await expect(scene.edit(rows)).rejects.toMatchObject({
      code: 'TABLE_EDIT_REFUSED',
      message: expect.stringContaining(text),
    });
  expect(scene.rows()).toEqual(before);
});

test('an edit that overlaps the repair of another one falsifies no list', async () => {
  const scene = await deploymentScene(definitionFor(firstRevision));
  const row = (id: string) => ({ [`accounts:${id}`]: { amount: 1, town: 'Accra', mail: id } });
  const repair = await scene.edit(row('ama'));
  await repair({ beforeSend: () => scene.edit(row('kofi')) });
  expect((await scene.table.$rows.accounts.list('byTown', { group: 'Accra' })).rows).toHaveLength(
    2,
  );
});

test('no accepted deployment or edit loses a value, repeats an id or falsifies a list', async () => {
  const seen = new Set<string>();
  const seeds = process.env.SEED ? [Number(process.env.SEED)] : seedsUpTo(rounds(400, 40));
  for (const seed of seeds) await runHistory(seed, seen);
  if (seeds.length === 1) return;
  const harmless = ['noUnique', 'cleanup'];
  const expected = [
    ...changeKinds.map((kind) => `accepted ${kind}`),
    ...changeKinds.filter((kind) => !harmless.includes(kind)).map((kind) => `refused ${kind}`),
    ...overtakenCodes,
    ...['interrupted', 'retried', 'list refused', 'old client answered', 'old client refused'],
    ...['edited', 'edit refused', 'edit interrupted'],
  ];
  expect(expected.filter((event) => !seen.has(event))).toEqual([]);
}, 600_000);
