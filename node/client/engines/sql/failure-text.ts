/** Words the failures of the SQL engine, whose own advice is frozen with its released bytes. */

/** What the engine says, and a replacement whose advice works in both dialects. */
const corrections: readonly (readonly [released: RegExp, corrected: string])[] = [
  [
    /total\(\) gives it as a real$/,
    'write sum(x::decimal(38, 0)) for the exact sum, or sum(cast(x as double)) for a rounded one',
  ],
  [/list needs more than 64 bits$/, '$&; unnest the list, and write sum(x::decimal(38, 0))'],
  [/^integer overflow$/, '$&: cast the value to decimal(38, 0) or double'],
  // NULL would silently drop the largest amounts from a sum.
  [
    /^(the cell "-?(?:\d{19,}|\d\.\d+e\+\d+)" does not fit the type of a cast); .*/,
    '$1; integers have at most 64 bits, even hugeint, so cast it to decimal(38, 0), or to double beyond 38 digits',
  ],
  [/cast it to real$/, 'cast it to double'],
];

/** @param reason - Why the engine stopped. It has no error codes, so only its text tells the cause. */
export function queryFailureText(reason: string): string {
  const found = corrections.find(([released]) => released.test(reason));
  return `the query failed: ${found ? reason.replace(...found) : reason}`;
}
