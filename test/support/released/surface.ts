/** Lists the public interface of a checkout: exports, commands, flags, codes, routes and fields. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import type { Command } from 'commander';

/** Maps each name to the details about it that must not change. */
export type Surface = Record<string, string>;

/** @param api - Address of a running node of that checkout. */
export async function surfaceOf(root: string, api: string): Promise<Surface> {
  const openApi = (await (await fetch(`${api}/openapi.json`)).json()) as OpenApi;
  return { ...(await offlineSurfaceOf(root)), ...Object.fromEntries(routesOf(openApi)) };
}

/** The interface without the HTTP routes, which only a running node lists. */
async function offlineSurfaceOf(root: string): Promise<Surface> {
  const { codeCatalogue } = await import(join(root, 'node', 'base', 'codes.ts'));
  const codes = (codeCatalogue as { code: string; exitCode: number | null }[]).map(
    ({ code, exitCode }) => [`code ${code}`, `${exitCode}`] as const,
  );
  return Object.fromEntries([...(await exportsOf(root)), ...(await commandsOf(root)), ...codes]);
}

/** The parts of a released interface that are missing or different. Additions are allowed. */
export function surfaceFaults(was: Surface, is: Surface): readonly string[] {
  return Object.entries(was).flatMap(([name, value]) => {
    if (is[name] === undefined) return [`${name} is gone`];
    return is[name] === value ? [] : [`${name} was ${value}, is ${is[name]}`];
  });
}

type Row = readonly [name: string, value: string];

async function exportsOf(root: string): Promise<readonly Row[]> {
  const { exports } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const rows: Row[] = [];
  for (const [entry, file] of Object.entries<string>(exports)) {
    rows.push([`entry ${entry}`, '']);
    // A pattern is not a module, and importing a worker would start it.
    if (/\*|worker/.test(entry)) continue;
    for (const [name, value] of Object.entries(await import(join(root, file)))) {
      const isConstant = !['function', 'object'].includes(typeof value);
      rows.push([`export ${entry} ${name}`, isConstant ? String(value) : typeof value]);
    }
    for (const name of exportedTypes(join(root, file))) rows.push([`type ${entry} ${name}`, '']);
  }
  return rows;
}

function exportedTypes(file: string): readonly string[] {
  const text = readFileSync(file, 'utf8');
  const declared = [...text.matchAll(/^export type (\w+)/gm)].map(([, name]) => name!);
  const listed = [...text.matchAll(/^export (type )?\{([^}]*)\}/gm)].flatMap(([, all, names]) =>
    names!
      .split(',')
      .map((name) => name.trim())
      .filter((name) => name !== '' && (all !== undefined || name.startsWith('type ')))
      .map((name) => name.split(' ').at(-1)!),
  );
  const passedOn = [...text.matchAll(/^export \* from '(.*)'/gm)].flatMap(([, from]) =>
    exportedTypes(join(dirname(file), from!)),
  );
  return [...declared, ...listed, ...passedOn];
}

type Definition = { readonly register?: (...parts: unknown[]) => void };

async function definitionsOf(root: string): Promise<Iterable<Definition>> {
  return (await import(join(root, 'node', 'cli', 'commands.ts'))).allCommands();
}

export async function commandsOf(root: string): Promise<readonly Row[]> {
  const commander = await import(createRequire(join(root, 'package.json')).resolve('commander'));
  const program: Command = new commander.Command();
  for (const command of await definitionsOf(root))
    command.register?.(
      program,
      (path: string) => path,
      () => undefined,
    );
  const rowsOf = (command: Command, path: string): Row[] => [
    [`command ${path}`, ''],
    ...command.registeredArguments.map(
      ({ required, variadic }, at): Row => [`argument ${path} ${at}`, `${[required, variadic]}`],
    ),
    // An option without a description only prints a hint about a mistaken flag.
    ...command.options.flatMap(
      ({ long, description, required, defaultValue, argChoices }): Row[] =>
        description === ''
          ? []
          : [
              [`flag ${path} ${long}`, JSON.stringify([required, defaultValue])],
              ...(argChoices ?? []).map((choice): Row => [`choice ${path} ${long} ${choice}`, '']),
            ],
    ),
    ...command.commands.flatMap((one) => rowsOf(one, `${path} ${one.name()}`)),
  ];
  return rowsOf(program, 'anwansi');
}

type Schema = {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly enum?: readonly unknown[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly items?: Schema;
} & { readonly [kind in 'anyOf' | 'oneOf' | 'allOf']?: readonly Schema[] };
type Body = { readonly content?: Readonly<Record<string, { readonly schema?: Schema }>> };
type Operation = {
  readonly parameters?: readonly { readonly name: string; readonly required?: boolean }[];
  readonly requestBody?: Body;
  readonly responses: Readonly<Record<string, Body>>;
};
type OpenApi = {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> };
};

function routesOf({ paths, components }: OpenApi): readonly Row[] {
  const fieldsOf = (schema: Schema | undefined, at: string, depth = 0): Row[] => {
    if (schema === undefined || depth > 8) return [];
    const inside = (one: Schema | undefined, path: string): Row[] => fieldsOf(one, path, depth + 1);
    if (schema.$ref) return inside(components.schemas[schema.$ref.split('/').at(-1)!], at);
    const { type = [], properties = {}, required = [], anyOf, oneOf, allOf } = schema;
    return [
      ...[anyOf, oneOf, allOf].flatMap((some = []) => some.flatMap((one) => inside(one, at))),
      ...[type, schema.enum ?? []].flat().map((one): Row => [`value ${at} ${one}`, '']),
      ...Object.entries(properties).flatMap(([name, one]): Row[] => [
        [`field ${at}.${name}`, `${required.includes(name)}`],
        ...inside(one, `${at}.${name}`),
      ]),
      ...inside(schema.items, `${at}[]`),
    ];
  };
  const bodyOf = ({ content = {} }: Body, at: string): Row[] =>
    Object.values(content).flatMap(({ schema }) => fieldsOf(schema, at));
  return Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).flatMap(
      ([method, { parameters = [], requestBody = {}, responses }]) => {
        const at = `${method} ${path}`;
        return [
          ...parameters.map(
            ({ name, required }): Row => [`parameter ${at} ${name}`, `${required}`],
          ),
          ...bodyOf(requestBody, `${at} body`),
          ...Object.entries(responses).flatMap(([status, body]): Row[] => [
            [`route ${at} ${status}`, ''],
            ...(Number(status) < 300 ? bodyOf(body, `${at} ${status}`) : []),
          ]),
        ];
      },
    ),
  );
}
