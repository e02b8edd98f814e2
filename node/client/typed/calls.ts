/** Sends transactions and signed calls, and gives both the same kind of outcome. */

import { replyIn } from '../../definition/bigints.ts';
import { checkFields, checkSurplus, demand } from '../../definition/checks.ts';
import type { CallReply } from '../../definition/ids.ts';
import { readRefusal, refusalText } from '../../definition/refusals.ts';
import type { TableMessage } from '../../verifier/tables/batch.ts';
import { TableError } from '../../verifier/tables/error.ts';
import { anyAge } from '../http/proved.ts';
import { signWithLifetime } from '../requests/lifetime.ts';
import { parseRequest } from '../requests/parse.ts';
import type { RequestSigner, SignedRequest } from '../requests/request.ts';
import type { WriteDeadline } from '../tables/order/deadline.ts';
import { writeError } from '../tables/order/outcome.ts';
import type { TableAccess } from './access.ts';
import { callFailed, RefusalError } from './errors.ts';

/** Choose `id` and `createdMs` once, and repeat both in every retry. */
export type OnceOptions = WriteDeadline &
  (
    | { readonly id: string; readonly createdMs: number }
    | { readonly id?: undefined; readonly createdMs?: undefined }
  );

export type SigningOptions = {
  readonly signer: RequestSigner;
  /** In chain time, and at most 24 hours. Default: 5 minutes. */
  readonly lifetimeMs?: number | undefined;
};

/** The verified outcome of a transaction or a signed call. */
export type OperationOutcome<Reply = unknown, Refusal = string> = {
  readonly version: number;
  /** Whether this is the outcome of an earlier attempt with the same id or request. */
  readonly repeated: boolean;
  /** Returns a file for `anwansi verify`. Call it soon after the write. */
  readonly prove: () => Promise<Uint8Array>;
} & (
  | { readonly ok: true; readonly reply: Reply }
  | {
      readonly ok: false;
      readonly refusal: Refusal;
      readonly reason: string;
      /** False if another attempt with the same id or request can have an effect. */
      readonly isFinal: boolean;
    }
);

/** Runs work that comes before a write, and reports its failure as that of the write. */
export async function beforeWrite<T>(work: () => Promise<T> | T, mayBeApplied = false): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw writeError(error, mayBeApplied);
  }
}

/** Wraps a method, so that it rejects a surplus argument. That could be an id, which must not be ignored. */
export function takingAtMost<Given extends unknown[], Result>(
  count: number,
  name: string,
  method: (...given: Given) => Promise<Result>,
): (...given: Given) => Promise<Result> {
  return async (...given) => {
    if (given.length > count) await beforeWrite(() => checkSurplus(count, name, given));
    return method(...given);
  };
}

/** @param isRepeatable - Whether other attempts can exist, about which this one proves nothing. */
async function send(
  access: Pick<TableAccess, 'send'>,
  line: TableMessage,
  deadline: WriteDeadline,
  isRepeatable: boolean,
): Promise<OperationOutcome> {
  const sent = await access.send(line, deadline).catch((error: unknown) => {
    throw isRepeatable ? writeError(error, true) : error;
  });
  const { version, prove, request, cause } = sent;
  const text = sent.refusal ?? request?.reason ?? null;
  const repeated = (sent.reply as CallReply | null)?.repeated === true;
  if (text === null)
    return { ok: true, reply: replyIn(sent.reply as CallReply), version, repeated, prove };
  const isFinal = !isRepeatable || request !== undefined;
  if ((request?.status ?? cause) !== 'refused')
    throw writeError(callFailed(line.key, text, sent.source), !isFinal);
  const { refusal, reason } = readRefusal(text);
  // A caller would take an ordinary refusal to mean that nothing has happened.
  if (refusal === 'may-have-run')
    throw writeError(
      new TableError('TABLE_FATE_UNKNOWN', `${line.key} may have run: ${reason}`),
      true,
    );
  return { ok: false, refusal, reason, isFinal, version, repeated, prove };
}

export async function attemptTransaction(
  access: Pick<TableAccess, 'send'>,
  name: string,
  input: unknown,
  options: OnceOptions = {},
): Promise<OperationOutcome> {
  const { id, createdMs, ...deadline } = options;
  await beforeWrite(() => {
    checkFields(name, options, ['id', 'createdMs', 'timeoutMs', 'signal']);
    demand(
      (id === undefined) === (createdMs === undefined),
      'give both id and createdMs, or neither',
    );
  }, id !== undefined);
  const message = id === undefined ? { input } : { input, id, createdMs };
  return send(access, { key: name, message }, deadline, id !== undefined);
}

/** Makes the call that starts a scan end with the outcome of its finish. One deadline covers both. */
export function untilFinish(
  access: Pick<TableAccess, 'send' | 'finish'>,
): Pick<TableAccess, 'send'> {
  const sendAndWait: TableAccess['send'] = async (line, options) => {
    const sentMs = performance.now();
    const started = await access.send(line, options);
    const { reply, repeated }: CallReply = Object(started.reply);
    const id: unknown = Object(reply).scan;
    if (typeof id !== 'string') return started;
    const { signal, timeoutMs: totalMs } = options;
    const timeoutMs = totalMs && Math.max(1, Math.round(totalMs + sentMs - performance.now()));
    const finished = await access
      .finish({ id, version: started.version }, { signal, timeoutMs })
      .catch((error: unknown) => Promise.reject(writeError(error, true)));
    return { ...finished, reply: { ...Object(finished.reply), repeated } };
  };
  return { send: sendAndWait };
}

/** Sends the message of a built-in operation. */
export async function sendBuiltIn(
  access: Pick<TableAccess, 'send'>,
  line: TableMessage,
  deadline: WriteDeadline,
): Promise<void> {
  replyOrThrow(line.key, await send(access, line, deadline, false));
}

export async function signCall(
  access: TableAccess,
  name: string,
  input: unknown = null,
  options: Partial<SigningOptions> = {},
): Promise<SignedRequest> {
  checkFields(name, options, ['signer', 'lifetimeMs']);
  const { signer, lifetimeMs } = options;
  demand(signer !== undefined, `${name} needs { signer } as its second argument`);
  return signWithLifetime(signer, { key: name, body: input, lifetimeMs }, () =>
    access.latest(anyAge),
  );
}

export async function submitRequest(
  access: TableAccess,
  request: unknown,
  deadline: WriteDeadline = {},
): Promise<OperationOutcome> {
  const sendSigned: TableAccess['send'] = async (...given) => {
    const sent = await access.send(...given);
    // A program can reply without looking at the signature.
    const isUnchecked = sent.refusal === null && sent.request === undefined;
    const refusal = refusalText(
      'invalid-request',
      'the program did not run it as a signed request',
    );
    return isUnchecked ? { ...sent, reply: null, refusal, cause: 'refused' } : sent;
  };
  await beforeWrite(() => checkFields('$submit', deadline, ['timeoutMs', 'signal']), true);
  return send({ send: sendSigned }, await beforeWrite(() => parseRequest(request)), deadline, true);
}

/** @throws RefusalError */
export function replyOrThrow(name: string, outcome: OperationOutcome): unknown {
  if (outcome.ok) return outcome.reply;
  throw new RefusalError(name, outcome);
}
