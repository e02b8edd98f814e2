/** Prints the outcome of a check, as text and as JSON. */
import { isUtf8 } from 'node:buffer';
import { hex } from '../../../../protocol/bytes.ts';
import { formatCid } from '../../../../protocol/merkle/cid.ts';
import { formula, type LawName, lawNames, lawTexts, letter } from '../../../program/laws.ts';
import type { SandboxedProgram } from '../../../program/program.ts';
import { shownBytes } from '../../../program/shown-bytes.ts';
import type { Check } from './check.ts';
import type { FailedOrigin } from './generate.ts';
import { numberFault } from './numbers.ts';
import {
  type Example,
  type LawReport,
  type OriginNode,
  originNodes,
  type Side,
  treeOf,
} from './report.ts';

/** Renders a value with the program itself; null if that fails or takes more than one line. */
export type ValueRenderer = (side: Side) => string | null;

const nothingShown: ValueRenderer = () => null;

/** The error code of a refuted law. */
export function lawCode(law: LawName): `LAW_${Uppercase<LawName>}` {
  return `LAW_${law.toUpperCase() as Uppercase<LawName>}`;
}

const renderedMax = 120;
/** Fuel limit for rendering a value. */
const renderFuel = 2n ** 28n;

/** Renders the values of an example, if they fit into one line of text. */
export async function renderValues(
  { program, programPath, parameters, executor, signal }: SandboxedProgram,
  { values }: Check,
): Promise<ValueRenderer> {
  const shown = new Map<string, string>();
  for (const [hash, value] of program.exports.render ? values : []) {
    const outcome = await executor.render(programPath, parameters, value, renderFuel, signal);
    if (outcome.kind !== 'ok' || outcome.value.length > renderedMax) continue;
    const text = Buffer.from(outcome.value).toString('utf8');
    if (isUtf8(outcome.value) && /^[^\p{C}\u2028\u2029]+$/u.test(text)) shown.set(hash, text);
  }
  return (side) => (side.kind === 'value' ? (shown.get(hex(side.hash)) ?? null) : null);
}

/**
 * The report as lines of text, with the verdict last.
 * @param fails - Whether the program failed on the items themselves; then the check says little.
 */
export function reportLines(
  check: Check,
  shown: ValueRenderer,
  again: string,
  fails = false,
): string[] {
  const { report, blob, notTried, warning } = check;
  const {
    tried,
    pool,
    refusedItems,
    failedAlike,
    oneSided,
    dear: tooExpensive,
    example,
    seed,
    runs,
  } = report;
  const nothing = combinesNothing(report);
  const lines = lawNames.flatMap((law) => lawLine(law, check) ?? []);
  const counts = Object.entries(pool).map(
    ([group, count]) => `${count} ${groupWords[group as keyof typeof pool]}`,
  );
  lines.push(`on    ${counts.join(', ')}; ${refusedItems} items or folds without a value`);
  if (failedAlike > 0)
    lines.push(`      ${failedAlike} statements are inconclusive: combine failed on both sides`);
  if (oneSided > 0)
    lines.push(`WARN  ${oneSided} statements are doubtful: combine failed on one side only`);
  if (warning !== null && !hasFailure(warning))
    lines.push('WARN  with generated values, numbers above 2^53 are rounded');
  if (tooExpensive > 0)
    lines.push(`not   ${tooExpensive} statements: a side exceeds the fuel limit of the check`);
  for (const what of notTried) lines.push(`not   ${what}`);
  if (example !== null) lines.push('', ...exampleLines(example, shown), '');
  if (warning !== null)
    lines.push('', ...exampleLines(warning, shown).slice(0, -1), warningRemedy(warning), '');
  if (blob !== null) lines.push(`report ${formatCid(blob.cid)}`);
  const seeded = `seed ${seed}, ${runs} runs`;
  switch (report.verdict) {
    case 'refuted': {
      const { law } = example!;
      return [...lines, `again: ${again}`, `REFUTED: ${law} (${lawCode(law)}), ${seeded}`];
    }
    case 'untested':
      return [...lines, `CANNOT TELL: the laws could not be tested (LAWS_UNTESTED), ${seeded}`];
    case 'none-found':
      if (fails || nothing) return [...lines, `no law is refuted, ${seeded}`];
      return [
        ...lines,
        `An error in more than ${missedShare(tried.associative)} of such triples would have been ` +
          'found with a probability of 99.9%.',
        `no counterexample found${oneSided > 0 || warning !== null ? ' except the warning above' : ''}, ${seeded}`,
      ];
  }
}

/** The outcome for one law; null if it was not tested. */
function lawLine(
  law: LawName,
  { report, foundLaw, failedItems }: Pick<Check, 'report' | 'foundLaw' | 'failedItems'>,
): string | null {
  const { tried, example, input } = report;
  const lineWith = (mark: string, says = lawTexts[law].says): string =>
    `${mark.padEnd(4)}  ${law}: ${says} (${tried[law]} tried)`;
  // A broken order is shown as the simpler law that it was reduced to.
  if (example?.law === law && tried[law] === 0)
    return `FAIL  ${law}: ${lawTexts[law].says} (found in a broken ${foundLaw})`;
  if ((tried[law] ?? 0) === 0) return null;
  if (example?.law === law || foundLaw === law) return lineWith('FAIL');
  const taken = input.kind === 'none' ? 0 : input.places.length;
  const failed = `${failedItems} of ${taken} items failed`;
  if (failedItems > 0 && law === 'order')
    return lineWith('none', `${failed}, in each order; no values were compared`);
  const others = failedItems === taken ? 'no values' : 'only the values of earlier items';
  if (failedItems > 0 && law === 'replay')
    return lineWith('none', `${failed}, in the same way each time; ${others} were compared`);
  return lineWith(combinesNothing(report) && combinedLaws.includes(law) ? 'none' : 'ok');
}

/** The laws for which a statement is inconclusive if combine fails on both sides. */
const combinedLaws: readonly LawName[] = ['commutative', 'associative', 'canonical'];

/** Whether no values could be combined, so that no law was tested. */
export function combinesNothing({ failedAlike, tried }: LawReport): boolean {
  return (
    failedAlike > 0 && failedAlike >= combinedLaws.reduce((sum, law) => sum + (tried[law] ?? 0), 0)
  );
}

const groupWords = {
  items: 'items',
  made: 'generated items',
  samples: 'samples of anw_sample',
  folds: 'partial folds',
  doubled: 'doublings',
};

/** The error rate that testing `count` triples would miss with a probability of 0.1 %. */
function missedShare(count: number): string {
  return `${(100 * (1 - 0.001 ** (1 / Math.max(count, 1)))).toPrecision(2)} %`;
}

const encodingSides = ['decode(map(encode(x)))', 'map(x)'] as const;

/** An example as lines of text, with the remedy last. */
export function exampleLines(example: Example, shown: ValueRenderer = nothingShown): string[] {
  const { operands, law, left, right, leftValue, rightValue } = example;
  if (law === 'encoding')
    return [
      `${lawTexts[law].says}, but for the ${describeOrigin(operands[0]!.origin)}:`,
      `  ${encodingSides[0]}\n      ${sideText(leftValue, shown)}`,
      `  ${encodingSides[1]}\n      ${sideText(rightValue, shown)}`,
      remedyOf(example),
    ];
  const lines = operands.map(
    ({ origin, value }, place) =>
      `  ${letter(place)} = ${describeOrigin(origin)}\n      ${sideText(value, shown)}`,
  );
  return [
    `With + for combine, ${lawTexts[law].says}, but:`,
    ...lines,
    `  ${formula(treeOf(left))}\n      ${sideText(leftValue, shown)}`,
    `  ${formula(treeOf(right))}\n      ${sideText(rightValue, shown)}`,
    remedyOf(example),
  ];
}

function hasFailure({ leftValue, rightValue }: Example): boolean {
  return leftValue.kind === 'failed' || rightValue.kind === 'failed';
}

/** The explanation of a warning: the items that were given do not produce these values. */
function warningRemedy(warning: Example): string {
  const unrefuted = 'The given items do not produce these values, so nothing is refuted.';
  return hasFailure(warning)
    ? `${unrefuted} A job whose subtasks produce them may have no result: validators combine ` +
        'values in different orders, and only some of them fail. If such values can occur, let ' +
        'anw_map reject the items, or let combine wrap or widen.'
    : `${unrefuted} If your data can reach them: ${numberRemedies.large}`;
}

const numberRemedies = {
  large:
    'Whole numbers above 2^53 are rounded, and then their sums depend on the order. Compute ' +
    'with BigInt, and return the value as a string.',
  fractions:
    'Fractions are rounded, so their sums depend on the order. Add whole numbers, such as cents, and ' +
    'divide in render.',
  whole:
    'The numbers differ by more than rounding. Do not subtract, average, cap or round in combine: ' +
    'keep sums and counts, and compute the rest in render.',
};

/** Advice derived from the values themselves, if the example contains them in full. */
function numberRemedy({ operands, leftValue, rightValue }: Example): string | null {
  const whole = (side: Side): Uint8Array[] =>
    side.kind === 'value' && side.head.length === side.bytes ? [side.head] : [];
  const [left, right] = [leftValue, rightValue].flatMap(whole);
  if (left === undefined || right === undefined) return null;
  const given = operands.flatMap(({ value }) => whole(value));
  const fault = numberFault(left, right, given);
  return fault === null ? null : numberRemedies[fault];
}

/** How to fix the program, depending on whether combine failed or gave different values. */
export function remedyOf(example: Example): string {
  const { law, leftValue, rightValue } = example;
  const failed = [leftValue, rightValue].find(({ kind }) => kind === 'failed');
  if (law === 'replay' || law === 'encoding' || failed?.kind !== 'failed')
    return (example.operands.length > 2 ? numberRemedy(example) : null) ?? lawTexts[law].remedy;
  return (
    `Combine fails in one order but not in the other (${failed.class}): check how it handles these ` +
    'values; it must return a value for any two.'
  );
}

/** A value as the program renders it, or as text or a number. */
function sideText(side: Side, shown: ValueRenderer): string {
  if (side.kind === 'failed') return `failed: ${side.class}`;
  const { head, bytes } = side;
  const rendered = shown(side);
  if (rendered !== null) return `${shownBytes(head, bytes)}, shown as ${rendered}`;
  if (bytes !== 8 || head.length !== 8) return shownBytes(head, bytes);
  const view = new DataView(head.buffer, head.byteOffset, 8);
  const integer = view.getBigInt64(0, true);
  const text = shownBytes(head);
  const letters = text.startsWith('"') ? `, ${text} as a string` : '';
  return `0x${hex(head)}: ${integer} as an integer, ${view.getFloat64(0, true)} as a float${letters}`;
}

/** Describes how a value is made, in one line. */
export function describeOrigin(nodes: readonly OriginNode[]): string {
  const stack: string[] = [];
  for (const node of nodes)
    switch (node.kind) {
      case 'item':
        stack.push(`map of item ${node.index}`);
        break;
      case 'made':
        stack.push(`map of ${shownBytes(node.bytes)}`);
        break;
      case 'large':
        stack.push(`map of ${node.bytes} bytes with SHA-256 ${hex(node.hash)}`);
        break;
      case 'sample':
        stack.push(`anw_sample of ${hex(node.seed).replace(/(00)+$/, '') || '00'}…`);
        break;
      case 'fold':
        stack.push(`fold of (${stack.splice(-node.parts).join(', ')})`);
        break;
      case 'doubled':
        stack.push(`${stack.pop()}, combined with itself ${2 ** node.times - 1} times`);
        break;
      case 'empty':
        stack.push('the empty value');
    }
  return stack.join(', ');
}

/** Describes a failed origin, in one line. */
export function refusedText({ origin, made }: FailedOrigin): string {
  const said = made.said === undefined ? '' : ` (${made.said})`;
  return `${describeOrigin(originNodes(origin))}: ${made.class}${said}`;
}

/** The report as JSON. */
export function reportDocument(
  { report, blob, notTried, warning, failedItems, refused }: Check,
  shown: ValueRenderer,
  again: string,
) {
  const { example } = report;
  return {
    verdict: report.verdict,
    report: blob === null ? null : formatCid(blob.cid),
    seed: report.seed,
    runs: report.runs,
    tried: report.tried,
    failed_alike: report.failedAlike,
    one_sided: report.oneSided,
    dear: report.dear,
    pool: report.pool,
    refused_items: report.refusedItems,
    failed_items: failedItems,
    first_refused: refused === null ? null : refusedText(refused),
    fuel: String(report.fuel),
    not_tried: notTried,
    counterexample: example === null ? null : { ...exampleDocument(example, shown), again },
    warning:
      warning === null
        ? null
        : { ...exampleDocument(warning, shown), remedy: warningRemedy(warning), again },
  };
}

/** An example as JSON. */
export function exampleDocument(example: Example, shown: ValueRenderer = nothingShown) {
  const { law, operands } = example;
  const trees = [example.left, example.right].map((tree) => formula(treeOf(tree)));
  const [left, right] = law === 'encoding' ? encodingSides : trees;
  const side = (one: Side) =>
    one.kind === 'value' ? { bytes: one.bytes, hex: hex(one.head), shown: shown(one) } : one;
  return {
    law,
    code: lawCode(law),
    says: lawTexts[law].says,
    remedy: remedyOf(example),
    operands: operands.map(({ origin, value }, place) => ({
      name: letter(place),
      origin: describeOrigin(origin),
      value: side(value),
    })),
    left: { formula: left, value: side(example.leftValue) },
    right: { formula: right, value: side(example.rightValue) },
  };
}
