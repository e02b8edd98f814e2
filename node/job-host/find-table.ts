/** Finds the files of a query's table, on disk or in S3. */
import { markManaged } from '../client/data-sets/managed-tables.ts';
import type { DataUser } from '../client/data-sets/open.ts';
import { ClientError } from '../program/error.ts';
import { findFiles } from '../program/find-files.ts';
import { type InputFile, pathsOf } from '../program/input.ts';

type TableUser = Omit<DataUser, 'dataDir'>;

export function isS3Name(path: string): boolean {
  return /^s3:\/\//i.test(path);
}

/** @throws ClientError, StoreError, DataError */
export async function findTable(
  paths: readonly string[],
  user: TableUser,
): Promise<readonly InputFile[]> {
  const found: (readonly InputFile[])[] = [];
  for (const path of paths)
    found.push(
      isS3Name(path)
        ? await findInStore(path, user)
        : await markManaged(await findFiles([path], { mayBeEmpty: true })),
    );
  const files = found.flat();
  if (files.some(({ bytes }) => bytes !== 0)) return files;
  throw new ClientError({ code: 'INPUT_EMPTY', path: pathsOf(files) });
}

async function findInStore(source: string, user: TableUser): Promise<readonly InputFile[]> {
  const { openStore } = await import('../object-store/client.ts');
  const { listObjects, objectFile } = await import('../client/data-sets/stored-files.ts');
  const { environment, signal } = user;
  const store = await openStore(source, { environment });
  const objects = await listObjects(store, { source, to: null }, user);
  return markManaged(
    objects.map((object) => objectFile(store, object, source, signal)),
    (folder) => store.peek(folder, signal),
  );
}
