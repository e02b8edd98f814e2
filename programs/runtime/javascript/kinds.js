// Follows machine.js in a program that exports `valueKinds`: checks the value of a message against the
// kind that its method declares, before the step. The kinds are `Kind` of machine.d.ts.

const isHeld = (part) => part instanceof Capability;
const isRecord = (part) =>
  typeof part === 'object' && part !== null && !Array.isArray(part) && !isHeld(part);

function capabilitiesOf(part) {
  if (isHeld(part)) return [part];
  return typeof part === 'object' && part !== null
    ? Object.values(part).flatMap(capabilitiesOf)
    : [];
}

const isData = (part) => capabilitiesOf(part).length === 0;

const namedKinds = new Map(
  Object.entries({
    null: (part) => part === null,
    boolean: (part) => typeof part === 'boolean',
    number: Number.isFinite,
    integer: Number.isSafeInteger,
    string: (part) => typeof part === 'string',
    data: isData,
    copyable: (part) => capabilitiesOf(part).every(({ use }) => use === 'many'),
    droppable: (part) => capabilitiesOf(part).every(({ use }) => use !== 'linear'),
    any: () => true,
    capability: isHeld,
    many: (part) => isHeld(part) && part.use === 'many',
    once: (part) => isHeld(part) && part.use === 'once',
    linear: (part) => isHeld(part) && part.use === 'linear',
  }),
);

/** A function of a value and its path, which throws unless the value is of the kind. */
function checkerOf(kind) {
  const expect = (holds, path, what) => {
    if (!holds) throw new TypeError(`expected ${what} as ${path}`);
  };
  if (Array.isArray(kind) && kind.length === 1) {
    const check = checkerOf(kind[0]);
    return (part, path) => {
      expect(Array.isArray(part), path, 'a list');
      for (const [at, item] of part.entries()) check(item, `${path}[${at}]`);
    };
  }
  if (isRecord(kind)) {
    const fields = checkersOf(kind);
    return (part, path) => {
      expect(isRecord(part), path, 'an object');
      for (const name of Object.keys(part)) expect(fields.has(name), `${path}.${name}`, 'no field');
      for (const [name, check] of fields)
        check(Object.hasOwn(part, name) ? part[name] : null, `${path}.${name}`);
    };
  }
  const tests = typeof kind === 'string' ? kind.split('|').map((one) => namedKinds.get(one)) : null;
  if (tests === null || tests.includes(undefined))
    throw new TypeError(
      `${JSON.stringify(kind)} is no kind: use [KIND], {field: KIND}, or ${[...namedKinds.keys()].join('|')}`,
    );
  return (part, path) =>
    expect(
      tests.some((test) => test(part)),
      path,
      kind,
    );
}

function checkersOf(kinds) {
  return new Map(Object.entries(kinds).map(([name, kind]) => [name, checkerOf(kind)]));
}

/** As `renderOf`. A wrong declaration throws here, when the program is built. */
export function checkedRenderOf({ step, upgrade, valueKinds }) {
  if (!isRecord(valueKinds)) throw new TypeError('valueKinds is an object: {method: KIND}');
  const methods = checkersOf(valueKinds);
  return (input, parameters) => {
    const checkedStep = (state, message) => {
      const check = methods.get(message.method);
      // A sender can put capabilities beside the JSON, where no kind would see them.
      if (check && capabilitiesOf(message.value).length < input.value.capabilities.length)
        throw new TypeError('the message brings a capability that its value does not name');
      check?.(message.value, 'value');
      return step(state, message);
    };
    return renderOf({ step: checkedStep, upgrade })(input, parameters);
  };
}
