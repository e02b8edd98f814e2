/** DuckDB's functions for strings and regular expressions. */
import {
  asNumber,
  type DialectCall,
  type FunctionDefinition,
  fromTemplate,
  literalArgument,
  refuseAt,
  truthValue,
} from './definition.ts';
import { asString, computed, type TypedExpr } from './typed.ts';

/** The same bits as in programs/runtime/sql/source/regex.h. */
const regexFlags = {
  ignoresCase: 1,
  dotIsAny: 2,
  isLiteral: 4,
  isGlobal: 8,
  isAnchored: 16,
} as const;

/** The text, the pattern and the flags. @param optionsAt - The argument that may have options. */
function regexArguments(call: DialectCall, optionsAt: number): string {
  let flags: number = call.name === 'regexp_full_match' ? regexFlags.isAnchored : 0;
  for (const letter of optionsAt < call.args.length
    ? literalArgument(call, optionsAt, 'options')
    : '')
    if (letter === 'i') flags |= regexFlags.ignoresCase;
    else if (letter === 'c') flags &= ~regexFlags.ignoresCase;
    else if (letter === 's') flags |= regexFlags.dotIsAny;
    else if ('mnp'.includes(letter)) flags &= ~regexFlags.dotIsAny;
    else if (letter === 'l') flags |= regexFlags.isLiteral;
    else if (letter === 'g' && call.name === 'regexp_replace') flags |= regexFlags.isGlobal;
    else
      refuseAt(
        call,
        `${call.name}() has no option '${letter}'; there are i, c, s and l, and g for regexp_replace()`,
      );
  return `${asString(call.args[0])}, ${asString(call.args[1]!)}, ${flags}`;
}

function regexExtract(call: DialectCall): TypedExpr {
  const group = call.args[2];
  const isGiven = group !== undefined && group.literal === undefined;
  return computed(
    'text',
    `regex_extract(${regexArguments(call, isGiven ? 3 : 2)}, ${isGiven ? asNumber(group, call) : 0})`,
  );
}

function caselessLike({ args }: DialectCall): TypedExpr {
  const [text, pattern, sign] = args.map((value) => `lcase(${asString(value)})`);
  return truthValue(
    `(${text} like ${pattern}${sign && args[2]!.literal !== '' ? ` escape ${sign}` : ''})`,
  );
}

const definitions: readonly FunctionDefinition[] = [
  ['left', 'text, count', fromTemplate('text', 'text_left($0, #1)')],
  ['right', 'text, count', fromTemplate('text', 'text_right($0, #1)')],
  ['split_part', 'text, separator, number', fromTemplate('text', 'split_part($0, $1, #2)')],
  ['strpos position', 'text, part', fromTemplate('integer', 'instr($0, $1)')],
  ['contains', 'text, part', fromTemplate('truth', '(instr($0, $1) > 0)')],
  ['starts_with prefix', 'text, part', fromTemplate('truth', 'starts_with($0, $1)')],
  ['ends_with suffix', 'text, part', fromTemplate('truth', 'ends_with($0, $1)')],
  ['lpad', 'text, length, filler?', fromTemplate('text', 'lpad($0, #1, $2)', "' '")],
  ['rpad', 'text, length, filler?', fromTemplate('text', 'rpad($0, #1, $2)', "' '")],
  ['btrim', 'text, characters?', fromTemplate('text', 'trim($0, $1)', "' '")],
  ['repeat', 'text, count', fromTemplate('text', 'repeat($0, #1)')],
  ['reverse', 'text', fromTemplate('text', 'reverse($0)')],
  ['translate', 'text, from, to', fromTemplate('text', 'translate($0, $1, $2)')],
  ['lcase', 'text', fromTemplate('text', 'lcase($0)')],
  ['ucase', 'text', fromTemplate('text', 'ucase($0)')],
  ['len char_length character_length', 'text', fromTemplate('integer', 'length($0)')],
  ['strlen', 'text', fromTemplate('integer', 'octet_length($0)')],
  ['ascii', 'text', fromTemplate('integer', 'ifnull(unicode($0), length($0))')],
  ['chr', 'code', fromTemplate('text', 'iif((#0) is null, null, char(#0))')],
  ['ilike_escape', 'text, pattern, escape?', caselessLike],
  [
    'regexp_matches regexp_full_match',
    'text, pattern, options?',
    (call) => truthValue(`regex_test(${regexArguments(call, 2)})`),
  ],
  ['regexp_extract', 'text, pattern, group?, options?', regexExtract],
  [
    'regexp_replace',
    'text, pattern, replacement, options?',
    (call) =>
      computed('text', `regex_replace(${regexArguments(call, 3)}, ${asString(call.args[2]!)})`),
  ],
  [
    'json_extract_string',
    'json, path',
    fromTemplate(
      'text',
      "iif((($0) -> ($1)) in ('true', 'false'), ($0) -> ($1), (($0) ->> ($1)) || '')",
    ),
  ],
];

/** A cell such as $1,200 is read as a number, so these functions would not see its spelling. */
export const stringDefinitions: readonly FunctionDefinition[] = definitions.map(
  ([names, parameters, lower]) => [
    names,
    parameters,
    (call) => {
      call.demand(call.args[0], 'spelling');
      return lower(call);
    },
  ],
);
