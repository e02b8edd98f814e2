/**
 * Tells the ordinary words of a language from words that can pass for others. No table of confusable letters is
 * complete, so the lists here name what is ordinary, and everything else counts as confusable.
 */

/** Letters with an accent are checked in their decomposed form. */
const latinWord =
  /^(?:[A-Za-zßæÆøØłŁđĐðþÞœŒɛƐɔƆŋŊ][\u0300-\u030c\u031b\u0323\u0326-\u0328]{0,2})+$/u;

/** For each script, a word in it, and a letter that resembles no Latin letter or digit. */
const otherScripts: readonly (readonly [word: RegExp, distinct: RegExp])[] = [
  [/^[\u0401-\u045f\u0490\u0491]+$/u, /[вджийклмнтфцчшщыэюяБГДЖИЙЛПФЦЧШЩЫЭЮЯ]/u],
  [/^[\u0386-\u03ce]+$/u, /[βδεζθλμξπςφψωΔΘΞΣΨΩ]/u],
  [/^[\u0621-\u064a\u067e\u0686\u0698\u06a9\u06af\u06cc]+$/u, /[^\u0627\u0647]/u],
  [/^[\u05d0-\u05ea]+$/u, /[^\u05d5\u05d8\u05d9\u05df\u05e1]/u],
  [
    /^[\u4e00-\u9fff\u3005\u3041-\u3096\u30a1-\u30fa\u30fc]+$/u,
    /[^\u4e00\u4e28\u4e36\u4e3f\u30ce\u30fc]/u,
  ],
  [/^[\uac00-\ud7a3]+$/u, /./u],
  [
    /^(?:\p{sc=Devanagari}+|\p{sc=Bengali}+|\p{sc=Tamil}+|\p{sc=Thai}+|\p{sc=Ethiopic}+)$/u,
    /\p{L}\P{L}*\p{L}/u,
  ],
];

/** Whether a run of letters has one script and the usual encoding, as `José` and `Иван` do. */
export function isOrdinaryWord(word: string): boolean {
  if (word !== word.normalize('NFKC')) return false;
  if (latinWord.test(word.normalize('NFD'))) return !/\p{M}/u.test(word);
  return otherScripts.some(([script, distinct]) => script.test(word) && distinct.test(word));
}
