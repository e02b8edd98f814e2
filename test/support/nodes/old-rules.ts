/** Creates networks with old rules, which commands continue but no longer create. */
import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { splitClosedMark, withClosedMark } from '../../../node/validator/operator/closed-mark.ts';
import { layDevNetwork } from '../../../node/validator/operator/dev-network.ts';
import { trustOf } from '../../../node/validator/operator/genesis.ts';
import { parametersFor } from '../../../node/validator/runtime/parameters.ts';
import { defaultParameters, genesisCodec } from '../../../protocol/ledger/genesis.ts';

type OldDevNetwork = { readonly rules: number; readonly seats?: number; readonly epochMs?: number };

/** The minimum step that a new network got. Releases before rules 6 refuse a short one. */
function stepOf(version: number, seats: number): number {
  return (version < 6 ? defaultParameters(version) : parametersFor(version, seats)).stepMinMs;
}

/** Writes a development network that `anwansi dev --data-dir ROOT` continues. */
export async function layOldDevNetwork(root: string, options: OldDevNetwork): Promise<void> {
  const parameters = { stepMinMs: stepOf(options.rules, options.seats ?? 4) };
  await layDevNetwork({
    root,
    seats: 4,
    nonce: randomBytes(32),
    apiPort: 0,
    parameters,
    ...options,
  });
}

/** Gives the files that `genesis new` has written into a folder other rules, from 2 on. */
export function rewriteGenesis(folder: string, version: number): void {
  const file = join(folder, 'genesis.cbor');
  const { closed, rest } = splitClosedMark(new Uint8Array(readFileSync(file)));
  const made = genesisCodec.decode(rest);
  const usual = parametersFor(made.version, made.seats.length);
  const stepMinMs = stepOf(version, made.seats.length);
  const isChosen = made.parameters.stepMinMs !== usual.stepMinMs;
  const parameters = isChosen ? made.parameters : { ...made.parameters, stepMinMs };
  const genesis = { ...made, version, parameters };
  writeFileSync(file, withClosedMark(genesisCodec.encode(genesis), closed));
  writeFileSync(join(folder, 'trust.json'), trustOf(genesis));
}
