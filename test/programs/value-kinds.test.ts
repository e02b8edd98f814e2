// Goal: a step runs only for values of the kind that its method declares.
// Method: evaluate the bundled JavaScript kit in this process, and try every kind against every sample.
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

const kit = ['machine', 'kinds']
  .map((name) =>
    readFileSync(new URL(`../../programs/runtime/javascript/${name}.js`, import.meta.url), 'utf8'),
  )
  .join('')
  .replace(/^export /gm, '');
const checkedRenderOf = new Function(`${kit}; return checkedRenderOf;`)();

/** The reason why the step was not run, or null if it ran. */
function refusal(kind: unknown, text: string, uses: readonly string[] = [], method = 'take') {
  let steps = 0;
  const render = checkedRenderOf({ valueKinds: { take: kind }, step: () => void steps++ });
  const capabilities = uses.map((use, handle) => ({ handle, use, to: '', context: null }));
  const input = { method, tokens: '0', reply: null, entries: [], value: { text, capabilities } };
  const { refuse = null } = JSON.parse(render(input, {}));
  expect(steps).toBe(refuse === null ? 1 : 0);
  return refuse;
}

const [one, deep] = ['{"$capability":0}', '{"a":[{"$capability":0}]}'];
const plain = 'any data copyable droppable';

test.each([
  ['null', [], `${plain} null`],
  ['true', [], `${plain} boolean`],
  ['7', [], `${plain} number integer`],
  ['7.5', [], `${plain} number`],
  ['"7"', [], `${plain} string`],
  ['{"use":"linear"}', [], plain],
  [one, ['many'], 'any copyable droppable capability many'],
  [one, ['once'], 'any droppable capability once'],
  [one, ['linear'], 'any capability linear'],
  [deep, ['many'], 'any copyable droppable'],
  [deep, ['once'], 'any droppable'],
  [deep, ['linear'], 'any'],
  ['7', ['linear'], ''],
  ['{"$capability":0,"hidden":{"$capability":1}}', ['many', 'linear'], ''],
])('%s with %j is of the kinds: %s', (text, uses, kinds) => {
  const all = `${plain} null boolean number integer string capability many once linear`.split(' ');
  expect(all.filter((kind) => refusal(kind, text, uses) === null).join(' ')).toBe(kinds);
});

test('lists and objects are checked recursively, and a refusal names the invalid part', () => {
  const kind = { rows: [{ id: 'integer' }], constructor: 'string|null' };
  expect(refusal(kind, '{"rows":[{"id":1}]}')).toBeNull();
  expect(refusal(kind, '{"rows":[],"constructor":"x"}')).toBeNull();
  expect(refusal(kind, '{"rows":[{"id":1},{}]}')).toBe('expected integer as value.rows[1].id');
  expect(refusal(kind, '{"rows":{}}')).toBe('expected a list as value.rows');
  expect(refusal(kind, '{"rows":[],"__proto__":1}')).toBe('expected no field as value.__proto__');
  expect(refusal(kind, one, ['many'])).toBe('expected an object as value');
  expect(refusal(kind, '7', ['linear'], 'toString')).toBeNull();
});

test('an invalid declaration throws before any message arrives', () => {
  for (const take of ['nubmer', 'string|', [], ['null', 'null'], { a: 7 }, null])
    expect(() => checkedRenderOf({ valueKinds: { take } })).toThrow('is no kind');
});
