/** Loads the script of a worker when it is first needed, and starts a worker for each task. */
import { routes } from '../../node/api-schema/routes/routes.ts';
import type { RunEvent } from '../../node/client/jobs/generator.ts';
import { taskError } from './labels.ts';
import { access } from './network.ts';
import type { JobTasks } from './workers/jobs.ts';
import type { TaskAnswer } from './workers/serve.ts';
import type { TableTasks } from './workers/tables.ts';

type Scripts = { readonly 'tables.js': TableTasks; readonly 'jobs.js': JobTasks };
type TaskOf<T> = T extends (task: infer Task, ...rest: never[]) => Promise<infer Result>
  ? { task: Task; result: Result }
  : never;

/** The browser refuses a script with another hash. They are injected by the bundler. */
declare const scriptDigests: Readonly<Record<keyof Scripts, string>>;

/** The part of the browser's trusted types that we use; TypeScript does not have them yet. */
type WorkerPolicy = { readonly createScriptURL: (url: string) => string };
declare const trustedTypes:
  | { readonly createPolicy: (name: string, policy: WorkerPolicy) => WorkerPolicy }
  | undefined;

const anyUrl: WorkerPolicy = { createScriptURL: (url) => url };
const policy =
  typeof trustedTypes === 'undefined' ? anyUrl : trustedTypes.createPolicy('worker', anyUrl);
const scriptUrls = new Map<keyof Scripts, string>();

async function scriptUrl(name: keyof Scripts): Promise<string> {
  if (scriptUrls.has(name)) return scriptUrls.get(name)!;
  const headers = access.token === null ? {} : { authorization: `Bearer ${access.token}` };
  const response = await fetch(routes.explorerScript.path.replace('{name}', name), {
    headers,
    integrity: scriptDigests[name],
  }).catch(() => {
    throw new Error(
      'The verifier could not be loaded. If the node was upgraded, reload this page.',
    );
  });
  scriptUrls.set(name, policy.createScriptURL(URL.createObjectURL(await response.blob())));
  return scriptUrls.get(name)!;
}

type TaskOptions<Result> = {
  readonly signal?: AbortSignal;
  readonly heard?: (event: RunEvent) => void;
  /** Some tasks pass on what the node reports before they verify it. */
  readonly reported?: (result: Result) => void;
};

/**
 * Performs a task in a new worker, which is terminated afterwards.
 * @throws Error with a message for the reader, which is a FalseAnswer if a check has failed; the signal's reason
 */
export async function perform<Script extends keyof Scripts, Kind extends keyof Scripts[Script]>(
  script: Script,
  kind: Kind,
  task: TaskOf<Scripts[Script][Kind]>['task'],
  { signal, heard, reported }: TaskOptions<TaskOf<Scripts[Script][Kind]>['result']> = {},
): Promise<TaskOf<Scripts[Script][Kind]>['result']> {
  const url = await scriptUrl(script);
  signal?.throwIfAborted();
  const worker = new Worker(url);
  const ended = new Promise<never>((resolve, reject) => {
    signal?.addEventListener('abort', () => reject(signal.reason), { once: true });
    worker.onerror = (event) => reject(new Error(event.message || 'The worker did not start.'));
    worker.onmessage = ({ data }: MessageEvent<TaskAnswer>) => {
      if (data.kind === 'event') heard?.(data.event);
      else if (data.kind === 'failed') reject(taskError(data.code, data.message));
      else if (data.kind === 'reported') reported?.(data.result as never);
      else resolve(data.result as never);
    };
    worker.postMessage({ kind, task, access });
  });
  return ended.finally(() => worker.terminate());
}
