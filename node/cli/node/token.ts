/** The command `node token`: creates, lists and revokes the named API tokens of a node. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { removeWhole } from '../../base/files.ts';
import { operatorPaths } from '../../base/paths.ts';
import {
  createToken,
  isTokenName,
  listTokens,
  tokenScopes,
} from '../../validator/api/named-tokens.ts';
import { requiredTokenFile } from '../../validator/operator/local-settings.ts';
import { dataDirectory, dataDirOption } from '../connection/data-directory.ts';
import { defineCommand } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { table } from '../frame/output.ts';

export const nodeToken = defineCommand({
  name: 'node token',
  summary: 'Create, list or revoke the API tokens of a node. It needs no restart.',
  examples: [
    ['anwansi node token analysts --scope submit', 'Print a new token. It is shown only once.'],
    ['anwansi node token analysts --revoke', 'Revoke it, and end its open requests.'],
    ['anwansi node token', 'List the names and scopes.'],
  ],
  arguments: { name: { kind: 'text', describe: 'Who or what uses the token.', optional: true } },
  options: {
    scope: {
      kind: 'text',
      placeholder: 'SCOPE',
      describe: '`read` cannot change anything, or download inputs and output files.',
      choices: tokenScopes,
    },
    revoke: { kind: 'flag', describe: 'Revoke the token of this name.' },
    dataDir: dataDirOption,
  },
  run: async (context, { name, scope, revoke, dataDir }) => {
    const { output, environment } = context;
    const directory = dataDirectory(context, dataDir);
    const { data, keys, tokens: folder } = await operatorPaths(directory);
    if (!existsSync(keys))
      throw usageError(`${data} is not the data directory of a node`, 'Pass --data-dir DIR.');
    if (name === undefined && scope === undefined && !revoke) {
      const tokens = await listTokens(folder);
      const rows = tokens.map((one) => [one.name, one.scope]);
      output.result({ tokens }, table([['name', 'scope'], ...rows]));
      return;
    }
    if (name === undefined || !isTokenName(name))
      throw usageError(
        'a token needs a valid name',
        'Use up to 64 lower-case letters, digits, - and _.',
      );
    if (revoke === (scope !== undefined))
      throw usageError(
        'expected either --scope or --revoke',
        'A new token needs --scope read or --scope submit.',
      );
    if (scope === undefined) {
      if (!existsSync(join(folder, name)))
        throw usageError(`there is no token ${name}`, 'List them with `anwansi node token`.');
      await removeWhole(join(folder, name));
      output.result({ name, revoked: true }, `revoked ${name}`);
      return;
    }
    if ((await requiredTokenFile(directory, environment)) === null)
      output.warn('with its current settings, this node answers local requests without any token');
    const token = await createToken(folder, { name, scope });
    if (token === null)
      throw usageError(`the token ${name} exists`, 'Choose another name, or --revoke it first.');
    output.result({ name, scope, token }, token);
  },
});
