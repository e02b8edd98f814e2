/** The vectors of private fields, computed from the specification with Node's own cryptography. */
import { createCipheriv, createHash, createHmac } from 'node:crypto';
import type { FieldPlace } from '../../../node/verifier/tables/opening.ts';

const keyOf = (byte: string): string => `anwansi-group-1:${byte.repeat(32)}`;
const groupKey = keyOf('01');
const otherKey = keyOf('02');
const place = { table: '07'.repeat(32), key: 'deal/1', field: 'price' };

const placeText = ({ table, key, field }: FieldPlace): string =>
  JSON.stringify(['anwansi private 1', table, key, field]);
const mac = (key: string, ...lines: string[]): Buffer =>
  createHmac('sha256', Buffer.from(key.slice(-64), 'hex'))
    .update(lines.join('\n'))
    .digest();
const hashOf = (at: FieldPlace, salt: string, json: string): string =>
  createHash('sha256')
    .update(`${placeText(at)}\n${salt}\n${json}`)
    .digest('hex');
const padded = (json: string): string => json + ' '.repeat(-Buffer.byteLength(json) & 63);

function boxOf(key: string, hash: string, salt: string, text: string): string {
  const cipher = createCipheriv('aes-256-gcm', mac(key, 'box', hash), Buffer.alloc(12));
  const parts = [cipher.update(salt, 'hex'), cipher.update(text), cipher.final()];
  return Buffer.concat([...parts, cipher.getAuthTag()]).toString('base64url');
}

/** `json` is any spelling of the value whose canonical JSON is `canonical`. */
function hide(name: string, json: string, canonical = json, more = {}) {
  const given = { name, groupKey, place, variant: '', json, canonical, ...more };
  const lines = [placeText(given.place), JSON.stringify(given.variant), canonical];
  const salt = mac(given.groupKey, 'salt', ...lines).toString('hex', 0, 16);
  const hash = hashOf(given.place, salt, canonical);
  const box = boxOf(given.groupKey, hash, salt, padded(canonical));
  return { ...given, salt, stored: { box, hash } };
}

const nested = (depth: number): string => '['.repeat(depth) + ']'.repeat(depth);

const hidden = [
  hide('a number', '4200'),
  hide('the same number, spelled differently', '42.0e2', '4200'),
  hide('a variant', '4200', '4200', { variant: 'offer\n2' }),
  hide('another group key', '4200', '4200', { groupKey: otherKey }),
  hide('a place that needs escapes', '4200', '4200', {
    place: { ...place, key: 'a","b\n\u0000', field: 'é\u{1f600}\\' },
  }),
  hide('a string of digits', '"4200"'),
  hide('null', 'null'),
  hide('64 bytes', `"${'é'.repeat(31)}"`),
  hide('65 bytes', `"${'é'.repeat(31)} "`),
  hide(
    'numbers',
    '[-0.0, 1E-6, 0.0000001, 0.30000000000000004, 5e-324, -9007199254740991, 1e15, 123456.789e3]',
    '[0,0.000001,1e-7,0.30000000000000004,5e-324,-9007199254740991,1000000000000000,123456789]',
  ),
  hide(
    'numbers whose shortest digits are not the nearest, or are tied',
    '[5.6843418860808015e-14, 2.98023223876953125e-8, -1125899906842624.25, 1125899906842624.75]',
    '[5.684341886080802e-14,2.9802322387695312e-8,-1125899906842624.2,1125899906842624.8]',
  ),
  hide(
    'escapes',
    String.raw`"\u0000\u0008\u0009\u000a\u000b\u000c\u000d\u001F\"\\\/\u007f\u2028e\u0301"`,
    `${String.raw`"\u0000\b\t\n\u000b\f\r\u001f\"\\/`}\u007f\u2028e\u0301"`,
  ),
  hide(
    'names in the order of UTF-16',
    '{"\uff5e":1, "\u{1f600}":2, "a":{}, "__proto__":[true], "9":false, "10":null, "":0}',
    '{"":0,"10":null,"9":false,"__proto__":[true],"a":{},"\u{1f600}":2,"\uff5e":1}',
  ),
  hide('the greatest depth', nested(32)),
];

const { salt, stored } = hidden[0]!;
const { hash } = stored;
const opening = { ...place, salt, value: 4200 };
const elsewhere = { table: '08'.repeat(32), key: 'deal/2', field: 'cost' };

const openingText = (at: FieldPlace, ownSalt: string, json: string): string =>
  `${JSON.stringify({ ...at, salt: ownSalt }).slice(0, -1)},"value":${json}}`;

function check(name: string, gives: boolean | 'malformed', changes: object, more = {}) {
  const text = JSON.stringify({ ...opening, ...changes });
  return { name, place, stored: stored as unknown, opening: text, ...more, gives };
}

/** The hash is right for this text, so only the rule in the name refuses it. */
function checkHashed(name: string, gives: false | 'malformed', json: string, ownSalt = salt) {
  const own = { hash: hashOf(place, ownSalt, json) };
  return check(name, gives, {}, { stored: own, opening: openingText(place, ownSalt, json) });
}

const openings = [
  ...hidden.map((one) => ({
    name: one.name,
    place: one.place,
    stored: { hash: one.stored.hash },
    opening: openingText(one.place, one.salt, one.json),
    gives: true,
  })),
  check('a field with a box', true, {}),
  check('another value', false, { value: 4201 }),
  check('another type', false, { value: '4200' }),
  check('another salt', false, { salt: '00'.repeat(16) }),
  ...Object.entries(elsewhere).flatMap(([part, other]) => {
    const moved = { place: { ...place, [part]: other } };
    return [
      check(`an opening that names another ${part}`, false, { [part]: other }),
      check(`a field copied to another ${part}`, false, {}, moved),
      check(`a field and its opening moved to another ${part}`, false, { [part]: other }, moved),
    ];
  }),
  check('a bare hash', false, {}, { stored: hash }),
  check('a field with another member', false, {}, { stored: { hash, value: 1 } }),
  check('a box that is not a string', false, {}, { stored: { hash, box: null } }),
  checkHashed('a hash of JSON that is not canonical', false, '4200.0'),
  check('an opening with another member', 'malformed', { note: '' }),
  check('an opening without a value', 'malformed', { value: undefined, note: '' }),
  checkHashed('a short salt', 'malformed', '1', salt.slice(2)),
  checkHashed('a salt in uppercase', 'malformed', '1', 'AB'.repeat(16)),
  checkHashed('a salt with a line feed', 'malformed', '1', `${salt}\n`),
  checkHashed('too large a number', 'malformed', '9007199254740992'),
  checkHashed('a lone surrogate', 'malformed', String.raw`"\ud800"`),
  checkHashed('too deep a value', 'malformed', nested(33)),
];

function read(name: string, gives: unknown, box: string | undefined, more = {}) {
  return { name, groupKeys: [groupKey], place, stored: { box, hash }, ...more, gives };
}

/** What a dishonest holder of the group key can encrypt under the right hash. */
const forged = (text: string, ownSalt = salt): string => boxOf(groupKey, hash, ownSalt, text);

const boxes = [
  read('the second key', opening, stored.box, { groupKeys: [otherKey, groupKey] }),
  read('another key', 'unreadable', stored.box, { groupKeys: [otherKey] }),
  read('no box', 'unreadable', undefined),
  read('a truncated box', 'unreadable', stored.box.slice(0, 8)),
  read('a box with a line feed', 'unreadable', `${stored.box}\n`),
  read('a box with padding characters', 'unreadable', `${stored.box}==`),
  read('the box of another hash', 'unreadable', hidden[2]!.stored.box),
  read('a field copied to another row', 'rejected', stored.box, {
    place: { ...place, key: elsewhere.key },
  }),
  read('another value', 'rejected', forged(padded('4201'))),
  read('another salt', 'rejected', forged(padded('4200'), '00'.repeat(16))),
  read('JSON that is not canonical', 'rejected', forged(padded('4200.0'))),
  read('too little padding', 'rejected', forged('4200')),
  read('too much padding', 'rejected', forged('4200'.padEnd(128))),
  read('text that is not JSON', 'rejected', forged(padded('NaN'))),
  read('an empty plaintext', 'rejected', forged('', '')),
];

export const privateVectors = { hidden, openings, boxes };
