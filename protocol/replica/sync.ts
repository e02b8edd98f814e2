/** Validates the blocks and certificates that peers send on request, and serves the requests of peers. */
import { mark } from '../assert.ts';
import { hex, sameBytes } from '../bytes.ts';
import { type Certificate, certificateId, checkCertificate } from '../consensus/message.ts';
import { headerHash } from '../ledger/header.ts';
import { blockBytesMax } from '../params.ts';
import type { ReplicaState, Wanted } from './state.ts';
import type { ReceivedHeader } from './tree.ts';
import { judgeHeader } from './validate-gossip.ts';
import { certificateBytes, type SealedBlock, type SyncRequest, type SyncResponse } from './wire.ts';

/** The content of a valid response: blocks, parents first, and certificates. */
export type SyncContent = {
  readonly arrivals: readonly ReceivedHeader[];
  readonly certificates: readonly Certificate[];
};

const nothing: SyncContent = { arrivals: [], certificates: [] };

/**
 * Reads a response. Anything that does not match the request is discarded, and the request is retried.
 * @see spec/protocol/replica.md R29, R30, R31
 */
export function readAnswer(
  state: ReplicaState,
  { request, certified }: Wanted,
  response: SyncResponse,
): SyncContent {
  if (request.kind === 'block' && response.kind === 'block') {
    const { block } = response;
    if (block === null || !sameBytes(headerHash(block.header), request.hash)) return nothing;
    if (!isProposed(state, block)) return nothing;
    mark('R29');
    return { arrivals: [arrival(block, certified)], certificates: [] };
  }
  if (request.kind === 'certificates' && response.kind === 'certificates') {
    const ids = new Set(request.ids.map(hex));
    const certificates = response.certificates.filter((one) => ids.has(hex(certificateId(one))));
    mark('R30');
    return { arrivals: [], certificates };
  }
  if (request.kind === 'final' && response.kind === 'final') return readStretch(state, response);
  return nothing;
}

function arrival(block: SealedBlock, sure: boolean): ReceivedHeader {
  return { ...block, rests: [], from: null, sure };
}

function isProposed(state: ReplicaState, { header, signature }: SealedBlock): boolean {
  return judgeHeader(header, signature, state.rules.ledger).verdict === 'accept';
}

/**
 * Reads final blocks that link our last final block to a Final certificate, and records the certificate.
 */
function readStretch(
  state: ReplicaState,
  { blocks, certificate }: Extract<SyncResponse, { kind: 'final' }>,
): SyncContent {
  const { finalRef, rules } = state;
  if (certificate === null || certificate.kind !== 'final' || certificate.view <= finalRef.view)
    return nothing;
  const above = blocks.filter(({ header }) => header.height > finalRef.height);
  let link: Uint8Array = state.final.hash;
  for (const { header } of above) {
    if (!sameBytes(header.parent, link)) return nothing;
    link = headerHash(header);
  }
  if (above.length === 0 || !sameBytes(link, certificate.block)) return nothing;
  if (checkCertificate(certificate, rules.engine) !== null) return nothing;
  if (!above.every((block) => isProposed(state, block))) return nothing;
  mark('R31');
  state.stretch = { id: hex(certificate.block), certificate };
  const arrivals = above.map((block) => ({ ...arrival(block, true), vouched: true }));
  return { arrivals, certificates: [certificate] };
}

// Answer the requests of peers from memory, where possible.

/** A response from the data above the last final block; null if the request needs the disk. */
export function serveFromMemory(state: ReplicaState, request: SyncRequest): SyncResponse | null {
  switch (request.kind) {
    case 'block': {
      const entry = state.tree.get(hex(request.hash));
      if (entry === undefined || entry.items === null) return null;
      mark('R63');
      const { header, signature, items } = entry;
      return { kind: 'block', block: { header, signature, items } };
    }
    case 'certificates': {
      mark('R64');
      const certificates: Certificate[] = [];
      let bytes = 0;
      for (const id of request.ids) {
        const held = state.certificates.get(hex(id));
        if (held === undefined) continue;
        bytes += certificateBytes(held.certificate);
        if (bytes > blockBytesMax) break; // The peer requests the rest again.
        certificates.push(held.certificate);
      }
      return { kind: 'certificates', certificates };
    }
    case 'final':
      if (request.from <= state.final.header.height) return null;
      mark('R65');
      return { kind: 'final', blocks: [], certificate: null };
  }
}
