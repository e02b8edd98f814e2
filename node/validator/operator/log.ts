/** The log of a node: JSON lines for other programs, or short lines on a terminal. */
import pino from 'pino';
import { hex } from '../../../protocol/bytes.ts';
import { quorum } from '../../../protocol/consensus/seats.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import type { Notice } from '../../../protocol/replica/effect.ts';
import {
  type ClockView,
  clockOf,
  clockRemedy,
  clocksHinder,
  damageWarning,
  keyWarning,
} from '../api/status-view.ts';
import type { NetworkEvent, Unreachable } from '../network/limits.ts';
import { setNewest } from '../network/set-newest.ts';
import type { AnwansiNode, NodeEvent } from '../runtime/node-interface.ts';
import { differingRemedy, laneFindings } from './lane-findings.ts';
import { seatLines } from './seat-log.ts';

/** The output of a log: standard error, or a list in tests. */
export type LogStream = {
  readonly write: (text: string) => unknown;
  readonly isTTY?: boolean | undefined;
};

/** Logs fields and a message: `log.info({ height }, 'final')`. */
export type Log = Pick<pino.Logger, 'trace' | 'debug' | 'info' | 'warn' | 'error' | 'fatal'>;

/**
 * The interval in which a repeated message is logged only once, in milliseconds, and how many messages
 * are remembered.
 */
const quietMs = 30_000;
const rememberedMax = 1_024;

/** Opens a log. Fields: `ts level msg`, those of the line, and `module` for its source. */
export function openLog(level: string, stream: LogStream): Log {
  const destination =
    stream.isTTY === true ? { write: (line: string) => stream.write(shortLine(line)) } : stream;
  return pino(
    {
      level,
      base: null,
      timestamp: () => `,"ts":"${new Date().toISOString()}"`,
      formatters: { level: (label) => ({ level: label }) },
      serializers: { reason: reasonText },
      redact: ['seed', 'token', '*.seed', '*.token'],
    },
    { write: (line) => void destination.write(line) },
  );
}

/** The message of an error, prefixed with its code. */
export function reasonText(reason: unknown): string {
  if (reason instanceof ProtocolError) return `${reason.code}: ${reason.message}`;
  return reason instanceof Error ? `${reason.name}: ${reason.message}` : String(reason);
}

/** The stable code of an error. */
export function reasonCode(reason: unknown): string {
  return reason instanceof ProtocolError ? reason.code : 'UNEXPECTED';
}

/** Limits repeated messages, and reports how many were suppressed. */
export type LogLimiter = (thing: string) => { readonly heldBack?: number } | null;

/** @param now - A monotonic clock, in milliseconds. */
export function seldom(now: () => number = () => performance.now()): LogLimiter {
  const last = new Map<string, { at: number; heldBack: number }>();
  return (thing) => {
    const known = last.get(thing);
    if (known !== undefined && now() - known.at < quietMs) {
      known.heldBack += 1;
      return null;
    }
    setNewest(last, thing, { at: now(), heldBack: 0 }, rememberedMax);
    return known === undefined || known.heldBack === 0 ? {} : { heldBack: known.heldBack };
  };
}

/** `12:00:03 info  net: connected peer=12D3…`. */
function shortLine(line: string): string {
  const { ts, level, module, msg, ...fields } = JSON.parse(line);
  const rest = Object.entries(fields).map(
    ([name, value]) => ` ${name}=${typeof value === 'string' ? value : JSON.stringify(value)}`,
  );
  const front = module === undefined ? '' : `${module}: `;
  return `${String(ts).slice(11, 19)} ${String(level).padEnd(5)} ${front}${msg}${rest.join('')}\n`;
}

// Logs the events of a node: final blocks, missing peers with reasons, refusals.

/** Milliseconds between two checks for missing peers. */
const pollMs = 1_000;
/** Milliseconds without a final block before this is logged, and between repeats of that warning. */
const stallMs = 20_000;
const stallRepeatMs = 60_000;
/** Milliseconds after which warnings about clocks or the key are repeated. */
const repeatMs = 600_000;
/**
 * Milliseconds after which a connected peer is no longer considered missing, and for which a clock
 * difference must persist before it is logged.
 */
const settledMs = 5_000;
/** Hexadecimal digits of a hash in a log line. */
const hashDigits = 16;

/** Logs the events of a network. */
export function networkLines(log: Log): (event: NetworkEvent) => void {
  const limiter = seldom();
  const module = 'net';
  return (event) => {
    switch (event.kind) {
      case 'listening':
        log.info({ module, addresses: event.addresses }, 'listening');
        return;
      case 'connected':
      case 'disconnected':
        log.info({ module, peer: event.peer }, event.kind);
        return;
      case 'stranger': {
        const { peer, reason } = event;
        const due = limiter(`${peer} ${reason}`);
        if (due !== null) log.warn({ module, peer, reason, ...due }, 'peer refused');
        return;
      }
      case 'banned':
        log.warn({ module, peer: event.peer, score: event.score }, 'peer temporarily banned');
        return;
      case 'over-budget': {
        const { peer, address, limit, isBanned } = event;
        // Every ban gets its line. Other sockets can be closed as fast as anybody opens them.
        const due = isBanned ? {} : limiter(`over-budget ${limit}`);
        const text = isBanned
          ? 'peer temporarily banned'
          : 'connection closed to stay within limits';
        if (due !== null) log.warn({ module, peer, address, limit, ...due }, text);
        return;
      }
      case 'zombie':
        log.debug({ module, peer: event.peer }, 'connection closed, it had gone silent');
        return;
      case 'judged': {
        const { topic, peer, verdict, code } = event;
        const due = limiter(`${topic} ${peer} ${code}`);
        if (due === null) return;
        const fields = { module, topic, peer, code, ...due };
        if (verdict === 'reject') log.warn(fields, 'message rejected');
        else log.debug(fields, 'message ignored');
        return;
      }
      case 'error': {
        const due = limiter(event.error.code);
        if (due !== null) log.warn({ module, reason: event.error, ...due }, 'network error');
        return;
      }
      default: // Unreachable peers are found by polling, and logged once per change.
        return;
    }
  };
}

/** Logs the notices of a replica. */
export function noticeLines(log: Log, limiter: LogLimiter = seldom()): (notice: Notice) => void {
  const module = 'chain';
  return (notice) => {
    const { kind, ...facts } = notice;
    // A broken seat differs in every lane, and each of those notices names another job.
    const due = limiter(kind === 'result-differs' ? kind : JSON.stringify(notice));
    if (due === null) return;
    const fields = { module, ...facts, ...due };
    if (kind === 'job-refused') log.debug(fields, 'job refused');
    // A table needs only some of its holders' confirmations, so the slowest ones are often too late.
    else if (notice.kind === 'transaction-refused' && notice.code === 'TABLE_NOT_STORING')
      log.debug(fields, 'storage confirmation no longer needed');
    else if (kind === 'equivocation') log.warn(fields, 'a seat voted twice in one view');
    else if (kind === 'result-differs')
      log.warn({ ...fields, remedy: differingRemedy }, 'our result differs from the accepted one');
    else log.warn(fields, kind.replaceAll('-', ' '));
  };
}

/** Logs why a known peer is missing, once until the reason changes. */
export function missingLines(log: Log, now: () => number = () => performance.now()) {
  const logged = new Map<string, { reason: string; seenAt: number }>();
  return (missing: readonly Unreachable[]): void => {
    const at = now();
    for (const { address, reason } of missing) {
      const known = logged.get(address);
      logged.set(address, { reason, seenAt: at });
      if (known?.reason !== reason)
        log.info({ module: 'net', address, reason }, 'peer is not connected');
    }
    // Forget it only after a delay, because a peer of another network connects briefly on each dial.
    for (const [address, { seenAt }] of logged)
      if (at - seenAt >= settledMs) logged.delete(address);
  };
}

/**
 * Logs when clocks start to differ, when they agree again, and repeatedly in between.
 */
export function clockLines(log: Log) {
  const module = 'clock';
  let sinceMs: number | null = null;
  let loggedAtMs: number | null = null;
  return ({ aheadMs, apart, text }: ClockView): void => {
    const at = performance.now();
    if (text === null) {
      if (loggedAtMs !== null) log.info({ module }, 'the clocks agree again');
      sinceMs = null;
      loggedAtMs = null;
      return;
    }
    // Warn only after a delay, because the first votes after this computer was paused are stale.
    sinceMs ??= at;
    if (at - sinceMs < settledMs || at - (loggedAtMs ?? -repeatMs) < repeatMs) return;
    loggedAtMs = at;
    const remedy = aheadMs === 0 ? {} : { remedy: clockRemedy };
    log.warn({ module, aheadMs, apart: apart.slice(0, 32), ...remedy }, text);
  };
}

/** Logs each finding about lanes when it appears, and when it ends. */
export function laneLines(log: Log, node: Pick<AnwansiNode, 'seat' | 'turns'>): () => void {
  const module = 'lanes';
  let logged: readonly string[] = [];
  return () => {
    const findings = laneFindings(node, Date.now());
    const checks = findings.map(({ name }) => name);
    for (const { name: check, cause, remedy } of findings)
      if (!logged.includes(check)) log.warn({ module, check, remedy }, cause);
    for (const check of logged)
      if (!checks.includes(check)) log.info({ module, check }, 'the warning has ended');
    logged = checks;
  };
}

export type ReportDeps = {
  readonly log: Log;
  readonly node: AnwansiNode;
  readonly peers: () => readonly string[];
  readonly unreachable: () => readonly Unreachable[];
  /** Called once, with the error that stopped the node. */
  readonly ended: (reason: unknown) => void;
};

/**
 * Logs the errors of a node: recoverable errors with a rate limit, and the fatal error once, with its
 * code. `ended` is called for the fatal error, even if it occurred before this call.
 */
export function failureLines(
  { log, node, ended }: Pick<ReportDeps, 'log' | 'node' | 'ended'>,
  facts: Readonly<Record<string, unknown>> = {},
  limiter: LogLimiter = seldom(),
): (event: NodeEvent) => void {
  const module = 'node';
  let over = false;
  const fatal = (reason: unknown): void => {
    if (over) return;
    over = true;
    log.fatal(
      { module, ...facts, code: reasonCode(reason), reason },
      'the node stopped after a fatal error',
    );
    ended(reason);
  };
  const before = node.failure();
  if (before !== null) fatal(before.reason);
  return (event) => {
    if (event.kind !== 'failed') return;
    if (event.fatal) return fatal(event.reason);
    const due = limiter(reasonText(event.reason));
    if (due === null) return;
    const code = reasonCode(event.reason);
    log.error({ module, ...facts, code, reason: event.reason, ...due }, 'something failed');
  };
}

/** Logs the events of a node until the returned function is called. */
export function report({ log, node, peers, unreachable, ended }: ReportDeps): () => void {
  const { parameters } = node.rules.genesis;
  const missing = missingLines(log);
  const clocks = clockLines(log);
  const seat = seatLines(log, node);
  const lanes = laneLines(log, node);
  const module = 'chain';
  let keyWarnedAt = Number.NEGATIVE_INFINITY;
  let loggedDamage = '';
  let lastLineAt = Number.NEGATIVE_INFINITY;
  let lastFinalAt = performance.now();
  let stallWarnedAt: number | null = null;

  const heard = (): readonly number[] => [...node.seatsHeardSince(Date.now() - stallMs)];
  const failed = failureLines({ log, node, ended });
  const followed = (event: NodeEvent): void => {
    failed(event);
    if (event.kind === 'law') {
      const { program } = event;
      log.warn({ module: 'laws', program }, 'program refused: its result depends on the order');
    }
    if (event.kind !== 'final') return;
    const at = performance.now();
    lastFinalAt = at;
    if (stallWarnedAt !== null) log.info({ module }, 'blocks are final again');
    stallWarnedAt = null;
    // At most one line per interval, however fast blocks are.
    if (at - lastLineAt < parameters.heartbeatMs * 0.75) return;
    lastLineAt = at;
    const { header, hash } = event.chain;
    const { height, view, timeMs } = header;
    const behindMs = Math.max(0, Date.now() - timeMs);
    const fields = { height, hash: hex(hash).slice(0, hashDigits), view, behindMs };
    log.info({ module, ...fields, peers: peers().length, seatsHeard: heard().length }, 'final');
  };
  const poll = (): void => {
    missing(unreachable());
    seat();
    lanes();
    const damage = damageWarning(node);
    if (damage !== null && damage.meaning !== loggedDamage) {
      loggedDamage = damage.meaning;
      log.warn({ module: 'disk', code: damage.code, remedy: damage.remedy }, damage.meaning);
    }
    const clock = clockOf(node, Date.now());
    clocks(clock);
    const at = performance.now();
    const key = keyWarning(node, Date.now());
    if (key !== null && at - keyWarnedAt >= repeatMs) {
      keyWarnedAt = at;
      const { code, meaning, remedy } = key;
      log.warn({ module: 'key', code, view: node.unknownVote()?.view, remedy }, meaning);
    }
    if (at - lastFinalAt < stallMs || at - (stallWarnedAt ?? -stallRepeatMs) < stallRepeatMs)
      return;
    stallWarnedAt = at;
    const here = heard();
    const { seats } = node.rules;
    const needed = quorum(seats.length);
    const absent = seats.map((_, index) => index).filter((index) => !here.includes(index));
    const fields = { module, heard: here.length, needed, absent: absent.slice(0, 32) };
    if (here.length < needed)
      log.warn(fields, 'no quorum: nothing can become final until more validators are online');
    else {
      const because = clocksHinder(clock, here, needed) ? `: ${clock.text}` : '';
      log.warn(fields, `no new final block, though a quorum is online${because}`);
    }
  };
  const unwatch = node.watch(followed);
  const timer = setInterval(poll, pollMs);
  return () => {
    unwatch();
    clearInterval(timer);
  };
}
