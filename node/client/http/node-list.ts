/**
 * A transport over several nodes, each with a transport and a token of its own.
 *
 * An *attempt* is a request together with the checks of its response. It goes to the preferred node, and then
 * to the others, until one passes. That node is preferred from then on.
 *
 * To the rest of the client, the list looks like one node that may say anything. The client already signs a
 * write again only after a proof, so a move adds no risk: the next node gets the same signed bytes.
 */
import { ProtocolError } from '../../../protocol/errors.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { stallMs } from '../../api-schema/schemas.ts';
import { abortable, wait } from '../../base/async.ts';
import { ClientError } from '../../program/error.ts';
import { ApiError, isBehind, isOverload } from './error.ts';
import { call } from './json-request.ts';
import { nothingProved, type ProvedState, retryWhileBehind } from './proved.ts';
import { isAway } from './retry.ts';
import {
  type AttemptTerms,
  createTransport,
  type Transport,
  type TransportOptions,
} from './transport.ts';

/** One node of a list. Its token is sent to no other node. */
export type ListedNode = Pick<TransportOptions, 'url' | 'token'>;

/** How long each verdict on a node lasts. A node is asked for its status when its verdict has ended. */
const verdictMs = { usable: 3_000, unusable: 30_000, lied: 600_000 };
/** A transaction lives for 30 s, and must still have time on the next node. */
const statusAnswerMs = 5_000;
/** All writes that wait at one time ask for a move, and together they should cause one. */
const moveMsMin = 10_000;
/** The other nodes can be a block behind the one that has just failed. */
const settleMs = 500;
/** The pause for a node that is away and has not asked for one. */
const returnMs = 1_000;

type ListMember = { readonly transport: Transport; isUsable: Promise<boolean>; untilMs: number };
type MemberFailure = { readonly member: ListMember; readonly error: ProtocolError };
type ListState = {
  /** The preferred one comes first. */
  members: readonly ListMember[];
  readonly proved: ProvedState;
  movedMs: number;
};

function judge(member: ListMember, verdict: keyof typeof verdictMs): boolean {
  member.untilMs = performance.now() + verdictMs[verdict];
  member.isUsable = Promise.resolve(verdict === 'usable');
  return verdict === 'usable';
}

function isUsable(member: ListMember): Promise<boolean> {
  if (performance.now() < member.untilMs) return member.isUsable;
  const asking = { signal: AbortSignal.timeout(statusAnswerMs) };
  const answer: Promise<boolean> = call(member.transport, routes.status, {}, asking)
    .then(
      ({ sync }) => sync === 'synced',
      () => false,
    )
    // A verdict that was reached in the meantime stands.
    .then((isSynced) =>
      member.isUsable === answer
        ? judge(member, isSynced ? 'usable' : 'unusable')
        : member.isUsable,
    );
  member.untilMs = Infinity;
  member.isUsable = answer;
  return answer;
}

/** Stops waiting for a node that no longer reports its status, if another node does. */
function unlessHung<T>({ members }: ListState, member: ListMember, answer: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const check = async (): Promise<void> => {
      if ((await isUsable(member)) || !(await Promise.all(members.map(isUsable))).includes(true))
        return;
      const { url } = member.transport;
      reject(new ClientError({ code: 'CLIENT_BROKEN_OFF', url, reason: 'the node has stalled' }));
      clearInterval(timer);
    };
    const timer = setInterval(check, verdictMs.usable);
    answer.then(resolve, reject).finally(() => clearInterval(timer));
  });
}

/** `denied` is a well-formed refusal, such as a 404, which may be true. `wrong` has failed a check. */
function kindOf(error: ProtocolError): 'lagging' | 'down' | 'denied' | 'wrong' {
  if (isBehind(error)) return 'lagging';
  const refusal = [error, error.cause].find((one) => one instanceof ApiError);
  if (refusal !== undefined) return refusal.detail.status === 401 ? 'down' : 'denied';
  return isAway(error) ? 'down' : 'wrong';
}

/** One node's wrong answer must not end a call that could wait for the others. */
function decidingError(errors: readonly ProtocolError[]): ProtocolError {
  const isShared = ({ code }: ProtocolError): boolean =>
    errors.filter((one) => one.code === code).length > 1;
  return (
    errors.find((error) => !isAway(error) && isShared(error)) ??
    errors.find((error) => kindOf(error) === 'lagging') ??
    errors.find((error) => kindOf(error) === 'denied') ??
    errors.find(isAway) ??
    errors[0]!
  );
}

/** The deciding error, with the reasons of the other nodes, and the shortest pause that any node needs. */
function errorOf(failures: readonly MemberFailure[]): ProtocolError {
  const errors = failures.map(({ error }) => error);
  const deciding = decidingError(errors);
  if ('retryAfterMs' in deciding.detail) {
    // A node with a lasting error will not answer sooner.
    const waited = errors.filter(
      (error) => isAway(error) || isOverload(error) || error === deciding,
    );
    const pauses = waited.map(({ detail }) => Object(detail).retryAfterMs ?? returnMs);
    const retryAfterMs = Math.min(...pauses);
    Object.assign(deciding.detail, { retryAfterMs });
  }
  const reasons = failures
    .filter(({ error }) => error.message !== deciding.message)
    .map(
      ({ member, error }) =>
        `; ${member.transport.url} failed with ${error.code}: ${error.message}`,
    );
  deciding.message += reasons.join('');
  return deciding;
}

/** The usable nodes, and then the others, unless a usable one has given a reason. */
async function* candidates(
  { members }: ListState,
  hasReason: () => boolean,
  signal: AbortSignal | undefined,
): AsyncGenerator<ListMember> {
  const others: ListMember[] = [];
  for (const member of members)
    if (await (signal ? abortable(isUsable(member), signal) : isUsable(member))) yield member;
    else others.push(member);
  if (!hasReason()) yield* others;
}

async function firstAnswer<T>(
  list: ListState,
  attempt: (node: Transport) => Promise<T>,
  terms: AttemptTerms<T>,
  mayRepeat = true,
): Promise<T> {
  const { signal, repeating, timeOf } = terms;
  const { members } = list;
  const provedMs = list.proved.timeMs;
  const failures: MemberFailure[] = [];
  const has = (kind: ReturnType<typeof kindOf>) =>
    failures.some(({ error }) => kindOf(error) === kind);
  /** An old answer is used only if no node has a recent one, as when the network has halted. */
  let best: { readonly member: ListMember; readonly value: T; readonly timeMs: number } | undefined;
  for await (const member of candidates(list, () => best !== undefined || has('denied'), signal)) {
    try {
      const value = await unlessHung(list, member, attempt(member.transport));
      const timeMs = timeOf?.(value) ?? Infinity;
      if (timeMs < provedMs)
        throw new ClientError({ code: 'CLIENT_NODE_BEHIND', url: member.transport.url });
      if (timeMs > (best?.timeMs ?? -Infinity)) best = { member, value, timeMs };
      if (Date.now() - timeMs <= stallMs) break;
    } catch (error) {
      signal?.throwIfAborted();
      if (!(error instanceof ProtocolError)) throw error;
      failures.push({ member, error });
      if (kindOf(error) === 'down') judge(member, 'unusable');
      // The request may have arrived.
      if (!(error instanceof ApiError) || error.detail.status >= 500) repeating?.();
    }
  }
  if (best === undefined) {
    if (!(mayRepeat && has('down') && has('denied'))) throw errorOf(failures);
    await wait(settleMs, signal);
    return firstAnswer(list, attempt, terms, false);
  }
  for (const { member, error } of failures) if (kindOf(error) === 'wrong') judge(member, 'lied');
  // A slow answer must not undo a move that was made since it was requested.
  if (list.members === members) prefer(list, members.indexOf(best.member));
  return best.value;
}

function prefer(list: ListState, at: number): void {
  if (at === 0) return;
  list.members = [...list.members.slice(at), ...list.members.slice(0, at)];
  list.movedMs = performance.now();
}

export function listTransport(
  nodes: readonly ListedNode[],
  shared: Omit<TransportOptions, keyof ListedNode>,
): Transport {
  const proved = nothingProved();
  const hasSpare = nodes.length > 1;
  const members = nodes.map(({ url, token }) => ({
    transport: { ...createTransport({ ...shared, url, token, retries: 0 }, hasSpare), proved },
    isUsable: Promise.resolve(true),
    untilMs: 0,
  }));
  const list: ListState = { members, proved, movedMs: -Infinity };
  // It sends nothing, and only decides when the whole list is tried again.
  const { url, pause, again: retry } = createTransport({ ...shared, url: nodes[0]!.url });
  /** For a streamed upload, which cannot be sent twice. Its caller retries. */
  const preferred = async (): Promise<ListMember> => {
    for (const member of list.members) if (await isUsable(member)) return member;
    return list.members[0]!;
  };
  return {
    url,
    pause,
    proved,
    open: (request) => firstAnswer(list, (node) => node.open(request), request),
    bytes: async (request, bytesMax) => {
      const member = await preferred();
      return member.transport.bytes(request, bytesMax).catch((error: unknown) => {
        if (isAway(error)) judge(member, 'unusable');
        throw error;
      });
    },
    again: (attempt, terms = {}) =>
      retry(() => retryWhileBehind(() => firstAnswer(list, attempt, terms), terms.signal), terms),
    moveOn: () => prefer(list, Number(performance.now() - list.movedMs >= moveMsMin)),
  };
}
