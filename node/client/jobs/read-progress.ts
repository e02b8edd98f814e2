/** Reports the progress of reading an input as events. */
import type { JobInput } from '../../program/input.ts';
import type { Emit } from './events.ts';

/** Runs `read`, and reports the bytes and items that it counts through its callbacks. */
export async function reportReading<T>(
  files: JobInput['files'],
  emit: Emit,
  read: (onRead: (bytes: number) => void, onItem: () => void) => Promise<T>,
): Promise<T> {
  const isSized = files.every(({ bytes }) => bytes !== null);
  const total = isSized ? files.reduce((sum, { bytes }) => sum + bytes!, 0) : null;
  let bytes = 0;
  let items = 0;
  // A file may grow while it is read.
  const report = (): void =>
    emit({ kind: 'reading', bytes: Math.min(bytes, total ?? bytes), total, items });
  const onRead = (length: number): void => {
    bytes += length;
    report();
  };
  const onItem = (): void => {
    items++;
    report();
  };
  report();
  try {
    return await read(onRead, onItem);
  } finally {
    emit({ kind: 'read' });
  }
}

/** Wraps an input so that reading it is reported. */
export function reportedInput(input: JobInput, emit: Emit): JobInput {
  const read: JobInput['read'] = (job, keep) =>
    reportReading(input.files, emit, (onRead, onItem) =>
      input.read({ ...job, onRead }, (item) => {
        onItem();
        return keep(item);
      }),
    );
  return { ...input, read };
}
