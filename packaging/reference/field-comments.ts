/** Reads the doc comments of the fields in the API's schemas, which do not exist at run time. */
import { globSync } from 'node:fs';
import { join } from 'node:path';
import * as ast from 'typescript/unstable/ast';
import { API } from 'typescript/unstable/sync';
import { commentOf } from './exports.ts';

/** Comments by the name of the type and the path of the field, such as `Status.clock.aheadMs`. */
export type FieldComments = ReadonlyMap<string, string>;

export function readFieldComments(root: string): FieldComments {
  const api = new API({ cwd: root });
  try {
    const snapshot = api.updateSnapshot({ openProjects: [join(root, 'packaging/tsconfig.json')] });
    const { program } = snapshot.getProjects()[0]!;
    return new Map(
      globSync(join(root, 'node/api-schema/**/*.ts')).flatMap((path) =>
        commentsIn(program.getSourceFile(path)!),
      ),
    );
  } finally {
    api.close();
  }
}

function commentsIn(file: ast.SourceFile): [string, string][] {
  const constants = new Map(
    file.statements
      .filter(ast.isVariableStatement)
      .flatMap(({ declarationList }) => [...declarationList.declarations])
      .map(({ name, initializer }) => [name.getText(), initializer!]),
  );
  const found: [string, string][] = [];
  const visit = (node: ast.Node, path: string): void => {
    if (ast.isPropertyAssignment(node)) {
      const field = `${path}.${node.name.getText()}`;
      found.push([field, commentOf(node).replaceAll('\n', ' ')]);
      visit(node.initializer, field);
    } else if (ast.isPropertyAccessExpression(node)) visit(node.expression, path);
    else if (ast.isIdentifier(node) && constants.has(node.text))
      visit(constants.get(node.text)!, path);
    else node.forEachChild((child) => visit(child, path));
  };
  for (const schema of constants.values()) {
    const name = /\.openapi\('(\w+)'/.exec(schema.getText())?.[1];
    if (name !== undefined) visit(schema, name);
  }
  return found;
}
