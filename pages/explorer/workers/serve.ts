/** Answers the one task of a worker. To cancel it, the page terminates the worker. */
import type { RunEvent } from '../../../node/client/jobs/generator.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import type { NodeAccess } from '../access.ts';

/** Messages from a worker. The last one is `done` or `failed`. A `reported` result is not verified yet. */
export type TaskAnswer =
  | { readonly kind: 'event'; readonly event: RunEvent }
  | { readonly kind: 'reported' | 'done'; readonly result: unknown }
  | { readonly kind: 'failed'; readonly code: string | null; readonly message: string };

type Tasks = Readonly<Record<string, (task: never, access: NodeAccess) => Promise<unknown>>>;

export const post = (answer: TaskAnswer): void => postMessage(answer);

export const report = (result: unknown): void => post({ kind: 'reported', result });

export function serveTasks(tasks: Tasks): void {
  addEventListener(
    'message',
    ({ data }: MessageEvent<{ kind: string; task: never; access: NodeAccess }>) => {
      tasks[data.kind]!(data.task, data.access).then(
        (result) => post({ kind: 'done', result }),
        (error: unknown) => {
          const code = error instanceof ProtocolError ? error.code : null;
          post({
            kind: 'failed',
            code,
            message: error instanceof Error ? error.message : `${error}`,
          });
        },
      );
    },
  );
}
