/** Restores the lines of a traceback in a report of the sandbox, which is always one line. */

/** The Python engine writes a pilcrow and a line break before each line. The break becomes a space. */
const lineMark = '¶ ';

/** Separates the lines of a traceback from the text before them. Other reports have no lines. */
export function splitReport(said: string): {
  readonly summary: string;
  readonly lines: readonly string[];
} {
  const [summary = '', ...lines] = said.split(lineMark);
  return { summary: lines.length === 0 ? summary : summary.replace(/(?<![: ])[: ]+$/, ''), lines };
}

/** Puts a report into a sentence. A traceback follows the sentence on its own lines. */
export function withTraceback(said: string | null, sentence: (summary: string) => string): string {
  const { summary, lines } = splitReport(said ?? '');
  return [sentence(summary), ...lines].join('\n');
}
