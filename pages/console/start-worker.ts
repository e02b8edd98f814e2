/** Starts a worker for each task, from the script of this page. */
import { failureSentence } from './labels.ts';
import type { PageTask, TaskAnswer } from './worker.ts';

type EventAnswer = Extract<TaskAnswer, { readonly kind: 'event' }>;
type LastAnswer<K extends TaskAnswer['kind']> = Extract<TaskAnswer, { readonly kind: K }>;

/** The part of the browser's trusted types that we use; TypeScript does not have them yet. */
type WorkerPolicy = { readonly createScriptURL: (url: string) => string };
declare const trustedTypes:
  | { readonly createPolicy: (name: string, policy: WorkerPolicy) => WorkerPolicy }
  | undefined;

const scriptUrl = typeof document === 'undefined' ? '' : ownScriptUrl();

/** Must run during script startup, because `document.currentScript` is not available later. */
function ownScriptUrl(): string {
  const text = document.currentScript?.textContent ?? '';
  const url = URL.createObjectURL(new Blob([text], { type: 'text/javascript' }));
  if (typeof trustedTypes === 'undefined') return url;
  return trustedTypes.createPolicy('worker', { createScriptURL: () => url }).createScriptURL(url);
}

/**
 * Performs a task in a new worker, which is terminated afterwards.
 * @param last - The kind of the answer that ends the task.
 * @throws Error with a message for the reader; the signal's reason
 */
export function perform<K extends TaskAnswer['kind']>(
  task: PageTask,
  last: K,
  {
    signal,
    heard = () => undefined,
  }: {
    readonly signal?: AbortSignal;
    readonly heard?: (event: EventAnswer['event']) => void;
  } = {},
): Promise<LastAnswer<K>> {
  const worker = new Worker(scriptUrl);
  const ended = new Promise<LastAnswer<K>>((resolve, reject) => {
    signal?.addEventListener('abort', () => reject(signal.reason), { once: true });
    worker.onerror = (event) => reject(new Error(event.message || 'The worker did not start.'));
    worker.onmessage = ({ data }: MessageEvent<TaskAnswer>) => {
      if (data.kind === 'event') heard(data.event);
      else if (data.kind === last) resolve(data as LastAnswer<K>);
      else if (data.kind === 'failed') reject(new Error(failureSentence(data.code, data.message)));
    };
    worker.postMessage(task);
  });
  return ended.finally(() => worker.terminate());
}
