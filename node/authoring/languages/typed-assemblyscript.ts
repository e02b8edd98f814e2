/**
 * The process that compiles a typed AssemblyScript program.
 *
 * The author writes `map(item)` and `combine(a, b)` with their own types, instead of the functions
 * of the ABI.
 *
 *     node typed-assemblyscript.ts COMPILER-FOLDER ENTRY OPTIONS...
 *
 * AssemblyScript cannot list the fields of a class at run time. So after the compiler has parsed the
 * sources, this script adds a method to each class that lists its fields, and adds the functions of
 * the ABI to the entry file. The generated code calls the program's own `anwansi/` folder for the rest.
 */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

// The part of the compiler's syntax tree that is needed here.

type SourceRange = { readonly start: number; readonly end: number };
type SyntaxNode = { readonly kind: number; readonly range: SourceRange };
type Parameter = SyntaxNode & { readonly type: SyntaxNode };
type Declaration = SyntaxNode & {
  readonly name: { readonly text: string };
  readonly flags: number;
  readonly type: SyntaxNode | null;
  readonly initializer: SyntaxNode | null;
  readonly signature: {
    readonly parameters: readonly Parameter[];
    readonly returnType: SyntaxNode;
  };
  readonly typeParameters: readonly SyntaxNode[] | null;
  readonly extendsType: SyntaxNode | null;
  readonly members: Declaration[];
};
type ParsedFile = {
  readonly sourceKind: number;
  readonly internalPath: string;
  readonly text: string;
  readonly statements: Declaration[];
};
type Parser = {
  readonly sources: ParsedFile[];
  parseFile(text: string, path: string, isEntry: boolean): void;
};
type SyntaxNames = {
  readonly NodeKind: Readonly<Record<string, number>>;
  readonly CommonFlags: Readonly<Record<string, number>>;
  readonly SourceKind: Readonly<Record<string, number>>;
};
type CompilerMain = (
  args: readonly string[],
  options: {
    readonly stdout: NodeJS.WritableStream;
    readonly stderr: NodeJS.WritableStream;
    readonly transforms: readonly { afterParse(parser: Parser): void }[];
  },
) => Promise<{ readonly error: Error | null }>;

const [folder = '', ...args] = process.argv.slice(2);
const load = (file: string): Promise<unknown> => import(pathToFileURL(join(folder, file)).href);
const { main } = (await load('dist/asc.js')) as { readonly main: CompilerMain };
const { NodeKind, CommonFlags, SourceKind } = (await load('dist/assemblyscript.js')) as SyntaxNames;

const { stdout, stderr } = process;
const { error } = await main(args, { stdout, stderr, transforms: [{ afterParse: complete }] });
if (error !== null) process.exitCode = 1;

function complete(parser: Parser): void {
  const files = parser.sources.filter(({ internalPath }) => !internalPath.startsWith('~lib/'));
  const entry = files.find(({ sourceKind }) => sourceKind === SourceKind.UserEntry);
  const functions = entry === undefined ? null : functionsOf(entry);
  // Without `map` and `combine`, the author wrote the functions of the ABI directly.
  if (functions === null) return;
  entry?.statements.push(...parsed(parser, 'functions', functions));
  for (const file of files)
    for (const statement of file.statements)
      if (statement.kind === NodeKind.ClassDeclaration) {
        const name = `fields of ${statement.name.text}`;
        const [{ members }] = parsed(parser, name, methodsOf(file, statement));
        statement.members.push(...members);
      }
}

/** Parses source code into statements to move to another file. Messages refer to it as `name`. */
function parsed(parser: Parser, name: string, text: string): [Declaration, ...Declaration[]] {
  // The compiler has to know the file that a statement came from.
  parser.parseFile(text, `anwansi/${name} ${parser.sources.length}.ts`, false);
  return parser.sources.at(-1)!.statements.splice(0) as [Declaration, ...Declaration[]];
}

function methodsOf(
  file: ParsedFile,
  { name, members, typeParameters, extendsType }: Declaration,
): string {
  const textOf = ({ range }: SyntaxNode): string => file.text.slice(range.start, range.end);
  const generics = typeParameters?.length ? `<${typeParameters.map(textOf).join()}>` : '';
  const make = members.find(
    ({ kind, name: { text } }) => kind === NodeKind.MethodDeclaration && text === 'constructor',
  );
  const needsArguments = (make?.signature.parameters.length ?? 0) > 0;
  const fields = members
    .filter(
      ({ kind, flags }) =>
        kind === NodeKind.FieldDeclaration && (flags & CommonFlags.Static!) === 0,
    )
    .map(({ name: { text }, type, initializer }) => {
      const isOptional = initializer !== null && !needsArguments;
      return `visitor.field<${type && textOf(type)}>('${text}', offsetof<this>('${text}'), ${isOptional});`;
    });
  const inherited = extendsType === null ? '' : 'super.__fields<V>(visitor);';
  return `class ${name.text}${generics} {
    __initial(): ${name.text}${generics} { return ${needsArguments ? 'this' : `new ${name.text}${generics}()`}; }
    __fields<V>(visitor: V): void { ${inherited} ${fields.join(' ')} }
  }`;
}

/** Generates ABI functions that call the author's functions; null if the author implemented the ABI. */
function functionsOf({ text, statements }: ParsedFile): string | null {
  const textOf = ({ range }: SyntaxNode): string => text.slice(range.start, range.end);
  const signatureOf = (name: string): Declaration['signature'] | undefined =>
    statements.find(
      (one) =>
        one.kind === NodeKind.FunctionDeclaration &&
        (one.flags & CommonFlags.Export!) !== 0 &&
        one.name.text === name,
    )?.signature;
  const map = signatureOf('map');
  const combine = signatureOf('combine');
  if (signatureOf('anw_map') !== undefined || (map ?? combine) === undefined) return null;
  if (map === undefined || combine === undefined) {
    const name = map === undefined ? 'map' : 'combine';
    stderr.write(`the program exports no function ${name}: write "export function ${name}"\n`);
    process.exit(1);
  }
  const render = signatureOf('render');
  const count = signatureOf('count');
  const value = textOf(map.returnType);
  const item = map.parameters[0] === undefined ? 'string' : textOf(map.parameters[0].type);
  /** The parameters of the job, for a function that takes them. */
  const given = (parameter: Parameter | undefined): string =>
    parameter === undefined
      ? ''
      : `anwansi.parameters<${textOf(parameter.type)}>(text, textLength)`;
  const taken = (name: string): string => `anwansi.take<${value}>(${name}, ${name}Length)`;
  const mapGiven = given(map.parameters[1]);
  const renderGiven = given(render?.parameters[1]);
  const shown =
    render === undefined
      ? `anwansi.show<${value}>(${taken('a')})`
      : `anwansi.text(render(${taken('a')}, ${renderGiven}))`;
  const generates = `
    export function anw_count(text: usize, textLength: u32): u64 {
      return count(${given(count?.parameters[0])});
    }
    export function anw_item(text: usize, textLength: u32, index: u64): u64 {
      return anwansi.number(index);
    }`;
  return `
    export { trap_message } from 'anwansi';
    export function anw_abi_v1(): void {}
    export function anw_alloc(size: u32): usize {
      return heap.alloc(size);
    }
    export function anw_map(text: usize, textLength: u32, item: usize, length: u32): u64 {
      ${mapGiven + renderGiven === '' ? 'anwansi.parameters<anwansi.None>(text, textLength);' : ''}
      return anwansi.give<${value}>(map(anwansi.item<${item}>(item, length), ${mapGiven}));
    }
    export function anw_combine(a: usize, aLength: u32, b: usize, bLength: u32): u64 {
      return anwansi.give<${value}>(combine(${taken('a')}, ${taken('b')}));
    }
    export function anw_render(text: usize, textLength: u32, a: usize, aLength: u32): u64 {
      return ${shown};
    }
    ${count === undefined ? '' : generates}`;
}
