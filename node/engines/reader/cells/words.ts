/** The words that stand for booleans, and for missing and infinite values. */

/** The markers that are NULL in every column, unless they are quoted or the user names others. */
export const defaultNulls: readonly string[] = ['NULL', '\\N'];

/** Markers that are NULL among numbers, dates and booleans. */
export const missingWord =
  /^(?:n\/?a|n\.a\.|[+-]?nan|nat|null|none|nil|missing|undefined|\\\\?N|[-–—?.]+|#n\/?[av]|<na>|[(<[]null[)>\]]|0000-00-00(?: 00:00:00(?:\.0+)?)?)$/i;

/** Markers that deserve a warning among strings, where they could also be values. */
export const likelyMissingWord =
  /^(?:NA|[Nn]\/[Aa]|NaN|nan|NaT|[Nn]ull|None|\\{4}N|#N\/A|<NA>|[(<[](?:null|NULL)[)>\]])$/;

export const infiniteWord = /^[+-]?inf(?:inity)?$/i;

/** Includes the words of Excel in German, French, Spanish, Portuguese, Italian and Dutch. */
const trueWord = /^(?:true|yes|wahr|vrai|verdadero|verdadeiro|vero|waar|t|y|1)$/i;
const falseWord = /^(?:false|no|falsch|faux|falso|onwaar|f|n|0)$/i;

/** Null if the text is not a boolean. The engine has the same words, in programs/runtime/sql/source/notation.c. */
export function readBoolean(text: string): boolean | null {
  return trueWord.test(text) ? true : falseWord.test(text) ? false : null;
}
