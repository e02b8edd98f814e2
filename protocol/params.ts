/** The limits that all nodes of a network share, with units, and assertions on how they relate. */
import { assert } from './assert.ts';

/** Name and version of the wire protocol. Increase the version whenever an encoding changes. */
export const protocolName = 'anwansi/1';
/** The initial version number of jobs and of the genesis. Later rules also accept higher versions. */
export const protocolVersion = 1;
/** Versions of the rewriter and of the cost table by which programs are metered. */
export const rewriterVersion = 1;
export const costTableVersion = 1;
/**
 * From rules 4 on: the version of jobs that pay for their combines, and the rewriter that they can use.
 */
export const paidJobVersion = 2;
export const largeRewriterVersion = 2;
/** From rules 6 on: the rewriter of tables' programs, which may import a function that reads rows. */
export const tableRewriterVersion = 3;

/** Bytes of a SHA-256 digest, an Ed25519 key, an Ed25519 signature, an ECVRF proof, a CID. */
export const digestBytes = 32;
export const publicKeyBytes = 32;
export const signatureBytes = 64;
export const vrfProofBytes = 80;
export const cidBytes = 36;

/** Minimum and maximum number of seats in an epoch. */
export const seatCountMin = 4;
export const seatCountMax = 4_096;
/** An epoch must span several blocks, so that a seat that is silent in it is noticed. */
export const epochMsMin = 3_000;
/** Largest view, height, epoch, and chain time in milliseconds since 1970. */
export const viewMax = 2 ** 48;
export const heightMax = 2 ** 48;
export const epochMax = 2 ** 32;
export const timeMsMax = 2 ** 48;

/** Maximum items and subtasks of a job, and maximum bytes of its parameters. */
export const itemCountMax = 1_048_576;
export const subtaskCountMax = 65_536;
export const parameterBytesMax = 32_768;
/** Minimum and maximum number of waves of a job. */
export const waveCountMin = 12;
export const waveCountMax = 64;
/** Maximum declared duration of a slow item, in milliseconds. */
export const slowItemMsMax = 10_000;
/** How far ahead the deadline of a job or a transaction may be, in milliseconds. */
export const jobLifeMsMax = 60_000;
/** Maximum fuel that can be encoded, which bounds the total of all items of a job. */
export const fuelMax = 2n ** 63n - 1n;
/** Maximum fuel limits: for one call (an item, a combine or the rendering), and for a whole fold. */
export const fuelCallMax = 2n ** 36n;
export const fuelFoldMax = 2n ** 40n;
/**
 * Maximum time per unit of fuel, in picoseconds. Multiplying subnormal numbers takes up to 35,000 on a
 * busy 2 GHz Xeon.
 */
export const guardPicosecondsPerFuel = 60_000n;
/** Milliseconds that a call may take on top of the time for its fuel, before the host gives up. */
export const guardBaseMs = 5_000;
/** Fuel that a seat is paid per byte of a rewriter 2 program, because the seat has to compile it. */
export const programByteFuel = 64n;
/** Maximum lanes of a job, from rules 4 on: one block draws them all, and one record holds them. */
export const jobLaneCountMax = 256;
/** Maximum number of spare seats of a lane. */
export const spareCountMax = 16;
/** The range of e in the loss 10^-e that a submitter may choose. */
export const lossExponentMin = 1;
export const lossExponentMax = 15;

/** Maximum bytes of a program, a rewriter 2 program, an item, and a value. */
export const programBytesMax = 4 * 1024 * 1024;
export const largeProgramBytesMax = 32 * 1024 * 1024;
export const itemBytesMax = 16 * 1024 * 1024;
export const valueBytesMax = 16 * 1024 * 1024;
/** Target size in bytes when text is split into items; the split is at a line end. */
export const itemBytesTarget = 1024 * 1024;
/** Bytes of one raw block of a blob, and maximum bytes of a blob. */
export const blobBlockBytes = 256 * 1024;
export const blobBytesMax = 1024 * 1024 * 1024;
/** Maximum bytes of a blob that may be sent and stored in a batch with others. */
export const smallBlobBytesMax = 16 * 1024;
/** Maximum bytes of a value that a reveal carries inline. */
export const inlineValueBytesMax = 1_024;
/** Maximum bytes of a value that the ledger itself reads, and of a transaction from version 3 on. */
export const ledgerValueBytesMax = 49_152;
/** Maximum bytes of the values that a receipt carries inline. */
export const receiptValueBytesMax = 256 * 1024 * 1024;

/** Maximum bytes of a gossip message; larger data is sent on request. */
export const gossipBytesMax = 65_536;
/** Maximum items of a block, and maximum bytes of its body. */
export const blockItemCountMax = 4_096;
export const blockBytesMax = 4 * 1024 * 1024;
/** Items that a seat of a later wave must open. */
export const openedItemCount = 4;
/** Jobs that one block may order. */
export const blockJobCountMax = 64;
/** Transactions that one block may order: a seat checks and applies this many in about 20 ms. */
export const blockTransactionCountMax = 64;
/**
 * Maximum nonces that expire in the same second of chain time; a transaction cannot add one beyond this.
 * The next block removes them all at once, which takes about 50 ms.
 */
export const secondNonceCountMax = 1_024;
/** Maximum actions of a transaction. */
export const actionCountMax = 16;
/** Jobs that may be open at once. */
export const openJobCountMax = 4_096;

assert(seatCountMin >= 4, 'three faults of one need four seats');
assert(itemBytesTarget <= itemBytesMax, 'a normal item is an item');
assert(itemBytesMax <= blobBytesMax && valueBytesMax <= blobBytesMax, 'an item is a blob');
assert(inlineValueBytesMax + 4_096 <= gossipBytesMax, 'a reveal fits into a gossip message');
assert(ledgerValueBytesMax + 4_096 <= gossipBytesMax, 'a turn fits into a gossip message');
assert(parameterBytesMax + 4_096 <= gossipBytesMax, 'a job fits into a gossip message');
assert(subtaskCountMax <= itemCountMax, 'a subtask has an item');
assert(BigInt(itemCountMax) * fuelCallMax <= fuelMax, 'the fuel of all items can be written');
assert(fuelCallMax <= fuelFoldMax, 'a fold has fuel for a combine');
assert(gossipBytesMax * 2 <= blockBytesMax, 'a block holds any message');

/** The maximum number of faulty seats with which `n` seats stay safe and live: floor((n - 1) / 3). */
export function faultyMax(n: number): number {
  return Math.floor((n - 1) / 3);
}

/**
 * The fuel limit of a batch of messages to a machine. A turn that has used this much also starts no further
 * batch. The deadlines of all tasks count fuel in this unit.
 */
export const batchFuelMax = 2n ** 27n;

/** The highest limit that a genesis or a motion can put on the total size of all tables. */
export const allTableBytesMax = 2 ** 50;
/** The highest number of a motion on a network's limits. One motion in every block would take centuries. */
export const motionNumberMax = 2 ** 48;
