/** Generates the reference of a node's settings from their schema. */
import type { Command } from 'commander';
import { z } from 'zod';
import { configSchema, flagOf, settings } from '../../node/validator/operator/config.ts';
import { type JsonSchema, typeText, valueText } from './json-schema.ts';
import { codeBlock, headingLink, inlineCode, page, prose, table } from './markdown.ts';

export function settingsPage(tree: Command): string {
  const child = (parent: Command, name: string): Command =>
    parent.commands.find((command) => command.name() === name)!;
  const flags = child(child(tree, 'node'), 'start').options.map(({ long }) => long!);
  const sections = (z.toJSONSchema(configSchema) as JsonSchema).properties!;
  const row = (section: string, name: string, schema: JsonSchema): string[] => {
    const setting = settings.find(({ key }) => key === `${section}.${name}`)!;
    const overrides = [setting.variable, ...flags.filter((flag) => flag === flagOf(setting.key))];
    return [
      inlineCode(name),
      prose(setting.describe),
      typeText(schema),
      valueText(setting.default),
      overrides.map(inlineCode).join(', '),
    ];
  };
  return page('Node settings', 'node/validator/operator/config.ts', [
    'A node reads its settings from [`config.toml`](../operating/keys-and-backup.md#the-files-of-a-node) in the folder that `--data-dir` names or else in `~/.config/anwansi`, or from the file that you pass to [`anwansi node start --config`](commands.md#anwansi-node-start). Each section of this page is a table in that file:',
    codeBlock('toml', '[network]\npeers = ["192.0.2.7:26920"]\n\n[log]\nlevel = "debug"'),
    'Flags override environment variables, and environment variables override the file. In a variable, separate the items of an array with commas. An unknown setting in the file is an error.',
    `Sections: ${[...Object.keys(sections), 'stores'].map((name) => headingLink(name)).join(', ')}.`,
    ...Object.entries(sections).flatMap(([section, { properties = {} }]) => [
      `## ${section}`,
      table(
        ['Setting', 'Description', 'Type', 'Default', 'Override with'],
        Object.entries(properties).map(([name, schema]) => row(section, name, schema)),
      ),
    ]),
    '## stores',
    'Each `[[stores]]` table allows jobs to read one object store. You can set these tables only in the file. See [Allow a store](stores.md#allow-a-store) for their settings.',
  ]);
}
