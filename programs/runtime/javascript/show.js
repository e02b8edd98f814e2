// Shows any value in a refusal, a failure or a log. Plain data is shown as JSON.

const { stringify } = JSON;
/** As long as a message's log. Reasons are shorter. */
export const shownLengthMax = 4096;
/** Deeper values could overflow the stack. */
const depthMax = 32;

export function classOf(value) {
  const name = Object.getPrototypeOf(value)?.constructor?.name;
  return name || Object.prototype.toString.call(value).slice('[object '.length, -1);
}

function scalarText(value) {
  if (typeof value === 'string') return stringify(value.slice(0, shownLengthMax));
  if (typeof value === 'function') return `function ${value.name}`.trim();
  return typeof value === 'bigint' ? `${value}n` : String(value);
}

/** Never throws, and stops after `shownLengthMax` characters. */
export function shown(given) {
  let text = '';
  const parents = [];

  const addAll = (start, items, addItem, end) => {
    text += start;
    let separator = '';
    for (const item of items) {
      if (text.length >= shownLengthMax) break;
      text += separator;
      addItem(item);
      separator = ',';
    }
    text += end;
  };

  const addObject = (value) => {
    if (Array.isArray(value)) return addAll('[', value, add, ']');
    const name = classOf(value);
    if (value instanceof ArrayBuffer) return addAll(`${name} [`, new Uint8Array(value), add, ']');
    const isTypedArray = ArrayBuffer.isView(value) && !(value instanceof DataView);
    if (value instanceof Map || value instanceof Set || isTypedArray)
      return addAll(`${name} [`, value, add, ']');
    const addField = (field) => {
      text += `${scalarText(field)}:`;
      add(value[field]);
    };
    const fields = Object.keys(value);
    if (name === 'Object') return addAll('{', fields, addField, '}');
    if (value instanceof Date) text += value.toJSON() ?? value;
    else text += value.toString === Object.prototype.toString ? name : value.toString();
    if (fields.length > 0) addAll(' {', fields, addField, '}');
  };

  const add = (value) => {
    if (typeof value !== 'object' || value === null) text += scalarText(value);
    else if (parents.includes(value)) text += '(circular)';
    else if (parents.length === depthMax) text += '...';
    else {
      parents.push(value);
      addObject(value);
      parents.pop();
    }
  };

  try {
    add(given);
  } catch {
    text += '(unreadable)';
  }
  return sentenceOf(text);
}

/** Like `shown`, but without quotes around a string. */
export function sentenceOf(value) {
  return typeof value === 'string' ? value.slice(0, shownLengthMax).toWellFormed() : shown(value);
}

/** The reason for the arguments of `refuse`. All of them are shown, as in a log. */
export function reasonOf(parts) {
  return parts.every((part) => part == null) ? 'refused' : parts.map(sentenceOf).join(' ');
}

/** Describes an exception. The source line is left out unless `hasLine` is set. */
export function failureOf(kit, thrown, hasLine) {
  try {
    if (!(thrown instanceof Error)) return `the program threw ${shown(thrown)}`;
    const { name, message, stack } = thrown;
    const fields = { name, message: sentenceOf(message), stack: hasLine ? stack : '' };
    return sentenceOf(kit.explain(Object.assign(new Error(), fields)));
  } catch {
    return 'the program threw something that cannot be described';
  }
}
