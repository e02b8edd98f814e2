/** Reads the exports of the package, with their signatures and doc comments, using the TypeScript compiler. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as ast from 'typescript/unstable/ast';
import {
  API,
  type Checker,
  type Symbol as CompilerSymbol,
  NodeBuilderFlags,
  SymbolFlags,
  type Type,
} from 'typescript/unstable/sync';

export type Declaration = {
  readonly name: string;
  /** The same for a declaration that several entry points export under one name. */
  readonly id: string;
  readonly kind: 'function' | 'class' | 'const' | 'type';
  readonly signature: string;
  /** The doc comment without its delimiters; empty if there is none. */
  readonly comment: string;
};

export type EntryPoint = {
  readonly name: string;
  /** The first line of the file's leading comment. */
  readonly summary: string;
  readonly exports: readonly Declaration[];
};

export function readExports(root: string): readonly EntryPoint[] {
  const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const api = new API({ cwd: root });
  try {
    const snapshot = api.updateSnapshot({ openProjects: [join(root, 'packaging/tsconfig.json')] });
    const { program, checker } = snapshot.getProjects()[0]!;
    const modules = Object.entries<string>(manifest.exports).filter(([, path]) =>
      path.endsWith('.ts'),
    );
    return modules.map(([subpath, path]): EntryPoint => {
      const file = program.getSourceFile(join(root, path))!;
      const exported = checker.getExportsOfModule(checker.getSymbolAtLocation(file)!);
      return {
        name: manifest.name + subpath.slice(1),
        summary: docComments(file.text)[0]!.split('\n')[0]!,
        exports: declarationsOf(exported, checker),
      };
    });
  } finally {
    api.close();
  }
}

const resolveAlias = (symbol: CompilerSymbol, checker: Checker): CompilerSymbol =>
  symbol.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;

const nodesOf = (symbol: CompilerSymbol): ast.Node[] =>
  symbol.declarations.map((handle) => handle.resolve()!);

/** Whether a type is inferred from a schema or constant, so that its source does not show its fields. */
function isInferred(node: ast.Node): boolean {
  return (
    ast.isTypeAliasDeclaration(node) &&
    /^(ShapeOf<|z\.infer<|keyof |\()typeof /.test(node.type.getText())
  );
}

/** Sorted by name. */
function declarationsOf(symbols: readonly CompilerSymbol[], checker: Checker): Declaration[] {
  return symbols
    .toSorted((a, b) => a.name.localeCompare(b.name, 'en'))
    .map((symbol) => {
      const target = resolveAlias(symbol, checker);
      const nodes = nodesOf(target);
      // The last declaration of an overloaded function is its implementation.
      const visible = nodes.length > 1 ? nodes.slice(0, -1) : nodes;
      const signature = visible
        .map((node) => signatureOf(node, target, checker))
        .map((text) => text.replace(/^(export )?(async )?/, '').replace(/^function\*/, 'function'))
        .map((text) => text.replace(` ${target.name}`, ` ${symbol.name}`))
        .join('\n')
        .replace(/\breadonly (?=\w+\??:)/g, '');
      const first = nodes[0]!;
      const statement = ast.isVariableDeclaration(first) ? first.parent.parent : first;
      return {
        name: symbol.name,
        id: `${target.id} ${symbol.name}`,
        kind: /function|class|const|type/.exec(signature)![0] as Declaration['kind'],
        signature,
        comment: commentOf(statement),
      };
    });
}

function signatureOf(node: ast.Node, symbol: CompilerSymbol, checker: Checker): string {
  if (ast.isFunctionDeclaration(node)) return withoutBody(node, node.getStart());
  if (ast.isClassDeclaration(node)) {
    const members = node.members
      .filter((member) => !/^((static|readonly|async|get) )*(\*?#|private )/.test(member.getText()))
      .map((member) => `  ${withoutBody(member, member.pos)}`);
    return [sourceText(node, node.getStart(), node.members.pos), ...members, '}'].join('\n');
  }
  if (ast.isVariableDeclaration(node)) {
    const type = node.type?.getText() ?? printType(checker.getTypeOfSymbol(symbol)!, checker);
    return `const ${symbol.name}: ${type};`;
  }
  if (!isInferred(node)) return node.getText();
  const type = checker.getDeclaredTypeOfSymbol(symbol);
  return `type ${symbol.name} = ${printType(type, checker)};`;
}

/** Prints a type in full, in the style of the source code. */
function printType(type: Type, checker: Checker): string {
  const flags =
    NodeBuilderFlags.NoTruncation |
    NodeBuilderFlags.InTypeAlias |
    NodeBuilderFlags.UseSingleQuotesForStringLiteralType |
    NodeBuilderFlags.MultilineObjectLiterals;
  return checker
    .typeToString(type, undefined, flags)
    .replaceAll('<ArrayBufferLike>', '')
    .replaceAll('    ', '  ');
}

function withoutBody(
  node: ast.Node & { readonly body?: ast.Node | undefined },
  start: number,
): string {
  return node.body
    ? `${sourceText(node, start, node.body.pos)};`
    : sourceText(node, start, node.end);
}

const sourceText = (node: ast.Node, start: number, end: number): string =>
  node.getSourceFile().text.slice(start, end).trim();

export function commentOf(statement: ast.Node): string {
  const comments = docComments(sourceText(statement, statement.pos, statement.getStart()));
  // The first comment of a file describes the file.
  return comments.slice(statement.pos === 0 ? 1 : 0).at(-1) ?? '';
}

function docComments(text: string): string[] {
  return [...text.matchAll(/\/\*\*([\s\S]*?)\*\//g)].map(([, body]) =>
    body!.replace(/^ *\* ?/gm, '').trim(),
  );
}
