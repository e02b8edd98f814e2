/** Detects scripts that expect the whole input, such as one whose means would be added up. */

import { oneLine } from '../../base/text.ts';
import { resultOf } from '../../program/smaller-cut.ts';
import { type checkCut, compareCuts } from '../exec/cut-check.ts';

/** Sums of floats differ by less than this factor when they are added in another order. */
const roundingErrorMax = 1e-9;
const shownLength = 30;
const statisticName =
  /(?<![a-z])(mean|average|avg|median|std|stdev|variance|(min|max)(imum)?|percent(age|ile)?|ratio|distinct|unique)(?![a-z])/gi;

/** Returns the check for a script whose input has several items. */
export function scriptCutCheck(option: (name: string) => string): typeof checkCut {
  return async (setting, trial) => {
    const { name, cut, combine } = setting;
    const addsUp = combine === 'sum' || combine === 'json';
    const lead = `${name} seems to expect the whole input, but it runs once per ${cut === 'lines' ? 'item' : 'file'}, and its outputs are ${addsUp ? 'added up' : 'joined'}`;
    const advice =
      `${cut === 'lines' ? 'Give the input as one file' : 'Join the files into one, and give it'} with ${option('cut')} whole, ` +
      `or print only sums and counts, which ${option('combine')} json adds up correctly` +
      (cut === 'whole' && !addsUp
        ? `. If you want one result per file, use ${option('each')}`
        : '');
    if (cut === 'each' && !addsUp) return null;
    // A whole file may have a header row that no option mentions. One matching comparison clears the script.
    let found: ReturnType<typeof firstDifference> = null;
    for (const hasHeader of cut === 'lines' || setting.header ? [setting.header] : [false, true]) {
      const results = await compareCuts(setting, trial, hasHeader);
      if (results === null) continue;
      found = firstDifference(textOf(results.whole), textOf(results.cut));
      if (found === null) return null;
    }
    if (found !== null)
      return `${lead}. A sample gave \`${found[0]}\` as one item, but \`${found[1]}\` as several. ${advice}`;
    if (cut === 'lines') return null;
    // A file that does not consist of rows cannot be cut, so only the output's labels are checked.
    const item = addsUp ? await trial.item() : null;
    const sandboxed = item && (await trial.sandbox());
    if (item === null || sandboxed === null) return null;
    const result = await resultOf(sandboxed, [item], trial);
    const label = result instanceof Uint8Array ? statisticIn(textOf(result), textOf(item)) : null;
    return label && `${lead}, including \`${label}\`. ${advice}`;
  };
}

function textOf(bytes: Uint8Array): string {
  return new TextDecoder().decode(bytes);
}

/** Finds the name of a statistic that cannot be added up. Words that come from the input are ignored. */
export function statisticIn(output: string, input: string): string | null {
  const copied = new Set(input.toLowerCase().match(statisticName));
  return (
    output
      .toLowerCase()
      .match(statisticName)
      ?.find((word) => !copied.has(word)) ?? null
  );
}

/** Excerpts of two outputs where they first differ; null if they differ only by rounding errors. */
export function firstDifference(a: string, b: string): readonly [string, string] | null {
  // The odd elements are floats.
  const split = (text: string): string[] => text.split(/((?<!\d)\d+\.\d+(?:e[-+]?\d+)?)/);
  const left = split(a);
  const right = split(b);
  for (let at = 0; at < Math.max(left.length, right.length); at++) {
    const x = left[at] ?? '';
    const y = right[at] ?? '';
    if (x === y || (at % 2 === 1 && x && y && Math.abs(+x - +y) <= roundingErrorMax * +x)) continue;
    let same = 0;
    while (x[same] === y[same]) same++;
    const offset = (parts: readonly string[]): number => parts.slice(0, at).join('').length + same;
    return [excerpt(a, offset(left)), excerpt(b, offset(right))];
  }
  return null;
}

function excerpt(text: string, at: number): string {
  const start = Math.max(0, at - shownLength);
  const end = at + shownLength;
  const shown = oneLine(text.slice(start, end).trim().replace(/\r?\n/g, '\\n'));
  return `${start > 0 ? '…' : ''}${shown}${end < text.length ? '…' : ''}`;
}
