/** The form that runs a query or a program on the reader's files. */

import { jobNameMax } from '../../node/base/interfaces.ts';
import { plainText } from '../../node/base/text.ts';
import type { RunEvent } from '../../node/client/jobs/generator.ts';
import { unhex } from '../../protocol/bytes.ts';
import { seedBytes } from '../../protocol/crypto/signature.ts';
import { largeProgramBytesMax } from '../../protocol/params.ts';
import { browserText } from '../browser-text.ts';
import { arrange, byId, count, element, visible } from '../elements.ts';
import type { JobPanel } from './job.ts';
import { failureText } from './labels.ts';
import type { WatchedNetwork } from './network.ts';
import { say } from './overview.ts';
import { type OfferedProgram, offeredPrograms, parametersOf } from './programs.ts';
import type { JobFiles } from './receipt.ts';
import { perform } from './start-worker.ts';
import type { TableChoice } from './table-choice.ts';
import type { PageWork } from './worker.ts';

export type RunForm = {
  /** On a development network a public account pays; on other networks the reader's account does. */
  readonly isFor: (isDev: boolean) => void;
};

export function openForm(network: WatchedNetwork, panel: JobPanel, tables: TableChoice): RunForm {
  const choice = byId('program') as HTMLSelectElement;
  const file = byId('file') as HTMLInputElement;
  const query = byId('query') as HTMLTextAreaElement;
  const own = byId('module') as HTMLInputElement;
  const key = byId('key') as HTMLInputElement;
  const start = byId('start') as HTMLButtonElement;
  let needsKey = false;
  let fields: readonly HTMLInputElement[] = [];
  const program = (): OfferedProgram => offeredPrograms[choice.selectedIndex]!;

  const showProgram = (): void => {
    const { about, bytes, input, fields: wanted } = program();
    byId('query-field').hidden = bytes !== 'sql';
    byId('module-field').hidden = bytes !== 'own';
    file.multiple = bytes === 'sql';
    byId('program-about').textContent = about;
    fields = wanted.map(({ value, isText }) =>
      element('input', { value, required: bytes !== 'own', ...(isText ? {} : numeric) }),
    );
    const labels = wanted.map(({ label }, at) => element('label', {}, `${label} `, fields[at]!));
    for (const label of labels) label.className = labels.length === 1 ? 'wide' : '';
    const [choosing, words] = byId('run-fields').children;
    arrange(byId('run-fields'), [choosing as HTMLElement, words as HTMLElement, ...labels]);
    byId('file-field').hidden = input === null;
    byId('file-words').textContent = input;
  };

  /** Returns the work to run and its name. */
  const workOf = async (): Promise<readonly [PageWork, string]> => {
    const { name, bytes, input, fields: wanted } = program();
    const files = input === null ? [] : [...(file.files ?? [])];
    const values = fields.map(({ value }) => value);
    if (bytes === 'sql')
      return [{ query: query.value, files, tables: tables.offered() }, query.value];
    if (input !== null && bytes !== 'own' && files.length === 0) throw new Error(`${input} first.`);
    const [chosen] = files;
    const titled = (title: string): string =>
      chosen === undefined ? title : `${title}: ${chosen.name}`;
    if (bytes !== 'own')
      return [
        { program: bytes, input: chosen, params: parametersOf(wanted, values) },
        titled(name),
      ];
    const module = own.files?.[0];
    if (module === undefined) throw new Error('Choose your program first.');
    // Reading one byte over the limit is enough to get an oversized module rejected.
    const built = new Uint8Array(await module.slice(0, largeProgramBytesMax + 1).arrayBuffer());
    return [{ program: built, input: chosen, params: values[0]!.trim() }, titled(module.name)];
  };

  const run = async (): Promise<void> => {
    const [work, title] = await workOf();
    const seed = needsKey ? await seedOf(key.files?.[0] ?? null) : null;
    const name = plainText(title, jobNameMax);
    const task = { kind: 'run', access: network.access, work, name, seed } as const;
    say(byId('run-state'), 'Preparing: testing a sample in this browser …');
    const receipt = Promise.withResolvers<JobFiles | null>();
    let job: string | null = null;
    const heard = (event: RunEvent): void => {
      say(byId('run-state'), eventWords(event));
      if (event.kind === 'ended') receipt.resolve(event);
      if (event.kind !== 'progress' || event.job === job) return;
      // Open the job only once, so that the reader can then switch to another job.
      job = event.job;
      network.look();
      panel.open(job, receipt.promise);
    };
    // Without a receipt, the reader can still ask for one.
    await perform(task, 'ran', { heard }).finally(() => receipt.resolve(null));
    network.look();
  };

  choice.append(...offeredPrograms.map(({ name }) => element('option', {}, name)));
  choice.addEventListener('change', showProgram);
  showProgram();
  for (const [field, place] of [
    [file, 'file-chosen'],
    [own, 'module-chosen'],
    [key, 'key-chosen'],
  ] as const)
    field.addEventListener('change', () => {
      byId(place).textContent = visible(
        [...(field.files ?? [])].map(({ name }) => name).join(', '),
      );
    });
  byId('run-form').addEventListener('submit', (event) => {
    event.preventDefault();
    if (start.ariaDisabled === 'true') return;
    // Not `disabled`, which would take the focus away.
    start.ariaDisabled = 'true';
    byId('run-error').textContent = '';
    run()
      .catch((error: unknown) => {
        say(byId('run-state'), '');
        byId('run-error').textContent = failureText(error);
      })
      .finally(() => {
        start.ariaDisabled = 'false';
      });
  });
  return {
    isFor: (isDev) => {
      needsKey = !isDev;
      byId('key-field').hidden = isDev;
    },
  };
}

const numeric = { inputMode: 'numeric', pattern: '0|[1-9][0-9]*', title: 'A whole number' };

function eventWords(event: RunEvent): string {
  switch (event.kind) {
    case 'prepared':
      return [
        `Cut into ${count(event.items, 'item')}.`,
        ...event.notes.map(browserText).map(visible),
      ].join(' ');
    case 'submitting':
      return 'Submitting the job …';
    case 'renewed':
      return 'The job was lost and is submitted again …';
    case 'progress':
      return 'The job is running …';
    case 'ended':
      return endWords[event.verdict];
  }
}

const endWords = {
  verified: 'Done, and checked in this browser.',
  refuted: 'Done, but its receipt is invalid.',
  'cannot-tell': 'Done, but its receipt could not be checked.',
  none: 'The job ended without a result.',
} as const;

/** The seed in a key file. */
async function seedOf(file: File | null): Promise<Uint8Array> {
  if (file === null) throw new Error('Choose a key file first.');
  const text = file.size > 1_024 ? '' : await file.text();
  const seed = unhex(text.trim());
  if (seed?.length === seedBytes) return seed;
  // Never show the content, which may be most of a secret.
  throw new Error(
    `${visible(file.name)} is not a key file, which has ${2 * seedBytes} hexadecimal digits.`,
  );
}
