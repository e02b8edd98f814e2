// Stands between the ABI of spec/protocol/transactions.md and the author's `transact`. Each call has a
// fresh copy of this state.
import { createBuiltIns } from './built-ins.js';
import { cleanupOf } from './cleanup.js';
import { databaseOf, lineOf, markerPrefix, reservedReason } from './rows.js';
import { shortcutsOf } from './shortcuts.js';
import { failureOf, reasonOf, sentenceOf, shown, shownLengthMax } from './show.js';
import { notAJob } from './step.js';
import { updatesOf } from './updates.js';
import { checkedText, Flaw, keyText, parseStored, setShortcuts, textOf } from './values.js';

const { stringify } = JSON;
/** As in protocol/table/transact/message.ts. */
const reasonLengthMax = 200;
/** The first rules whose hosts check signatures. */
const signatureRules = 7;
/** The first rules whose hosts apply updates. */
const updateRules = 7;
/** The first rules with a schedule. An output that writes its rows begins with this line. */
const scheduleRules = 8;
const scheduleLine = '@\n';
/** Requests scan the oldest markers, so large ones would make others pay. A marker adds one level. */
const forMarker = { bytesMax: 1024, depth: 1 };
/** As in node/client/requests/request.ts. */
const markerKeptMs = 3_600_000;
const idDigits = 64;
/**
 * One request in 128 removes this many markers, so they are removed twice as fast as they are added. Those
 * requests read the same rows, so they must be rare for the others to run in parallel.
 */
const removedCountMax = 256;

let kit;
let db;
let cleanup;
let updates;
let transact;
let input;
const reads = [];
const writes = new Map();
const hiddenLines = [];
/** An Error that was created where the message was refused or has failed. */
let ending = null;
let refusal = null;
let log = '';
let hasRequest = false;
/** The output of a message that `anwansi:requests` has ended, whatever the program does afterward. */
let finalOutput = null;

function refuse(...parts) {
  refusal ??= reasonOf(parts);
  ending ??= new Error('the message is refused');
  throw ending;
}

function write(...parts) {
  if (log.length < shownLengthMax) log += `${parts.map(sentenceOf).join(' ')}\n`;
}

/** For a reply that is not JSON. A definition can convert its bigints, and any other flaw is reported. */
function replyOf(value, flaw, limits) {
  const convert = flaw.what === 'a bigint' && transact[Symbol.for('anwansi:bigints')];
  if (!convert) throw new TypeError(`a reply cannot have ${flaw}`);
  return { reply: checkedText(convert(value), 'a reply', limits), hasBigints: true };
}

/** Adds the first field to the JSON of a definition's reply, or of a marker. */
const markedText = (text) => `{"hasBigints":true,${text.slice(1)}`;

/**
 * Decides the outcome of a handler: `{ reply }` as JSON, `{ refused }` or `{ failed }`. The program cannot
 * undo a promise, a refusal or the use of a missing API by catching an exception.
 */
function outcomeOf(handle, limits) {
  let outcome;
  try {
    const value = handle() ?? null;
    try {
      // Getters in the reply are the author's code too, so they run before the checks.
      outcome = { reply: textOf(value, limits) };
    } catch (thrown) {
      if (!(thrown instanceof Flaw)) throw thrown;
      outcome = replyOf(value, thrown, limits);
    }
  } catch (thrown) {
    outcome = { thrown };
  }
  if (finalOutput !== null) return outcome;
  const promiseError = kit.promiseError();
  if (promiseError === null && refusal !== null) return { refused: refusal };
  if (promiseError !== null || outcome.reply === undefined) {
    ending = promiseError ?? outcome.thrown;
    return { failed: failureOf(kit, ending, false) };
  }
  return kit.hidden() === ''
    ? outcome
    : { failed: 'a catch hid the use of something that programs lack' };
}

/**
 * Applies the updates of a handler that has returned, unless the host can. A bound may then refuse the message.
 * @param isNeeded - Whether further work depends on the result.
 */
function settled(outcome, isNeeded) {
  if (outcome.reply === undefined || updates.isEmpty()) return outcome;
  // A host rejects an output with too many keys before it checks a bound, so the outcomes could differ.
  if (!isNeeded && input.rules >= updateRules && cleanup.spareKeys(1) > 0) return outcome;
  const refused = updates.settle();
  return refused === null ? outcome : { refused };
}

const refusalOf = (reason) => `!${stringify(reason)}\n`;

/** @param fallbackOf - Returns the output that applies if the host finds a counter out of bounds. */
function successOf(replyText, fallbackOf) {
  // Each `+` would copy the text so far.
  const parts = [...hiddenLines, ...writes.values(), '<', replyText, '\n'];
  if (updates.isEmpty()) return parts.join('');
  const { lines, reasons } = updates.forHost();
  if (parts[0] === scheduleLine) lines.unshift(parts.shift());
  return lines.concat(parts, reasons.map(fallbackOf)).join('');
}

function end(replyText, fallbackOf) {
  finalOutput = successOf(replyText, fallbackOf);
  throw 'a signed request has ended the message';
}

/** The writes before a request's handler take effect even if the handler fails, so they must be sound. */
function checkNotEnded() {
  if (refusal !== null) throw ending;
  if (kit.promiseError() !== null) throw kit.promiseError();
  if (kit.hidden() !== '') throw new Error(`a catch hid this: ${kit.hidden()}`);
}

function unsuccessfulMarker(signer, refused, failed) {
  const cut = (reason) => reason?.slice(0, reasonLengthMax).toWellFormed();
  return stringify({ signer, refused: cut(refused), failed: cut(failed) });
}

/** Runs a request's handler. Unless that returns, only the writes `before` it remain. Returns the marker's text. */
function attempt(signer, handle, before, isSweeping) {
  const outcome = outcomeOf(handle, forMarker);
  const { reply, refused, failed } = settled(outcome, isSweeping);
  if (reply !== undefined) {
    const marker = `{"reply":${reply},"signer":"${signer}"}`;
    return outcome.hasBigints ? markedText(marker) : marker;
  }
  if (failed !== undefined && ending !== null) write(failureOf(kit, ending, true));
  updates.clear();
  hiddenLines.length = 0;
  writes.clear();
  for (const [key, line] of before) writes.set(key, line);
  return unsuccessfulMarker(signer, refused, failed);
}

function removeOldMarkers() {
  const limit = cleanup.spareKeys(removedCountMax);
  const range = {
    prefix: markerPrefix,
    from: markerPrefix,
    limit,
    removedMax: limit,
    isTimeInKey: true,
  };
  if (limit > 0) cleanup.removeExpired({ ...range, keptFromMs: input.timeMs - markerKeptMs });
}

const requestRuntime = {
  check: (body) => checkedText(body, 'a body'),
  repeat: (outcome) => {
    writes.clear();
    end(stringify({ ...outcome, repeated: true }));
  },
  run: (marker, signer, handle) => {
    checkNotEnded();
    const before = writes.size === 0 ? [] : [...writes];
    const isSweeping = cleanup.isSweeping(marker.slice(-idDigits));
    const text = attempt(signer, handle, before, isSweeping);
    const name = keyText(marker);
    writes.set(marker, lineOf(name, text));
    if (isSweeping) removeOldMarkers();
    // A request that a bound refuses is used up like any other.
    end(text, (reason) => {
      const refused = unsuccessfulMarker(signer, reason);
      return `${before.map(([, line]) => line).join('')}${lineOf(name, refused)}<${refused}\n`;
    });
  },
};

/** Gives `anwansi:requests` access to the markers. */
function openRequest() {
  checkNotEnded();
  if (hasRequest) throw new Error('a message can have only one signed request');
  if (input.separator !== '/')
    throw new TypeError(
      'signed requests need a table with the separator /: create it again with --separator /, or begin a test with {"separator":"/"}',
    );
  hasRequest = true;
  return requestRuntime;
}

/** Made before the snapshot, because setting a field is much cheaper than adding one. */
const context = {
  table: '',
  key: '',
  from: { writer: '' },
  owners: [],
  timeMs: 0,
  createdMs: 0,
  refuse,
};
const handleInput = () => transact(input.message, db, context);

function run(text) {
  input = parseStored(text);
  context.table = input.table;
  context.key = input.key;
  context.from.writer = input.writer;
  context.owners = input.owners;
  context.timeMs = input.timeMs;
  context.createdMs = input.createdMs;
  const outcome = outcomeOf(handleInput);
  if (finalOutput !== null) return finalOutput;
  const { reply, refused, failed } = settled(outcome, false);
  if (reply !== undefined)
    return successOf(outcome.hasBigints ? markedText(reply) : reply, refusalOf);
  return refused === undefined ? `?${stringify(failed)}\n` : refusalOf(refused);
}

function placesOf(stack) {
  return kit
    .explain(Object.assign(new Error(), { name: '', message: '', stack }))
    .slice(': , '.length);
}

function where() {
  if (!(ending instanceof Error)) return kit.hidden() || kit.where();
  // Only three frames are shown, and a definition's library alone has that many.
  const isOwn = (frame) => !placesOf(frame).includes('anwansi:');
  return placesOf(`${ending.stack}`.split('\n').filter(isOwn).join('\n'));
}

function connect(module) {
  if (typeof module.transact !== 'function')
    throw new TypeError(`the export transact is not a function, but ${shown(module.transact)}`);
  transact = module.transact;
  log = '';
  // A batch for each row passes over markers. What another row sends must not vanish.
  const step = (row, message, context) => {
    if (!context.key.startsWith(markerPrefix)) return module.step(row, message, context);
    return context.round === 1 ? row : context.refuse(reservedReason);
  };
  kit.connect({ map: notAJob, combine: notAJob, step: Object.assign(step, module.step) });
}

/** The stored text of a value, or null if a table cannot store it. */
function storedText(value) {
  try {
    return textOf(value);
  } catch (thrown) {
    if (thrown instanceof Flaw) return null;
    throw thrown;
  }
}

function openSchedule() {
  if (!(input.rules >= scheduleRules) || input.separator !== '/') return false;
  if (hiddenLines[0] !== scheduleLine) hiddenLines.unshift(scheduleLine);
  return true;
}

/** Extends a kit of `synchronous.js` or `step.js`. */
export function withTransact(inner, read, native) {
  kit = inner;
  createBuiltIns();
  const shortcuts = shortcutsOf(native);
  const { db: plain, ...rows } = databaseOf(
    read,
    native,
    shortcuts,
    { reads, writes },
    () => input.separator,
  );
  db = plain;
  setShortcuts(shortcuts);
  cleanup = cleanupOf(native, { reads, writes, hiddenLines }, () => input.timeMs);
  updates = updatesOf({ read, timeOf: native }, cleanup, { reads, hiddenLines });
  // `RuntimeFunctions` in node/definition/runtime.ts.
  globalThis[Symbol.for('anwansi:definition')] = {
    ...cleanup,
    ...updates.provided,
    ...rows,
    ...shortcuts,
    compare: native,
    isSealed: () => input.sealed === true,
    openSchedule,
    storedText,
    parseStored,
  };
  // For `modules/signatures.js`. A step and a build have no input.
  globalThis[Symbol.for('anwansi:signatures')] = () =>
    input?.rules >= signatureRules ? read : undefined;
  db[Symbol.for('anwansi:requests')] = openRequest;
  for (const name of ['log', 'info', 'warn', 'error', 'debug', 'trace', 'dir', 'table'])
    console[name] = write;
  console.assert = (holds, ...parts) => void (holds || write('Assertion failed:', ...parts));
  return {
    ...kit,
    transact: run,
    log: () => sentenceOf(log).replaceAll('\0', ' '),
    where,
    connect,
  };
}
