/** Lists the mutants of a source file with Stryker's instrumenter. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';

export type Mutant = {
  /** The file, the top-level declaration and the change. Edits elsewhere do not affect it. */
  readonly id: string;
  readonly file: string;
  readonly line: number;
  /** The text from offset `start` to `end` is replaced. */
  readonly start: number;
  readonly end: number;
  readonly replacement: string;
};

type Position = { readonly line: number; readonly column: number };
type StrykerMutant = {
  readonly mutatorName: string;
  readonly location: { readonly start: Position; readonly end: Position };
  readonly replacement: string;
  readonly status?: 'Ignored';
};
type BabelNode = {
  readonly type: string;
  readonly callee?: { readonly name?: string };
  readonly expression?: BabelNode;
};

// It is installed in this folder, so the type checker must not depend on it.
const { Instrumenter } = createRequire(import.meta.url)('@stryker-mutator/instrumenter');
const instrumenter = new Instrumenter({ debug() {}, info() {}, isDebugEnabled: () => false });

/** Messages, assertions and marks decide nothing. */
function shouldIgnore({ node }: { readonly node: BabelNode }): string | undefined {
  const isIgnored =
    node.type === 'TemplateLiteral' ||
    ['assert', 'mark', 'unreachable'].includes((node.expression ?? node).callee?.name ?? '');
  return isIgnored ? 'decides nothing' : undefined;
}

const declaration = /^(?:export )?(?:async )?(?:function\*?|const|let|class) (\w+)/;

function shortened(code: string): string {
  const text = code.replace(/\s+/g, ' ');
  return text.length > 100 ? `${text.slice(0, 100)}…` : text;
}

export async function mutantsOf(file: string): Promise<readonly Mutant[]> {
  const content = readFileSync(file, 'utf8');
  const lines = content.split('\n');
  const offset = ({ line, column }: Position): number =>
    lines.slice(0, line).reduce((sum, text) => sum + text.length + 1, column);
  const { mutants }: { mutants: StrykerMutant[] } = await instrumenter.instrument(
    [{ name: file, content, mutate: true }],
    { plugins: null, excludedMutations: ['StringLiteral'], ignorers: [{ shouldIgnore }] },
  );
  const counts = new Map<string, number>();
  return mutants
    .filter(({ status }) => status !== 'Ignored')
    .map(({ mutatorName, location, replacement }) => {
      const start = offset(location.start);
      const end = offset(location.end);
      const line = location.start.line + 1;
      const header = lines.slice(0, line).findLast((text) => declaration.test(text));
      const name = header?.match(declaration)?.[1] ?? '';
      const change = `${file} ${name}: ${shortened(content.slice(start, end))} → ${shortened(replacement)}`;
      const count = (counts.get(change) ?? 0) + 1;
      counts.set(change, count);
      // These mutators can lower the precedence of an expression.
      const needsParentheses = ['LogicalOperator', 'BooleanLiteral'].includes(mutatorName);
      return {
        id: count === 1 ? change : `${change} #${count}`,
        file,
        line,
        start,
        end,
        replacement: needsParentheses ? `(${replacement})` : replacement,
      };
    });
}
