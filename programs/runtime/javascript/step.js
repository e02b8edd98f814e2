// Stands between the lines of protocol/table/call.ts and the author's `step`. All of it is paid for each
// message, so the usual case makes few objects.
import { checkSurplus } from './arguments.js';
import { failureOf, reasonOf, shown } from './show.js';
import { Flaw, keyBytesMax, keyText, parseStored, textOf } from './values.js';

const { parse, stringify } = JSON;

let kit;
let step;
/** Whether the step promises not to change a message, so that equal ones need to be parsed only once. */
let keepsMessages = false;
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
  const lines = text.split('\n');
  const { table, writer, timeMs, round } = parse(lines[0]);
  const from = { writer, key: null };
  const context = { table, key: '', from, timeMs, round, isEach: false, send, refuse };
  let givenLine;
  let given;
  // Each line `=[key,row]` is followed by the lines `[from,message]` of that row.
  for (let at = 1; lines[at]; ) {
    const line = lines[at++];
    const pair = parseStored(line.slice(1));
    const key = pair[0];
    let row = pair[1];
    /** The row after its last accepted message. A step may have changed the object since. */
    let saved = null;
    for (let isLast = false; !isLast; ) {
      if (!keepsMessages || lines[at] !== givenLine) given = parseStored(lines[at]);
      givenLine = lines[at++];
      isLast = !lines[at] || lines[at].startsWith('=');
      context.key = key;
      from.key = round === 1 ? null : given[0];
      // The lines of a batch count from 1.
      context.isEach = given[0] === 0;
      const length = answer.length;
      try {
        saved = runStep(row, given[1], context) ?? saved;
      } catch (thrown) {
        answer.push(`?${stringify([given[0], failureText(thrown)])}`, '');
        return answer.join('\n');
      }
      if (refusal !== null) {
        answer.length = length;
        answer.push(`!${stringify([given[0], refusal])}`);
        saved ??= line.slice(stringify(key).length + 3, -1);
      }
      if (!isLast) row = parseStored(saved);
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
    keepsMessages = step[Symbol.for('anwansi:keeps-messages')] === true;
    kit.connect({ map: notAJob, combine: notAJob });
  };
  return { ...kit, render, connect };
}
