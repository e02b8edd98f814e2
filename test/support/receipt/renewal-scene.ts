/** A network whose seats change twice, and alternative histories that its former seats could sign. */
import { stateKeys } from '../../../protocol/ledger/state.ts';
import { issueReceipt } from '../../../protocol/receipt/job/issue.ts';
import { receiptCodec } from '../../../protocol/receipt/job/receipt.ts';
import { stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import { confirmTrust, renewTrust } from '../../../protocol/receipt/trust/renewal.ts';
import { checkpointOf, devPolicy } from '../../../protocol/receipt/trust/trust.ts';
import { acts, changingGenesis, nextEpoch, order, rekey } from '../ledger/changing-world.ts';
import { devWorld, type LedgerWorld, smallProgram } from '../ledger/world.ts';
import { proofOf } from './state-proof-scene.ts';

const begin = (): LedgerWorld => devWorld(4, 2, changingGenesis(devWorld(4, 2)));
const proof = (world: LedgerWorld) => proofOf(world, stateKeys.epoch());

/** Advances two epochs. If key indexes are given, a seat changes its keys in that time. */
function pass(world: LedgerWorld, ...keys: [from: number, to: number] | []): LedgerWorld {
  if (keys.length === 2) order(world, acts(world, keys[0], rekey(world, ...keys)));
  nextEpoch(world, 4_000);
  nextEpoch(world, 4_000);
  return world;
}

function build() {
  const world = begin();
  const [id] = world.run([world.job(smallProgram)]);
  const receipt = (): Uint8Array => receiptCodec.encode(issueReceipt(world.pieces(id!)));
  const encoded = (one: LedgerWorld): Uint8Array => stateProofCodec.encode(proof(one));
  const first = checkpointOf(world.genesis, devPolicy);
  const [earlyReceipt, earlyProof] = [receipt(), encoded(world)];
  const middle = proof(pass(pass(world, 1, 8)));
  const renewed = confirmTrust(renewTrust(first, middle), middle);
  pass(world, 2, 9);
  const lateReceipt = receipt();
  const lateProof = encoded(world);
  world.block();
  return {
    first,
    /** The trust as renewed at epoch 4, between the two changes. */
    renewed,
    honest: {
      earlyReceipt,
      earlyProof,
      middleProof: stateProofCodec.encode(middle),
      lateReceipt,
      lateProof,
      nextProof: encoded(world),
    },
    forged: {
      nobodyLeft: encoded(pass(begin())),
      anotherCame: encoded(pass(begin(), 1, 20)),
      cameLater: encoded(pass(pass(begin()), 1, 8)),
      oneMoreChange: encoded(pass(pass(begin(), 1, 8), 2, 20)),
    },
  };
}

let built: ReturnType<typeof build> | undefined;
export const renewalScene = (): ReturnType<typeof build> => (built ??= build());
