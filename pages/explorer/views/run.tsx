/** The page that runs a query or a program on the reader's files, or on the network's tables. */
import { useState } from 'preact/hooks';
import { jobNameMax } from '../../../node/base/interfaces.ts';
import { plainText } from '../../../node/base/text.ts';
import type { RunEvent } from '../../../node/client/jobs/generator.ts';
import { unhex } from '../../../protocol/bytes.ts';
import { seedBytes } from '../../../protocol/crypto/signature.ts';
import { largeProgramBytesMax } from '../../../protocol/params.ts';
import { isDevGenesis } from '../../../protocol/receipt/trust/trust.ts';
import { browserText } from '../../browser-text.ts';
import { count, visible } from '../../elements.ts';
import { nameText, Page } from '../components.tsx';
import { failureText } from '../labels.ts';
import { useLoad } from '../load.tsx';
import { ask, node, useNetwork } from '../network.ts';
import { type OfferedProgram, offeredPrograms, parametersOf } from '../programs.ts';
import { perform } from '../start-worker.ts';
import type { OfferedTable, PageWork } from '../workers/jobs.ts';
import type { JobFiles } from './job-result.tsx';
import { Job } from './jobs.tsx';
import { TokenForm } from './token.tsx';

type RunState = {
  readonly isBusy?: boolean;
  readonly words?: string;
  readonly error?: string;
  readonly job?: string;
  readonly files?: JobFiles;
};

const numeric = {
  inputMode: 'numeric',
  pattern: '0|[1-9][0-9]*',
  title: 'A whole number',
} as const;

function FileField({
  id,
  label,
  multiple = false,
}: {
  readonly id: string;
  readonly label: string;
  readonly multiple?: boolean;
}) {
  const [names, setNames] = useState('');
  return (
    <p>
      <label class="button">
        {label}
        <input
          id={id}
          name={id}
          type="file"
          multiple={multiple}
          onChange={({ currentTarget }) =>
            setNames([...currentTarget.files!].map(({ name }) => name).join(', '))
          }
        />
      </label>{' '}
      {visible(names)}
    </p>
  );
}

export function RunPage() {
  const { readOnly } = useNetwork().status!;
  const isDev = useLoad('genesis', async () => isDevGenesis(await node.genesis())).data ?? false;
  const tables = useLoad('tables', () => ask.tables({ limit: 50 }), true).data?.data ?? [];
  const [program, setProgram] = useState(offeredPrograms[0]!);
  const [{ isBusy, words, error, job, files }, setState] = useState<RunState>({});
  if (readOnly)
    return (
      <Page title="Run a job">
        <p>To run a job, you need a token that may submit.</p>
        <TokenForm />
      </Page>
    );

  const run = async (form: FormData): Promise<void> => {
    const offered = tables.map(({ name, address }) => ({
      name,
      address,
      isSelected: form.getAll('table').includes(address),
    }));
    const [work, title] = await workOf(program, form, offered);
    const seed = isDev ? null : await seedOf(filesIn(form, 'key')[0]);
    const heard = (event: RunEvent): void =>
      setState((before) => ({
        ...before,
        words: eventWords(event),
        ...(event.kind === 'progress' && { job: event.job }),
        ...(event.kind === 'ended' && { files: event }),
      }));
    await perform('jobs.js', 'run', { work, name: plainText(title, jobNameMax), seed }, { heard });
  };
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    if (isBusy) return;
    setState({ isBusy: true, words: 'Preparing: testing a sample in this browser …' });
    run(new FormData(event.target as HTMLFormElement))
      .catch((reason: unknown) =>
        setState((before) => ({ ...before, words: '', error: failureText(reason) })),
      )
      .finally(() => setState((before) => ({ ...before, isBusy: false })));
  };
  const { kind, about, input, fields } = program;
  return (
    <Page title="Run a job">
      <section aria-label="What to run">
        <form id="run-form" onSubmit={submit}>
          <label>
            Program
            <select
              id="program"
              onChange={({ currentTarget }) =>
                setProgram(offeredPrograms.find(({ name }) => name === currentTarget.value)!)
              }
            >
              {offeredPrograms
                .filter((one) => isDev || one.kind !== 'example')
                .map(({ name }) => (
                  <option key={name}>{name}</option>
                ))}
            </select>
          </label>
          <p class="hint">{about}</p>
          {kind === 'sql' && (
            <label>
              Query
              <textarea
                id="query"
                name="query"
                rows={4}
                required
                spellcheck={false}
                autocapitalize="off"
                placeholder="select city, count(*), avg(price) from 'sales.csv' group by city"
              />
            </label>
          )}
          {kind === 'sql' && tables.length > 0 && (
            <fieldset>
              <legend>Tables on this network</legend>
              {tables.map(({ address, name, owner }) => (
                <label key={address}>
                  <input type="checkbox" name="table" value={address} /> <bdi>{nameText(name)}</bdi>{' '}
                  <span class="hint">owner {owner.slice(0, 12)}</span>
                </label>
              ))}
            </fieldset>
          )}
          {kind === 'own' && <FileField id="module" label="Choose your program (.wasm)" />}
          {fields.map(({ label, value, isText }) => (
            <label key={program.name + label}>
              {label}
              <input
                name="field"
                defaultValue={value}
                required={kind !== 'own'}
                {...(isText ? {} : numeric)}
              />
            </label>
          ))}
          {input !== null && <FileField id="file" label={input} multiple={kind === 'sql'} />}
          {!isDev && (
            <>
              <FileField id="key" label="Choose a key file" />
              <p class="hint">
                A job on this network is paid for. Choose the key of an account that you use only
                for jobs, never a validator’s key. It signs the job in this tab and is sent nowhere.
              </p>
            </>
          )}
          {/* Not `disabled`, which would take the focus away. */}
          <p class="actions">
            <button id="start" class="main" type="submit" aria-disabled={isBusy === true}>
              Run
            </button>
            <span id="run-state" role="status">
              {words}
            </span>
          </p>
          <p id="run-error" class="failure" role="alert">
            {error}
          </p>
        </form>
      </section>
      {job !== undefined && <Job key={job} id={job} files={files ?? (isBusy ? null : undefined)} />}
    </Page>
  );
}

const filesIn = (form: FormData, name: string): readonly File[] =>
  (form.getAll(name) as File[]).filter((file) => file.name !== '');

/** Returns the work to run and its name. */
async function workOf(
  { name, kind, input, fields }: OfferedProgram,
  form: FormData,
  tables: readonly OfferedTable[],
): Promise<readonly [PageWork, string]> {
  const files = filesIn(form, 'file');
  const query = `${form.get('query')}`;
  if (kind === 'sql') return [{ query, files, tables }, query];
  const [chosen] = files;
  const values = form.getAll('field').map(String);
  const titled = (title: string): string =>
    chosen === undefined ? title : `${title}: ${chosen.name}`;
  if (kind === 'example') {
    if (input !== null && chosen === undefined) throw new Error(`${input} first.`);
    return [{ program: name, input: chosen, params: parametersOf(fields, values) }, titled(name)];
  }
  const [module] = filesIn(form, 'module');
  if (module === undefined) throw new Error('Choose your program first.');
  // Reading one byte over the limit is enough to get an oversized module rejected.
  const built = new Uint8Array(await module.slice(0, largeProgramBytesMax + 1).arrayBuffer());
  return [{ program: built, input: chosen, params: values[0]!.trim() }, titled(module.name)];
}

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
async function seedOf(file: File | undefined): Promise<Uint8Array> {
  if (file === undefined) throw new Error('Choose a key file first.');
  const text = file.size > 1_024 ? '' : await file.text();
  const seed = unhex(text.trim());
  if (seed?.length === seedBytes) return seed;
  // Never show the content, which may be most of a secret.
  throw new Error(
    `${visible(file.name)} is not a key file, which has ${2 * seedBytes} hexadecimal digits.`,
  );
}
