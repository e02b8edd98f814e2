/** Words for the query in a receipt, in commands and in pages. */
import type { SqlQuestion } from '../../sql/question.ts';
import { oneLine } from '../../text.ts';

/** The rows that stand for program and parameters. */
export function sqlRows({ engine, query, statements, linked, options }: SqlQuestion) {
  const plain = { details: [], doubtful: false };
  const reading = JSON.stringify(options ?? {});
  return [
    { name: 'engine', text: `${engine}, as Anwansi released it`, ...plain },
    query === null
      ? {
          name: 'query',
          text: 'not shown: the job is not what this version makes of its query. The engine was given:',
          ...{ details: statements.map((one) => oneLine(withoutQuery(one))), doubtful: true },
        }
      : {
          // On one line, what follows a comment of `--` would look like a part of it, or of the query.
          name: 'query',
          text: oneLine(linesOf(query)[0]!),
          ...{ details: linesOf(query).slice(1).map(oneLine), doubtful: false },
        },
    ...(reading === '{}' ? [] : [{ name: 'read with', text: oneLine(reading), ...plain } as const]),
    ...linked.map(({ name, columns, rows, sha256 }) => ({
      name: 'table' as const,
      text: oneLine(`${name}, within the program: ${columns.map((one) => one.name).join(', ')}`),
      ...{ details: [`${rows.length} bytes of rows, SHA-256 ${sha256}`], doubtful: false },
    })),
  ];
}

/** The text of a query in a job's parameters is only a claim. */
function withoutQuery(parameters: string): string {
  return parameters.replace(/"query"\s*:\s*"(?:[^"\\]|\\.)*"/g, '"query":…');
}

/** Within quotes a line end is a part of a text, and is written out like any invisible character. */
function linesOf(query: string): string[] {
  const lines = [''];
  const tokens = /'[^']*'|"[^"]*"|`[^`]*`|\[[^\]]*\]|--[^\r\n]*|\/\*[\s\S]*?\*\/|\r?\n|[\s\S]/g;
  for (const [token] of query.trim().matchAll(tokens))
    if (/^\r?\n$/.test(token)) lines.push('');
    else lines[lines.length - 1] += token === '\t' ? '  ' : token;
  return lines;
}

/** The same in a JSON document. */
export function sqlDocument({ linked, ...rest }: SqlQuestion) {
  return {
    ...rest,
    linked: linked.map(({ rows, ...table }) => ({ ...table, bytes: rows.length })),
  };
}
