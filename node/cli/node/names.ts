/** The command `node names`: reviews the names that validators declare, and accepts them into a trust file. */

import { isValidName } from '../../../protocol/account/validator-name.ts';
import { hex, unhex } from '../../../protocol/bytes.ts';
import { stateKeys } from '../../../protocol/ledger/state.ts';
import type { AcceptedName, Checkpoint } from '../../../protocol/receipt/trust/trust.ts';
import { nativeSuite } from '../../base/crypto.ts';
import { bareDigits } from '../../base/saved-text.ts';
import { plainText, quotedName } from '../../base/text.ts';
import { malformed } from '../../client/http/error.ts';
import type { Client } from '../../client/http/http.ts';
import { type ReviewedName, reviewNames } from '../../verifier/name-review.ts';
import { askNode, nodeOptions } from '../connection/connect.ts';
import { catalogued } from '../connection/transaction.ts';
import { readNamedTrust, saveNames, trustFileOption } from '../connection/trust-names.ts';
import { type Context, defineCommand } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';

export const nodeNames = defineCommand({
  name: 'node names',
  summary: 'Review the names of the validators, and accept them into your trust file.',
  examples: [
    ['anwansi node names --trust trust.json', 'List the names. The file is not changed.'],
    ['anwansi node names --trust trust.json --accept new', 'Then `verify` shows these names.'],
  ],
  options: {
    trust: trustFileOption,
    accept: {
      kind: 'repeated',
      placeholder: 'new|KEY',
      describe: 'Accept all names listed as new, or the name of one key even if it is suspect.',
    },
    ...nodeOptions,
  },
  run: async (context, values) => {
    const { output } = context;
    const trust = await readNamedTrust(values.trust, context);
    const declared = await askNode(values, context, (client) =>
      verifiedNames(client, trust, context),
    );
    const chosen = chooseNames(reviewNames(declared, trust.names ?? []), values.accept);
    const added = chosen.map(({ key, name, url }) => ({ key, name, url }));
    const after = await saveNames(values.trust!, trust, added, context);
    for (const { name, reason } of chosen)
      if (reason === null) output.note(`accepted ${quotedName(name)}`);
      else output.warn(`accepted ${quotedName(name)}, although ${reason}`);
    const founders = new Set<string>(trust.seats.map(({ publicKey }) => hex(publicKey)));
    const names = reviewNames(declared, after).map((one) => ({
      ...one,
      inGenesis: founders.has(one.key),
    }));
    output.result({ names }, names.flatMap(nameLines).join('\n'));
    if (names.length === 0)
      output.note('this node knows no names; operators set network.validator_name');
    if (names.some(({ state }) => state !== 'accepted'))
      output.note(
        'Anyone can declare any name. Confirm each key with its operator, then add --accept KEY for each.',
      );
  },
});

/** The node is not trusted: it must prove who the validators are, and each must have signed its name. */
async function verifiedNames(
  client: Client,
  trust: Checkpoint,
  { signal, output }: Context,
): Promise<readonly AcceptedName[]> {
  const { auditStateProof } = await import('../../../protocol/receipt/state/audit.ts');
  const { declaredNames } = await import('../../client/http/names.ts');
  const { validatorsOf } = await import('../../verifier/validators.ts');
  const proof = await client.stateProof(stateKeys.epoch(), { signal });
  const audit = auditStateProof(proof, trust, { suite: nativeSuite, nowMs: Date.now() });
  if (audit.verdict !== 'verified') {
    const { because } = audit.findings.find(({ code }) => code === audit.code)!;
    throw catalogued(audit.code!, `the node cannot prove who the validators are: ${because}`);
  }
  const views = new Map((await declaredNames(client, { signal })).map((one) => [one.key, one]));
  return validatorsOf({ history: audit.proof! }, trust).flatMap(({ key }) => {
    const view = views.get(key);
    if (view === undefined) {
      output.note(`this node has not received a name for the validator ${key}`);
      return [];
    }
    const { name, url, timeMs, signature } = view;
    const statement = { key: unhex(key)!, name, url, timeMs };
    if (
      !isValidName({ statement, signature: unhex(signature)! }, trust.network, nativeSuite.verify)
    )
      throw malformed(client.url, `the name statement of ${key} is invalid`);
    return [{ key, name, url }];
  });
}

/** A key must be given in full, because an impostor can find a key with the same first digits. */
function chooseNames(
  reviewed: readonly ReviewedName[],
  accept: readonly string[],
): readonly ReviewedName[] {
  const words = accept.map(bareDigits);
  const unknown = words.find((word) => word !== 'new' && !reviewed.some(({ key }) => key === word));
  if (unknown !== undefined)
    throw usageError(
      `${plainText(unknown, 80)} is not the key of a validator that has a name`,
      'Give --accept new, or all 64 digits of a key from the list.',
    );
  return reviewed.filter(
    ({ key, state }) => words.includes(key) || (state === 'new' && words.includes('new')),
  );
}

function nameLines({
  key,
  name,
  url,
  state,
  reason,
  inGenesis,
}: ReviewedName & { readonly inGenesis: boolean }): readonly string[] {
  return [
    `${state.padEnd(10)}${quotedName(name)} ${url}`.trimEnd(),
    `          key ${key}, ${inGenesis ? 'in the genesis' : 'joined later'}`,
    ...(reason === null ? [] : [`          ${reason}`]),
  ];
}
