// Stands between the lines of protocol/table/call.ts and the author's `step`. All of it is paid for each
// message, so the usual case makes few objects.
import { checkSurplus } from './arguments.js';
import { failureOf, reasonOf, shown } from './show.js';
import { Flaw, keyBytesMax, keyText, textOf } from './values.js';

const { parse, stringify } = JSON;

let kit;
let step;
/** The lines of the call's output. */
const answer = [];
/** Why the current message is refused. */
let refusal = null;
/** Ends a step. It is not an Error, which would record its stack. */
const stop = { message: 'the message is refused' };

function refuse(...parts) {
  refusal ??= reasonOf(parts);
  throw stop;
}

/** The key and the value often come from a writer, so a wrong one refuses a message and not the batch. */
function send(to, message, ...more) {
  if (more.length > 0) checkSurplus(2, 'send', [to, message, ...more]);
  const name = keyText(to);
  if (name === null) refuse(`cannot send: a key is a string of 1 to ${keyBytesMax} bytes`);
  try {
    answer.push('>[' + name + ',' + textOf(message) + ']');
  } catch (thrown) {
    if (thrown instanceof Flaw) refuse(`cannot send ${thrown}`);
    throw thrown;
  }
}

function failureText(thrown) {
  if (!(thrown instanceof Flaw)) return failureOf(kit, thrown, true);
  const advice = `${thrown}` === 'undefined' ? ': return the row, or null to delete it' : '';
  return `step returned ${thrown}${advice}`;
}

/** Runs one message. Returns the new row as JSON, or null if it is refused. Throws if the batch must fail. */
function runStep(row, message, context) {
  let text = null;
  refusal = null;
  try {
    text = textOf(step(row, message, context));
  } catch (thrown) {
    if (refusal === null) throw kit.promiseError() ?? thrown;
  }
  if (kit.promiseError() !== null) throw kit.promiseError();
  return refusal === null ? text : null;
}

function render(text) {
  if (!text.startsWith('{"table":'))
    return '{"refuse":"this is the program of a table, not of a machine: use anwansi table create"}';
  const start = text.indexOf('\n');
  const { table, writer, timeMs, round } = parse(text.slice(0, start));
  const from = { writer, key: null };
  const context = { table, key: '', from, timeMs, round, isEach: false, send, refuse };
  // One list for all lines: `key, row` and `from, message`, with 1 before a message and 0 before a row.
  const joined = text
    .slice(start + 2)
    .replaceAll(']\n=[', ',0,')
    .replaceAll(']\n[', ',1,');
  const given = parse(joined || '[]');
  /** Needed only to undo a step. */
  let lines;
  for (let at = 0; at < given.length; ) {
    const first = at;
    const key = given[at];
    let row = given[at + 1];
    /** The row after its last accepted message. A step may have changed the object since. */
    let saved = null;
    at += 3;
    for (let isLast = false; !isLast; at += 3) {
      isLast = given[at + 2] !== 1;
      context.key = key;
      from.key = round === 1 ? null : given[at];
      // The lines of a batch count from 1.
      context.isEach = given[at] === 0;
      const length = answer.length;
      try {
        saved = runStep(row, given[at + 1], context) ?? saved;
      } catch (thrown) {
        answer.push(`?${stringify([given[at], failureText(thrown)])}`, '');
        return answer.join('\n');
      }
      if (refusal !== null) {
        answer.length = length;
        answer.push(`!${stringify([given[at], refusal])}`);
        lines ??= text.split('\n');
        saved ??= lines[1 + first / 3].slice(stringify(key).length + 3, -1);
      }
      if (!isLast) row = parse(saved);
    }
    answer.push('=' + saved);
  }
  if (kit.hidden() !== '') throw new Error(`a catch hid this: ${kit.hidden()}`);
  answer.push('');
  return answer.join('\n');
}

export function notAJob() {
  throw new Error('this is the program of a table: use anwansi table create');
}

/** Extends a kit of `synchronous.js`. */
export function withStep(inner) {
  kit = inner;
  const connect = (module) => {
    if (typeof module.step !== 'function')
      throw new TypeError(`the export step is not a function, but ${shown(module.step)}`);
    step = module.step;
    kit.connect({ map: notAJob, combine: notAJob });
  };
  return { ...kit, render, connect };
}
