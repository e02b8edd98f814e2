/** The implementation and output of the data set commands. */

import { counted, oneLine } from '../../base/text.ts';
import { checkItems, formsOf } from '../../client/data-sets/check.ts';
import {
  changesOf,
  type DataChanges,
  type DataSet,
  type DataSource,
  listFiles,
  openStores,
} from '../../client/data-sets/data-set.ts';
import { openListed, setsFolder } from '../../client/data-sets/open.ts';
import {
  addSet,
  readSet,
  removeSet,
  replaceSet,
  setFolder,
  setNames,
} from '../../client/data-sets/registry.ts';
import { reportReading } from '../../client/jobs/read-progress.ts';
import { isPlaceable, isStoreUrl } from '../../object-store/client.ts';
import { shownUrl } from '../../object-store/error.ts';
import { installHashes } from '../../validator/runtime/hashes.ts';
import type { Context } from '../frame/command.ts';
import { exitCodes, usageError } from '../frame/error.ts';
import { table } from '../frame/output.ts';
import { readingPrinter } from '../frame/print-work.ts';
import type { StoreValues } from './store-options.ts';
import { dataUser } from './user.ts';

type Named = { readonly name: string };

/** Formats a URL for display, because the full URL may contain a secret. */
const shown = (url: string): string => oneLine(isStoreUrl(url) ? shownUrl(url) : url);

function summary({ name, source, to, files, listed }: DataSet) {
  const bytes = files.reduce((sum, file) => sum + file.bytes, 0);
  return { name, source: shown(source), to, files: files.length, bytes, listed };
}

function summaryLine(set: DataSet): string {
  const { name, files, bytes, source } = summary(set);
  return `${name}: ${counted(files, 'file')} of ${counted(bytes, 'byte')} in ${source}`;
}

async function listed(name: string, base: DataSource, given: StoreValues, context: Context) {
  const to = given.to?.replace(/\/?$/, '/') ?? base.to;
  if (to !== null && !(to.startsWith('s3://') && isPlaceable(`${to}item`)))
    throw usageError(
      `--to ${to} is not a prefix that validators can fetch from`,
      'Write it like s3://lake/items/.',
    );
  if (to !== null && base.source.replace(/\/?$/, '/').startsWith(to))
    throw usageError(
      `--to ${to} holds the data set itself`,
      'Use a separate prefix, or a subfolder of this one.',
    );
  const { endpoint = base.endpoint, credentialsFile = base.credentialsFile } = given;
  const source = { source: base.source, to, endpoint, credentialsFile };
  const files = await listFiles(
    source,
    await openStores(source, context.environment),
    dataUser(context),
  );
  return { name, ...source, listed: new Date().toISOString(), files };
}

export async function add(
  values: Named & StoreValues & { readonly source: string },
  context: Context,
) {
  const { name, source: given } = values;
  const root = await setsFolder(dataUser(context));
  setFolder(root, name);
  if (!isStoreUrl(given) && /^\w+:\/\//.test(given))
    throw usageError(
      `${shownUrl(given)} is neither a path, s3://… nor https://…`,
      'Plain HTTP is allowed only for localhost. For an S3-compatible store, use --endpoint.',
    );
  const source = isStoreUrl(given) ? given : context.resolvePath(given);
  const base = { source, to: null, endpoint: null, credentialsFile: null };
  const set = await listed(name, base, values, context);
  await addSet(root, set);
  context.output.result(summary(set), summaryLine(set), true);
}

export async function update(values: Named & StoreValues, context: Context) {
  const root = await setsFolder(dataUser(context));
  const before = await readSet(root, values.name);
  const set = await listed(before.name, before, values, context);
  await replaceSet(root, set);
  const changes = changesOf(before.files, set.files);
  const counts = Object.entries(changes).map(([what, urls]) => `${urls.length} ${what}`);
  context.output.result(
    { ...summary(set), ...changes },
    `${summaryLine(set)}; ${counts.join(', ')}`,
    true,
  );
}

export async function remove({ name }: Named, context: Context) {
  await removeSet(await setsFolder(dataUser(context)), name);
  context.output.result({ name }, `${name} is no longer a data set; its files are kept`);
}

export async function list(_: unknown, context: Context) {
  const root = await setsFolder(dataUser(context));
  const sets: ReturnType<typeof summary>[] = [];
  for (const name of await setNames(root))
    await readSet(root, name).then(
      (set) => sets.push(summary(set)),
      (error: Error) => context.output.warn(error.message),
    );
  const rows = sets.map(({ name, files, bytes, source }) => [name, `${files}`, `${bytes}`, source]);
  const text =
    sets.length === 0 ? 'no data sets' : table([['name', 'files', 'bytes', 'source'], ...rows]);
  context.output.result({ sets }, text, true);
}

export async function show({ name }: Named, context: Context) {
  const root = await setsFolder(dataUser(context));
  const set = await readSet(root, name);
  const forms = await formsOf(set, setFolder(root, name));
  const lines = [
    summaryLine(set),
    `listed ${set.listed}`,
    ...(set.to === null ? [] : [`copies of items go to ${oneLine(set.to)}`]),
    ...forms.map(
      ({ form, files, items, ranges }) =>
        `form ${form}: ${counted(files, 'file')} cut into ${counted(items, 'item')}, of which ${ranges} ${ranges === 1 ? 'is a range' : 'are ranges'} of the files`,
    ),
  ];
  const objects = set.files.map((file) => ({ ...file, url: shown(file.url) }));
  context.output.result({ ...summary(set), forms, objects }, lines.join('\n'), true);
}

/** Maximum number of files of each kind that are listed in the text output. */
const namedCountMax = 20;

export async function check({ name }: Named, context: Context) {
  const { output, signal } = context;
  const data = await openListed(name, dataUser(context));
  const { set } = data;
  const changes: DataChanges = changesOf(
    set.files,
    await listFiles(set, data.stores, dataUser(context)),
  );
  const other = new Set([...changes.changed, ...changes.removed]);
  const files = data.files.filter(({ path }) => !other.has(path));
  await installHashes();
  const { items, damaged } = await reportReading(files, readingPrinter(output), (onRead) =>
    checkItems({ ...data, files }, onRead, signal),
  );
  const lines = Object.entries({ ...changes, damaged }).flatMap(([what, urls]) => [
    ...urls.slice(0, namedCountMax).map((url) => `${what.padEnd(8)} ${shown(url)}`),
    ...(urls.length > namedCountMax
      ? [`${what.padEnd(8)} ${urls.length - namedCountMax} more`]
      : []),
  ]);
  const isIntact = other.size + damaged.length === 0;
  const last = isIntact
    ? `${set.name} is as it was listed; ${counted(items, 'item')} compared with their content ids`
    : `${set.name} is NOT as it was listed. Delete damaged copies, then: anwansi data update ${set.name}`;
  output.result(
    { name: set.name, intact: isIntact, items, ...changes, damaged },
    [...lines, last].join('\n'),
    true,
  );
  return isIntact ? exitCodes.done : exitCodes.refuted;
}
