/** Every lie that a peer can tell a syncing replica without holding the keys of a quorum. */
import { type Hex, hex, sameBytes } from '../../protocol/bytes.ts';
import type { Certificate } from '../../protocol/consensus/message.ts';
import { hash, sha256 } from '../../protocol/crypto/hash.ts';
import { headerHash } from '../../protocol/ledger/header.ts';
import type { SealedBlock, SyncRequest, SyncResponse } from '../../protocol/replica/wire.ts';
import type { ComputedValue, Laboratory } from './lone.ts';
import { simulatedJob } from './network.ts';

/** The true history: final blocks, one per view except for gaps, and their certificates. */
export type Past = {
  readonly made: readonly ComputedValue[];
  readonly finals: readonly Certificate[];
  readonly places: ReadonlyMap<Hex, number>;
  /** A block that the liar signed as leader, and that conflicts with the chain. */
  readonly fork: ComputedValue;
};

export const liarSeat = 3;

/** Builds a few dozen blocks with gaps between their views. Some of the blocks contain jobs. */
export function past(lab: Laboratory, length: number): Past {
  const made: ComputedValue[] = [];
  let view = 0;
  let parent = lab.genesis;
  for (let place = 0; place < length; place++) {
    view += place % 5 === 4 ? 3 : 1;
    const signed = simulatedJob(lab.network, lab.genesis.header, { nonce: BigInt(place + 1) });
    const items = place % 4 === 1 ? ([{ kind: 'job', signed }] as const) : [];
    const block = lab.block(parent, view, { items });
    made.push(block);
    parent = block.chain;
  }
  const fork = lab.block(lab.genesis, lab.viewOf(liarSeat), {
    timeMs: lab.genesis.header.timeMs + 300,
  });
  return {
    made,
    finals: made.map((block) => lab.certificate('final', block.view, block.hash)),
    places: new Map(made.map((block, place) => [hex(block.hash), place])),
    fork,
  };
}

/** The response of an honest peer. */
export function truth({ made, finals, places }: Past, request: SyncRequest): SyncResponse {
  if (request.kind === 'certificates') return { kind: 'certificates', certificates: [] };
  if (request.kind === 'block') {
    const place = places.get(hex(request.hash));
    return { kind: 'block', block: place === undefined ? null : made[place]!.sealed };
  }
  const end = Math.min(request.from - 1 + 8, made.length);
  if (request.from > end) return { kind: 'final', blocks: [], certificate: null };
  const blocks = made.slice(request.from - 1, end).map(({ sealed }) => sealed);
  return { kind: 'final', blocks, certificate: finals[end - 1]! };
}

type Stretch = Extract<SyncResponse, { kind: 'final' }>;
type Lie = (response: Stretch, past: Past, lab: Laboratory) => SyncResponse;

const changed = (
  { blocks, certificate }: Stretch,
  place: number,
  change: (block: SealedBlock) => SealedBlock,
): Stretch => ({
  kind: 'final',
  blocks: blocks.map((block, at) => (at === place ? change(block) : block)),
  certificate,
});
const resealed = (lab: Laboratory, block: SealedBlock, change: object): SealedBlock => {
  const header = { ...block.header, ...change };
  const made = { sealed: block, hash: headerHash(header) } as ComputedValue;
  return lab.resealed(made, change).sealed;
};
const withCertificate = (response: Stretch, change: Partial<Certificate>): Stretch => ({
  ...response,
  certificate: { ...response.certificate!, ...change },
});
const junk = sha256(Uint8Array.of(7));

/** The false responses to a request for a range of final blocks, by name. */
export const stretchLies: Readonly<Record<string, Lie>> = {
  'another network': (response, _, lab) =>
    changed(response, 0, (block) => resealed(lab, block, { network: junk })),
  'blocks in another order': ({ blocks, certificate }) => ({
    kind: 'final',
    blocks: [...blocks].reverse(),
    certificate,
  }),
  'the first block missing': ({ blocks, certificate }) => ({
    kind: 'final',
    blocks: blocks.slice(1),
    certificate,
  }),
  'one in the middle missing': ({ blocks, certificate }) => ({
    kind: 'final',
    blocks: blocks.filter((_, place) => place !== blocks.length >> 1),
    certificate,
  }),
  'no bodies': ({ blocks, certificate }) => ({
    kind: 'final',
    blocks: blocks.map((block) => ({ ...block, items: [] })),
    certificate,
  }),
  'bodies of other blocks': ({ blocks, certificate }, { made }) => ({
    kind: 'final',
    blocks: blocks.map((block, place) => ({
      ...block,
      items: made[(place + 5) % made.length]!.sealed.items,
    })),
    certificate,
  }),
  'junk for bodies': ({ blocks, certificate }) => ({
    kind: 'final',
    blocks: blocks.map((block) => ({ ...block, items: [junk, new Uint8Array(0)] })),
    certificate,
  }),
  'wrong signatures of leaders': (response) =>
    changed(response, 0, (block) => ({ ...block, signature: new Uint8Array(64) })),
  'a certificate of q - 1': (response) => {
    const { seats, signatures } = response.certificate!;
    return withCertificate(response, { seats: seats.slice(1), signatures: signatures.slice(1) });
  },
  'one seat twice': (response) => {
    const { seats, signatures } = response.certificate!;
    const twice = [seats[0]!, ...seats.slice(0, -1)];
    return withCertificate(response, {
      seats: twice,
      signatures: [signatures[0]!, ...signatures.slice(0, -1)],
    });
  },
  'a certificate of another view': (response) =>
    withCertificate(response, { view: response.certificate!.view + 1 }),
  'a certificate of the far future': (response) => withCertificate(response, { view: 2 ** 40 }),
  'a certificate of another epoch': (response) => withCertificate(response, { epoch: 1 }),
  'a certificate of another block': (response, { finals }) => ({
    ...response,
    certificate: finals[0]!,
  }),
  'a Notar certificate': (response, _, { certificate }) => {
    const { view, block } = response.certificate!;
    return { ...response, certificate: certificate('notar', view, block) };
  },
  'a Notar certificate that is called Final': (response, _, { certificate }) => {
    const { view, block } = response.certificate!;
    return withCertificate(response, { signatures: certificate('notar', view, block).signatures });
  },
  'no certificate': (response) => ({ ...response, certificate: null }),
  'a last block that is not certified': ({ blocks, certificate }, { made }) => {
    const next = made[blocks.at(-1)!.header.height];
    return {
      kind: 'final',
      blocks: [...blocks, next?.sealed ?? blocks.at(-1)!],
      certificate,
    };
  },
  'a fork that the liar alone signed': (_, { fork }, { certificate }) => ({
    kind: 'final',
    blocks: [fork.sealed],
    certificate: certificate('final', fork.view, fork.hash, [liarSeat, liarSeat, liarSeat]),
  }),
  'a fork below a certificate with two honest words': (_, { fork, finals }, { vote }) => {
    const own = vote(liarSeat, 'final', fork.view, fork.hash).signature;
    const { seats, signatures } = finals[0]!;
    const mixed = { seats, signatures: [...signatures.slice(0, -1), own] };
    const subject = { kind: 'final', epoch: 0, view: fork.view, block: fork.hash } as const;
    return { kind: 'final', blocks: [fork.sealed], certificate: { ...subject, ...mixed } };
  },
  'a bent beacon': (response, _, lab) =>
    changed(response, response.blocks.length - 1, (block) =>
      resealed(lab, block, { beacon: junk }),
    ),
  'a bent proof': (response, _, lab) =>
    changed(response, 0, (block) => resealed(lab, block, { vrfProof: new Uint8Array(80) })),
  'another state root': (response, _, lab) =>
    changed(response, response.blocks.length - 1, (block) =>
      resealed(lab, block, { stateRoot: hash('dev', 'another', block.header.stateRoot) }),
    ),
  'an enormous one': ({ blocks, certificate }) => ({
    kind: 'final',
    blocks: Array.from({ length: 1_024 }, (_, place) => blocks[place % blocks.length]!),
    certificate,
  }),
  'what is final already': (_, { made, finals }) => ({
    kind: 'final',
    blocks: [made[0]!.sealed],
    certificate: finals[0]!,
  }),
  'nothing at all': () => ({ kind: 'final', blocks: [], certificate: null }),
  'a single block, to be slow': ({ blocks }, { finals, places }) => {
    const [block] = blocks;
    return {
      kind: 'final',
      blocks: [block!],
      certificate: finals[places.get(hex(headerHash(block!.header)))!]!,
    };
  },
  'an answer to another question': (_, { fork }) => ({ kind: 'block', block: fork.sealed }),
};

/** The false responses to a request for one block. */
export const blockLies: Readonly<Record<string, (past: Past, hash: Uint8Array) => SyncResponse>> = {
  'another block': ({ fork }) => ({ kind: 'block', block: fork.sealed }),
  'its header with another body': ({ made }, asked) => {
    const found = made.find((block) => sameBytes(block.hash, asked));
    return {
      kind: 'block',
      block: found === undefined ? null : { ...found.sealed, items: [junk] },
    };
  },
  'its header with a wrong signature': ({ made }, asked) => {
    const found = made.find((block) => sameBytes(block.hash, asked));
    return {
      kind: 'block',
      block: found === undefined ? null : { ...found.sealed, signature: new Uint8Array(64) },
    };
  },
  nothing: () => ({ kind: 'block', block: null }),
  'a stretch': ({ made, finals }) => ({
    kind: 'final',
    blocks: [made[0]!.sealed],
    certificate: finals[0]!,
  }),
};
