/**
 * Follows a page of the manual as its reader does: in bash, in an empty folder, with the package installed.
 *
 * - A block with a file name after its language is saved as that file.
 * - Each command must succeed, unless its block has the label `exits N`.
 * - A comment after a command must appear in the command's output.
 * - A block of output must appear in the output of the commands above it. A `text` block may omit lines.
 * - The clone stands for the installed package, so `npm` commands are skipped. `.ci/run` tests installing.
 * - `npm run dev` is the exception. It keeps running, as if in another terminal, and later commands use its network.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect } from 'vitest';
import { newPlace, packageRoot, script } from '../cli/anwansi-process.ts';
import { type Dev, startDev } from '../cli/dev-process.ts';
import { type ProjectLoop, startLoop } from '../cli/project-loop.ts';
import { type Block, blocksOf, parseCommands } from './page.ts';

export type Process = {
  readonly text: string;
  readonly child: ChildProcess;
  out: string;
  /** Standard output and standard error together. */
  printed: string;
  readonly exitCode: Promise<number | null>;
  readonly stop: () => Promise<number | null>;
};

export class Terminal {
  readonly place;
  /** The variables of the shell, including `PWD`. They last from one command to the next. */
  readonly env: NodeJS.ProcessEnv;
  readonly history: Process[] = [];
  /** The exit codes of commands that fail on purpose, by their comments. */
  exitCodes: Readonly<Record<string, number>> = {};
  /** Changes each command and file, for example to fill in a placeholder. */
  adapt = (text: string): string => text;
  /** What `npm run dev` has started. */
  loop: ProjectLoop | undefined;
  #dev: Dev | undefined;

  constructor(place = newPlace()) {
    this.place = place;
    const bin = join(place.directory, 'node_modules/.bin');
    mkdirSync(bin, { recursive: true });
    symlinkSync(script, join(bin, 'anwansi'));
    symlinkSync(packageRoot, join(bin, '../anwansi'));
    this.env = {
      ...process.env,
      INIT_CWD: undefined,
      FORCE_COLOR: undefined,
      npm_command: undefined,
      PATH: `${bin}:${dirname(process.execPath)}:${process.env.PATH}`,
      PWD: place.directory,
      TMPDIR: place.temporary,
      XDG_CONFIG_HOME: place.temporary,
      ANWANSI_DATA_DIR: join(place.directory, 'data'),
      // A job must not find the developer's own node.
      ANWANSI_API: 'embedded',
    };
  }

  /** Stands for `npm install`: links packages of the clone. */
  install(...packages: readonly string[]): void {
    for (const name of packages)
      symlinkSync(
        join(packageRoot, 'node_modules', name),
        join(this.place.directory, 'node_modules', name),
      );
  }

  /** Starts the network that later commands and scripts use, and returns the URL of its API. */
  async startDev(flags: string): Promise<string> {
    this.#dev = await startDev(flags, { place: this.place });
    return (this.env.ANWANSI_API = this.#dev.api);
  }

  async #startLoop(): Promise<void> {
    this.loop = startLoop(this.env.PWD!, this.env, (text) => `${this.adapt(text)} --api-port 0`);
    this.env.ANWANSI_API = (await this.loop.next('ready')).api;
    await this.loop.next('installed');
    await this.loop.next('watching');
  }

  readonly close = async (): Promise<void> => {
    await Promise.all([this.#dev, this.loop, ...this.history].map((one) => one?.stop()));
    this.place.remove();
  };

  readonly at = (name: string): string => join(this.env.PWD!, name);

  /** Continues in a new folder, for another page. */
  enter(folder: string): void {
    this.env.PWD = join(this.place.directory, folder);
    mkdirSync(this.env.PWD);
  }

  save(name: string, text: string): void {
    mkdirSync(dirname(this.at(name)), { recursive: true });
    // The loop of `npm run dev` must see one save, however slow this computer is.
    const draft = join(this.place.temporary, 'draft');
    writeFileSync(draft, this.#localize(text));
    renameSync(draft, this.at(name));
  }

  /** The first command that contained `part`. */
  find(part: string): Process {
    return this.history.find(({ text }) => text.includes(part)) ?? expect.fail(`not run: ${part}`);
  }

  /** Follows a page, or some of its blocks. Returns how many comments and outputs it compared. */
  async follow(page: string | readonly Block[]): Promise<number> {
    const blocks = typeof page === 'string' ? blocksOf(page) : page;
    let count = 0;
    for (const { language, label, text, output } of blocks) {
      if (language !== 'sh') {
        if (label !== '') this.save(label, text);
        continue;
      }
      const printed = await this.paste(text, Number(/exits (\d+)/.exec(label)?.[1] ?? 0));
      count += parseCommands(text).filter(({ comment }) => comment).length + (output ? 1 : 0);
      const shown = output?.text.trimEnd() ?? '';
      for (const part of output?.language === 'text' ? shown.split('\n') : [shown])
        expect(printed, text).toContain(part);
    }
    return count;
  }

  /** Runs and checks commands, and returns what they printed. */
  async paste(commands: string, exitCode = 0): Promise<string> {
    let all = '';
    for (const { text, comment } of parseCommands(commands)) {
      if (text.endsWith(' &')) this.start(text.slice(0, -2));
      else if (text === 'npm run dev') await this.#startLoop();
      else if (!text.startsWith('npm ')) {
        const { printed } = await this.run(text, this.exitCodes[comment] ?? exitCode);
        // One comment can show several lines of output.
        if (!printed.replace(/\s+/g, ' ').includes(comment))
          expect(printed, text).toContain(comment);
        all += printed;
      }
    }
    return all;
  }

  /** Runs one command. */
  async run(text: string, exitCode = 0): Promise<Process> {
    const saved = join(this.place.temporary, 'variables');
    const ran = this.#spawn(text, `exec </dev/null; trap 'env -0 >"${saved}"' EXIT\n${text}`);
    expect(await ran.exitCode, `${text}\n${ran.printed}`).toBe(exitCode);
    for (const [, name, value] of readFileSync(saved, 'utf8').matchAll(/(.*?)=(.*?)\0/gs))
      this.env[name!] = value;
    return ran;
  }

  /** Starts one command, as if in another terminal. */
  start(text: string): Process {
    return this.#spawn(text, text.replace(/^(cd .* && )?/, '$1exec '));
  }

  /** Runs JavaScript as a module, and returns what it printed. */
  runScript(code: string): Promise<string> {
    this.save('script.mjs', code);
    return this.paste('node script.mjs');
  }

  #localize(text: string): string {
    return this.adapt(text)
      .replaceAll('http://127.0.0.1:26922', this.env.ANWANSI_API!)
      .replaceAll('$(npm root -g)"/anwansi/dist/', `${packageRoot}"`);
  }

  #spawn(text: string, code: string): Process {
    // In its own process group, a command stops together with its children.
    const options = { cwd: this.env.PWD, env: this.env, detached: true };
    const child = spawn('bash', ['--norc', '-aeuc', this.#localize(code)], options);
    const exitCode = once(child, 'close').then(() => child.exitCode);
    const stop = () => {
      if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid!);
      return exitCode;
    };
    const started = { text, child, out: '', printed: '', exitCode, stop };
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding('utf8').on('data', (part) => (started.printed += part));
    child.stdout.on('data', (part) => (started.out += part));
    this.history.push(started);
    return started;
  }
}
