/** Follows docs/guides/consortium.md with a terminal for each party, and four validator processes on loopback. */
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse, stringify } from 'smol-toml';
import { freePort } from '../../../node/validator/operator/dev-network.ts';
import { until } from '../until.ts';
import { followWithEdits } from './edits.ts';
import type { Block } from './page.ts';
import { type Process, Terminal } from './terminal.ts';

export const partners = ['a', 'b', 'c', 'd'] as const;
const parties = [...partners, 'r'] as const;
export type Party = (typeof parties)[number];

/** The label of a block begins with the letters of those who follow it. `r` is the regulator. */
const partiesOf = ({ label }: Block): Party[] => [...label.split(' ')[0]!] as Party[];

export class Consortium {
  readonly terminals = Object.fromEntries(parties.map((one) => [one, new Terminal()])) as Record<
    Party,
    Terminal
  >;
  /** The values of the guide's placeholders. */
  readonly values: Record<string, string> = {};
  readonly #nodes = new Map<Party, Process>();

  /** Gives each node its own ports, and the settings of the guide. */
  async prepare(blocks: readonly Block[]): Promise<void> {
    for (const party of parties) {
      const terminal = this.terminals[party];
      terminal.install('valibot');
      terminal.adapt = (text) =>
        Object.entries(this.values).reduce(
          (adapted, [name, value]) => adapted.replaceAll(name, value),
          text.replace('OWN_OWNER', `OWNER_${party.toUpperCase()}`),
        );
      if (party === 'r') continue;
      const listen = `127.0.0.1:${await freePort()}`;
      const port = await freePort();
      const own = blocks.filter((one) => one.language === 'toml' && partiesOf(one).includes(party));
      const settings = parse(own.map(({ text }) => text).join(''));
      settings.api = { ...(settings.api as object), port };
      settings.network = { listen: [listen] };
      settings.metrics = { port: await freePort() };
      mkdirSync(terminal.at('data'), { mode: 0o700 });
      writeFileSync(terminal.at('data/config.toml'), stringify(settings));
      terminal.env.ANWANSI_API = `http://127.0.0.1:${port}`;
      this.values['192.0.2.1:26920'] ??= listen;
      this.values['https://node.example'] ??= terminal.env.ANWANSI_API;
    }
  }

  readonly text = (party: Party, name: string): string =>
    readFileSync(this.terminals[party].at(name), 'utf8').trim();

  /** Copies files of A to other parties. */
  share(names: readonly string[], recipients: readonly Party[] = ['b', 'c', 'd', 'r']): void {
    for (const name of names)
      for (const party of recipients)
        cpSync(this.terminals.a.at(name), this.terminals[party].at(name), { recursive: true });
  }

  async startNode(party: Party, command = 'anwansi node start'): Promise<void> {
    const node = this.terminals[party].start(command);
    this.#nodes.set(party, node);
    await until(`${party} is ready`, () => {
      if (node.child.exitCode !== null) throw new Error(node.printed);
      return node.out.includes('ready network');
    });
  }

  async stopNodes(): Promise<void> {
    await Promise.all([...this.#nodes.values()].map((node) => node.stop()));
  }

  /** Returns how many comments it compared. It skips blocks of settings and of SQL. */
  async follow(blocks: readonly Block[]): Promise<number> {
    let count = 0;
    for (const block of blocks) {
      const { language, label, text } = block;
      if (language === 'diff') await this.#editCopy(block);
      if (language !== 'sh') continue;
      const followAs = async (party: Party): Promise<number> =>
        label.endsWith('running')
          ? this.startNode(party, text.trim()).then(() => 0)
          : this.terminals[party].follow([block]);
      for (const compared of await Promise.all(partiesOf(block).map(followAs))) count += compared;
      if (text.includes('node init')) this.#collectKeys();
      if (text.includes('account name')) this.share(['genesis.cbor', 'trust.json']);
      if (text.includes('table create')) this.share(['shop']);
      if (text.includes('node token')) this.share(['regulator.token'], ['r']);
    }
    return count;
  }

  readonly close = async (): Promise<void> => {
    await Promise.all(Object.values(this.terminals).map(({ close }) => close()));
  };

  #collectKeys(): void {
    for (const party of partners) {
      const terminal = this.terminals[party];
      this.values[`KEY_${party.toUpperCase()}`] = terminal.find('jobs.key').out.trim();
      this.values[`OWNER_${party.toUpperCase()}`] = terminal.find('owner.key').out.trim();
      cpSync(terminal.at('data/validator.json'), this.terminals.a.at(`${party}.json`));
    }
  }

  async #editCopy(diff: Block): Promise<void> {
    const { a } = this.terminals;
    const home = a.env.PWD!;
    cpSync(a.at('shop'), a.at('shop2'), { recursive: true });
    a.env.PWD = join(home, 'shop2');
    await followWithEdits(a, [diff]);
    a.env.PWD = home;
    this.share(['shop2']);
  }
}
