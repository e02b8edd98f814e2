/** The Final votes for a header, which prove its finality to anyone who knows its seats. */
import { fixedBytes, list, type ShapeOf, struct, uint } from '../codec/schema.ts';
import { type Certificate, checkCertificate, votesOf } from '../consensus/message.ts';
import { quorum } from '../consensus/seats.ts';
import type { Digest } from '../crypto/hash.ts';
import type { CryptoSuite } from '../crypto/suite.ts';
import type { Seat } from '../ledger/genesis.ts';
import { type Header, headerHash } from '../ledger/header.ts';
import { seatCountMax, signatureBytes } from '../params.ts';

const voteShape = struct({ seat: uint(seatCountMax - 1), signature: fixedBytes(signatureBytes) });
/** A certificate without the fields that the header already contains. */
export const finalVotesShape = list(voteShape, quorum(seatCountMax));
export type FinalVotes = ShapeOf<typeof finalVotesShape>;

/** The votes of a certificate, in the form that files store. */
export function finalVotes(certificate: Certificate): FinalVotes {
  return votesOf(certificate).map(({ seat, signature }) => ({ seat, signature }));
}

/** Why these are not the Final votes of a quorum of `seats` for a header; null if they are. */
export function finalVotesFault(
  header: Header,
  votes: FinalVotes,
  seats: readonly Seat[],
  { id, suite }: { readonly id: Digest; readonly suite: CryptoSuite },
): string | null {
  const { epoch, view } = header;
  return checkCertificate(
    {
      kind: 'final',
      epoch,
      view,
      block: headerHash(header),
      seats: votes.map(({ seat }) => seat),
      signatures: votes.map(({ signature }) => signature),
    },
    {
      network: id,
      epoch,
      seats: seats.length,
      verify: (seat, message, signature) =>
        suite.verify(seats[seat]!.publicKey, message, signature),
    },
  );
}
