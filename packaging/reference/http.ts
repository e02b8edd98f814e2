/** Generates the reference of the HTTP API from the declarations of its routes. */

import { OpenAPIHono } from '@hono/zod-openapi';
import type { RouteDeclaration } from '../../node/api-schema/routes/declaration.ts';
import { routes } from '../../node/api-schema/routes/routes.ts';
import { defaultHost, defaultPorts } from '../../node/base/defaults.ts';
import {
  bodyProblems,
  commonProblems,
  documentOf,
  problemType,
} from '../../node/validator/api/route.ts';
import type { FieldComments } from './field-comments.ts';
import { bodyLink } from './http-bodies.ts';
import {
  type DescribeField,
  fieldRows,
  type JsonSchema,
  numberText,
  typeLink,
  typeText,
  valueText,
} from './json-schema.ts';
import { codeBlock, headingLink, inlineCode, page, prose, table } from './markdown.ts';

/** The parts of an OpenAPI operation that the page shows. */
type Operation = {
  readonly parameters?: readonly {
    name: string;
    in: string;
    required: boolean;
    schema: JsonSchema;
  }[];
  readonly responses: Record<string, { content?: Record<string, { schema: JsonSchema }> }>;
};

const title = ({ method, path }: RouteDeclaration): string => `${method.toUpperCase()} ${path}`;

const fieldTable = (schema: JsonSchema, describe: DescribeField = () => undefined): string =>
  table(['Field', 'Type', 'Description'], fieldRows(schema, describe));

export function httpPage(comments: FieldComments): string {
  const sortKey = ({ path, method }: RouteDeclaration): string => `${path} ${method}`;
  const declared = Object.values<RouteDeclaration>(routes).sort((a, b) =>
    sortKey(a) < sortKey(b) ? -1 : 1,
  );
  const app = new OpenAPIHono();
  for (const route of declared) app.openAPIRegistry.registerPath(documentOf(route));
  const { paths, components } = app.getOpenAPI31Document({
    openapi: '3.1.0',
    info: { title: '', version: '' },
  });
  const types = components!.schemas as Record<string, JsonSchema>;
  const typeNames = Object.keys(types).sort();
  return page('HTTP API', 'node/api-schema/', [
    'Every node serves this API, and describes it in OpenAPI format at `/openapi.json`. By default, the API listens on loopback and needs no token:',
    codeBlock('sh', `curl http://${defaultHost}:${defaultPorts.api}/v1/status`),
    'With [remote access](../operating/remote-api.md), send the token in the header `Authorization: Bearer TOKEN`. From JavaScript, use [the client library](../guides/library.md), which also signs jobs and verifies results. To write a client in another language, follow [Write to a table over HTTP](http-example.md), and look up the binary bodies in [HTTP bodies](http-bodies.md).',
    'IDs and keys are lowercase hexadecimal, 64-bit numbers are decimal strings, and times are RFC 3339 in UTC. See also [errors](#errors) and [types](#types).',
    table(
      ['Route', 'Purpose'],
      declared.map((route) => [headingLink(inlineCode(title(route))), prose(route.summary)]),
    ),
    '## Errors',
    `An error response is a ${typeLink('Problem')} with the media type ${inlineCode(problemType)} and a stable [error code](codes.md). Any route can return these statuses: ${commonProblems.join(', ')}. A route that takes a body can also return these: ${bodyProblems.join(', ')}. Each route lists its additional error statuses.`,
    '## Routes',
    ...declared.flatMap((route) => section(route, paths![route.path]![route.method] as Operation)),
    '## Types',
    typeNames.map(typeLink).join(', '),
    ...typeNames.flatMap((name) => [
      `### ${name} type`,
      prose(types[name]!.description ?? ''),
      types[name]!.properties ? '' : `Type: ${typeText(types[name]!)}.`,
      fieldTable(types[name]!, (path) => comments.get(`${name}.${path.replaceAll('[]', '')}`)),
    ]),
  ]);
}

function section(route: RouteDeclaration, { parameters = [], responses }: Operation): string[] {
  const { summary, body, answers, problems, isPublic, isForBrowsers } = route;
  return [
    `### ${inlineCode(title(route))}`,
    `${prose(summary)}.`,
    isPublic ? 'This route never needs a token.' : '',
    isForBrowsers ? 'Requests without `Accept: text/html` get status 404.' : '',
    table(
      ['Parameter', 'Location', 'Type', 'Default', 'Description'],
      parameters.map(({ name, in: location, required, schema }) => [
        inlineCode(name),
        location,
        typeText(schema) + (required ? '' : ', optional'),
        valueText(schema.default),
        prose(schema.description ?? ''),
      ]),
    ),
    body
      ? `**Request body:** ${body.types.map(inlineCode).join(' or ')}, up to ${numberText(body.bytesMax)} bytes.${body.codecs ? ` See ${bodyLink(route)}.` : ''}`
      : '',
    ...Object.entries(answers).flatMap(([status, { description }]) => {
      const content = Object.entries(responses[status]!.content ?? {});
      const formats = content
        .map(([media, { schema }]) =>
          schema.type === 'string'
            ? inlineCode(media)
            : `${typeText(schema)} as ${inlineCode(media)}`,
        )
        .join(', or ');
      return [
        `**Response ${status}**${formats && ` (${formats})`}: ${prose(description)}`,
        ...content.map(([, { schema }]) => fieldTable(schema)),
      ];
    }),
    problems.length > 0 ? `**Additional errors:** ${problems.join(', ')}.` : '',
  ];
}
