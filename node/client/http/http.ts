/**
 * The HTTP client of a node, for Node and web pages.
 *
 * `createClient` returns one method for each route. A request passes through three layers:
 *
 * 1. This file and `store-endpoints.ts` turn a method's arguments into a request to one of the routes
 *    that `../../api-schema/routes/` declares.
 * 2. `json-request.ts` sends it and checks the response against the route's schema.
 * 3. `transport.ts` applies timeouts and size limits, and retries after a broken connection.
 *    With several nodes, `node-list.ts` first chooses one.
 */

import {
  type SignedTransaction,
  signedTransactionCodec,
} from '../../../protocol/account/transaction.ts';
import { hex, unhex } from '../../../protocol/bytes.ts';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import { type SignedJob, signedJobCodec } from '../../../protocol/job/job.ts';
import { type Genesis, genesisCodec } from '../../../protocol/ledger/genesis.ts';
import { blobCid, type Cid, formatCid, listBlob } from '../../../protocol/merkle/blob.ts';
import { blobBytesMax, smallBlobBytesMax, valueBytesMax } from '../../../protocol/params.ts';
import { receiptBytesMax } from '../../../protocol/receipt/job/receipt.ts';
import type { SignedNonce } from '../../../protocol/receipt/state/expiry-proof.ts';
import { trustTextLengthMax } from '../../../protocol/receipt/trust/trust.ts';
import type { AdminLogPage } from '../../api-schema/admin-log-view.ts';
import { joinBlobs } from '../../api-schema/blob-set.ts';
import type { DissentView } from '../../api-schema/dissent-view.ts';
import type { DutySummaryView, DutyView } from '../../api-schema/duty-view.ts';
import { type ForgetView, signedReports, signForget } from '../../api-schema/forget-view.ts';
import type { LimitsView } from '../../api-schema/limits-view.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import {
  type AcceptedJob,
  type AccountView,
  type BlobView,
  type BlockView,
  bytesType,
  cborType,
  type EntryView,
  type EpochSeat,
  type EpochView,
  type Finding,
  type HeaderView,
  type Health,
  type HolderView,
  type JobEvent,
  type JobView,
  type MachineView,
  type Peer,
  type StateEntry,
  type Status,
  type TransactionView,
  type TurnView,
  type WaitingView,
} from '../../api-schema/schemas.ts';
import { backgroundCid } from '../../base/background-hash.ts';
import { plainText } from '../../base/text.ts';
import { ClientError, type ClientErrorDetail } from '../../program/error.ts';
import { type AccountKeys, signAs } from '../accounts/signer.ts';
import { checkOptions, type OptionNames } from '../options.ts';
import { type BlobSource, checkedBlob, mismatch, startUpload } from './blob-transfer.ts';
import { ApiError, type ApiErrorDetail, isTransient, malformed } from './error.ts';
import {
  type BlockName,
  call,
  checkedBlock,
  checkedId,
  download,
  type EventOptions,
  jobEvents,
  jsonBytesMax,
  type LatestPage,
  type Page,
  type PageOptions,
  page,
  refuseStrangers,
  requestTo,
  responseOf,
  textOf,
} from './json-request.ts';
import { type LatestReads, latestKey, latestReads, type StaleOptions } from './latest.ts';
import { type ListedNode, listTransport } from './node-list.ts';
import { refusalPreferred, type Submitting, submissionQueue } from './overload.ts';
import {
  type StoreEndpoints,
  storeEndpoints,
  type Uploading,
  uploadHeaders,
} from './store-endpoints.ts';
import {
  type Asking,
  createTransport,
  type Fetch,
  memberKey,
  parseJson,
  type Transport,
  type TransportOptions,
  transportKey,
} from './transport.ts';

export {
  type AcceptedJob,
  type AccountView,
  ApiError,
  type ApiErrorDetail,
  type Asking,
  type BlobSource,
  type BlobView,
  type BlockName,
  type BlockView,
  ClientError,
  type ClientErrorDetail,
  type DissentView,
  type DutySummaryView,
  type DutyView,
  type EntryView,
  type EpochSeat,
  type EpochView,
  type EventOptions,
  type Fetch,
  type Finding,
  type HeaderView,
  type Health,
  type HolderView,
  type JobEvent,
  type JobView,
  type LatestPage,
  type MachineView,
  type Page,
  type PageOptions,
  type Peer,
  type StateEntry,
  type Status,
  type TransactionView,
  type TurnView,
  type WaitingView,
};

/** With `ifLacking`, the client first asks whether the node has the bytes, unless they are small. */
type Putting = Uploading & { readonly ifLacking?: boolean };

/** `keep` exempts the blob from `forget` and from the node's retention time. */
type PuttingOne = Putting & { readonly keep?: boolean };

/** The options of {@link createClient}. */
export type ClientOptions = TransportOptions & StaleOptions;

/** The options of {@link createClient} for several nodes of one network, in the order of your preference. */
export type NodeListOptions = Omit<ClientOptions, keyof ListedNode> & {
  readonly nodes: readonly ListedNode[];
};

/**
 * A client for a node's HTTP API. Every response is checked against its schema, and blobs against their
 * content id. What the node reports about jobs is not verified: only a receipt is proof.
 *
 * Methods reject with {@link ApiError} if the node refuses a request with a reason, with {@link
 * ClientError} if the server is unreachable or is not a node, and with a signal's reason.
 */
export type Client = StoreEndpoints & {
  readonly url: string;
  readonly status: (asking?: Asking) => Promise<Status>;
  /** The current and upcoming seats, with their owners and bonds. */
  readonly epoch: (asking?: Asking) => Promise<EpochView>;
  /** The limits that the owners can change, and their open votes. */
  readonly limits: (asking?: Asking) => Promise<LimitsView>;
  /** The motions that have changed the limits, newest first. They are not verified. */
  readonly limitChanges: (options?: PageOptions) => Promise<AdminLogPage>;
  /** Also succeeds if the node is not ready. */
  readonly health: (asking?: Asking) => Promise<Health>;
  readonly genesis: (asking?: Asking) => Promise<Genesis>;
  /** The text of the node's own trust file. */
  readonly trust: (asking?: Asking) => Promise<string>;
  readonly peers: (options?: PageOptions) => Promise<Page<Peer>>;
  /**
   * Submits a job; this is idempotent. Only this node stores the job's name. Waits while the node is
   * overloaded, and fails with JOB_NOT_INCLUDED_IN_TIME if the job expires in the meantime.
   */
  readonly submit: (
    signed: SignedJob,
    asking?: Asking & { readonly name?: string | undefined; readonly places?: Cid | undefined },
  ) => Promise<AcceptedJob>;
  /** Looks up a job by its id of 64 hexadecimal digits. */
  readonly job: (id: string, asking?: Asking) => Promise<JobView>;
  readonly jobs: (options?: PageOptions & { readonly state?: string }) => Promise<Page<JobView>>;
  /** Streams the events of a job until it has ended. Reconnects automatically. */
  readonly events: (id: string, options?: EventOptions) => AsyncIterable<JobEvent>;
  /** The rendered result as reported by the node. To verify it, audit the receipt. */
  readonly result: (id: string, asking?: Asking) => Promise<Uint8Array>;
  readonly receipt: (id: string, asking?: Asking) => Promise<Uint8Array>;
  /** The value of a subtask that holds output files, by its SHA-256 in the receipt. Not checked. */
  readonly output: (id: string, hash: string, asking?: Asking) => Promise<Uint8Array>;
  /** Whether the node keeps the output files of a job, which every supported release does. */
  readonly keepsOutputs: (asking?: Asking) => Promise<boolean>;
  /** Bytes per second at which the node can send an input to each seat; null if unknown. */
  readonly uplink?: (inputBytes: number, asking?: Asking) => Promise<number | null>;
  /** Stops the node from announcing the job. The job may still be ordered. */
  readonly cancel: (id: string, asking?: Asking) => Promise<void>;
  /** Asks all nodes to delete the data of jobs. `keys` are those of their submitter. */
  readonly forget: (
    ids: readonly string[],
    options: Asking & { readonly keys: AccountKeys; readonly network: Uint8Array },
  ) => Promise<ForgetView>;
  /** Looks up an account and its balance by public key (not verified). */
  readonly account: (key: Uint8Array, asking?: Asking) => Promise<AccountView>;
  /** Lists machines by address (not verified). */
  readonly machines: (options?: PageOptions) => Promise<LatestPage<MachineView>>;
  readonly machine: (address: Uint8Array, asking?: Asking) => Promise<MachineView>;
  /** Entries with a capability to use or administer a machine. */
  readonly holders: (address: Uint8Array, options?: PageOptions) => Promise<LatestPage<HolderView>>;
  /** What the administrators of a machine did, newest first. It is not verified. */
  readonly machineChanges: (address: Uint8Array, options?: PageOptions) => Promise<AdminLogPage>;
  /** Batches in the inbox of a machine. */
  readonly waiting: (
    address: Uint8Array,
    options?: PageOptions,
  ) => Promise<LatestPage<WaitingView>>;
  /** The turns of a machine, newest first. */
  readonly turns: (address: Uint8Array, options?: PageOptions) => Promise<LatestPage<TurnView>>;
  /** Entries of an account or machine; optionally by the prefix of their key. */
  readonly entries: (
    address: Uint8Array,
    options?: PageOptions & { readonly prefix?: string },
  ) => Promise<LatestPage<EntryView>>;
  /** Messages to an account, oldest first. If there are none, the node may wait `waitMs` for one. */
  readonly inbox: (
    address: Uint8Array,
    options?: PageOptions & {
      readonly context?: string;
      readonly from?: string;
      readonly waitMs?: number;
    },
  ) => Promise<LatestPage<EntryView>>;
  /** Submits a transaction; this is idempotent. Waits under overload, as `submit` does. */
  readonly submitTransaction: (
    signed: SignedTransaction,
    asking?: Submitting,
  ) => Promise<TransactionView>;
  /** The status of a transaction, by its id of 64 hexadecimal digits. */
  readonly transaction: (id: string, asking?: Asking) => Promise<TransactionView>;
  /** The node's proof of whether a nonce was used before its deadline. Not checked. */
  readonly expiryProof?: (signed: SignedNonce, asking?: Asking) => Promise<Uint8Array>;
  /** Uploads bytes or a stream. A stream is read once and never fully buffered. */
  readonly putBlob: (source: BlobSource, asking?: PuttingOne) => Promise<Cid>;
  /** Uploads many blobs of at most 16 KiB each, in one request if the node supports that. */
  readonly putBlobs: (blobs: readonly Uint8Array[], asking?: Putting) => Promise<readonly Cid[]>;
  readonly putList: (entries: readonly Uint8Array[], asking?: Putting) => Promise<Cid>;
  /** Whether the node has a blob or list. */
  readonly hasBlob: (cid: Cid, asking?: Asking) => Promise<boolean>;
  /**
   * Streams a blob or list. The last chunk is held back until the whole content matches the id, so the
   * bytes are verified only if you read to the end.
   * @throws ClientError CLIENT_BLOB_MISMATCH
   */
  readonly getBlob: (cid: Cid, asking?: Asking) => AsyncIterable<Uint8Array>;
  readonly block: (name: BlockName, asking?: Asking) => Promise<BlockView>;
  /** Final blocks, highest first. The cursor is the height to start from. */
  readonly blocks: (options?: PageOptions) => Promise<Page<BlockView>>;
  readonly header: (name: BlockName, asking?: Asking) => Promise<HeaderView>;
  /** The state value under a key (not verified). */
  readonly state: (key: Uint8Array, asking?: Asking) => Promise<StateEntry>;
  /** The node's proof of what the state holds under a key. */
  readonly stateProof: (key: Uint8Array, asking?: Asking) => Promise<Uint8Array>;
  /** The response to an encoded request for a piece of a snapshot. */
  readonly snapshot: (request: Uint8Array, asking?: Asking) => Promise<Uint8Array>;
  readonly duties: (options?: PageOptions) => Promise<Page<DutyView>>;
  readonly dutySummary: (asking?: Asking) => Promise<DutySummaryView>;
  /** How often seats and programs have dissented (not verified). `program` is a content id. */
  readonly dissent: (asking?: Asking & { readonly program?: string }) => Promise<DissentView>;
};

const clientOptionNames: OptionNames<ClientOptions & NodeListOptions> = {
  nodes: true,
  url: true,
  token: true,
  allowHttpToken: true,
  fetch: true,
  answerMs: true,
  retries: true,
  pauseMs: true,
  maxAgeMs: true,
  onStale: true,
};

const proofBytesMax = 16 * 1024 * 1024;
/** Long, because the node gathers a receipt from its peers before it responds. */
const receiptAnswerMs = 120_000;

function transportFor({
  url,
  token,
  nodes,
  ...shared
}: Partial<ClientOptions & NodeListOptions>): Transport {
  if (nodes === undefined && !Array.isArray(url))
    return createTransport({ ...shared, url: url!, token });
  const isList =
    Array.isArray(nodes) && nodes.length > 0 && nodes.every((one) => typeof one?.url === 'string');
  if (isList && url === undefined && token === undefined) return listTransport(nodes, shared);
  const reason = 'write { nodes: [{ url, token }, …] }, without a shared url or token';
  throw new ClientError({ code: 'CLIENT_URL', url: 'this list', reason });
}

/**
 * Creates a client for one node, or for several that replace each other. It connects only on the first request.
 * @throws ClientError CLIENT_URL, CLIENT_HTTP_TOKEN
 * @example
 * ```ts
 * import { createClient } from 'anwansi/client';
 *
 * const local = createClient({ url: 'http://127.0.0.1:26922' }); // the node of `anwansi dev`
 * const withFailover = createClient({
 *   nodes: [{ url: 'https://a.example.com' }, { url: 'https://b.example.com' }],
 * });
 * ```
 */
export function createClient(options: ClientOptions | NodeListOptions): Client {
  checkOptions('createClient', options, clientOptionNames);
  return clientOn(transportFor(options), options);
}

function clientOn(
  transport: Transport,
  options: Pick<ClientOptions, 'answerMs' | keyof StaleOptions>,
): Client {
  const idleMs = options.answerMs ?? 60_000;
  const stores = storeEndpoints(transport);
  const chain = chainEndpoints(transport);
  const latest = latestReads(transport, chain.status, options);
  const memberClient = (member: Transport): Client => clientOn(member, options);
  return {
    url: transport.url,
    // A spread, because these keys are not part of the public type.
    ...{ [transportKey]: transport, [latestKey]: latest, [memberKey]: memberClient },
    ...stores,
    ...chain,
    status: (asking) => chain.status(asking).then(latest.noteStatus),
    state: (key, asking) => latest.reported(chain.state(key, asking), asking),
    ...jobEndpoints(transport),
    ...accountEndpoints(transport, latest),
    ...blobEndpoints(transport, idleMs, stores),
  };
}

const byId = (id: string) => ({ params: { id: checkedId(id) } });
const byKey = (key: Uint8Array) => ({ params: { key: hex(key) } });
const byAddress = (address: Uint8Array) => ({ params: { address: hex(address) } });
const byCid = (cid: Cid) => ({ params: { cid: formatCid(cid) } });

function chainEndpoints(transport: Transport) {
  const { url } = transport;
  return {
    status: (asking) => call(transport, routes.status, {}, asking, refuseStrangers),
    epoch: (asking) => call(transport, routes.epoch, {}, asking),
    limits: (asking) => call(transport, routes.limits, {}, asking),
    limitChanges: (options) => page(transport, routes.limitChanges, {}, options),
    // A node that is not ready responds with status 503 and the same document.
    health: (asking) => call(transport, routes.health, { expected: 503 }, asking),
    genesis: async (asking) => {
      const bytes = await download(transport, routes.genesis, {}, genesisCodec.bytesMax, asking);
      const genesis = tryDecode(genesisCodec, bytes);
      if (genesis === null) throw malformed(url, 'its genesis cannot be decoded');
      return genesis;
    },
    trust: async (asking) =>
      textOf(await download(transport, routes.trust, {}, trustTextLengthMax, asking), url),
    peers: (options) => page(transport, routes.peers, {}, options),
    duties: (options) => page(transport, routes.duties, {}, options),
    dutySummary: (asking) => call(transport, routes.dutySummary, {}, asking),
    dissent: ({ program, ...asking } = {}) =>
      call(transport, routes.dissent, { query: { program } }, asking),
    block: (name, asking) =>
      call(transport, routes.block, { params: { block: checkedBlock(name) } }, asking),
    blocks: ({ cursor: from, ...options } = {}) =>
      page(transport, routes.blocks, { query: { from } }, options),
    header: (name, asking) =>
      call(transport, routes.header, { params: { block: checkedBlock(name) } }, asking),
    state: (key, asking) => call(transport, routes.state, byKey(key), asking),
    snapshot: (request, asking) =>
      download(
        transport,
        routes.snapshot,
        { params: { request: hex(request) } },
        valueBytesMax,
        asking,
      ),
    stateProof: (key, asking) => {
      const request = { ...byKey(key), query: { proof: true } };
      return download(transport, routes.state, request, proofBytesMax, asking);
    },
  } satisfies Partial<Client>;
}

function jobEndpoints(transport: Transport) {
  const slow = { answerMs: receiptAnswerMs };
  const inTurn = submissionQueue();
  return {
    submit: async (signed, { name, places, ...asking } = {}) => {
      const headers = {
        ...refusalPreferred,
        ...(name === undefined ? {} : { 'job-name': encodeURIComponent(name) }),
        ...(places === undefined ? {} : { 'job-places': formatCid(places) }),
      };
      const body = signedJobCodec.encode(signed);
      return inTurn(() => call(transport, routes.submitJob, { headers, body }, asking), asking);
    },
    job: (id, asking) => call(transport, routes.job, byId(id), asking),
    jobs: (options) => page(transport, routes.jobs, { query: { state: options?.state } }, options),
    events: (id, options = {}) => jobEvents(transport, checkedId(id), options),
    result: (id, asking) =>
      download(transport, routes.jobResult, { ...byId(id), ...slow }, receiptBytesMax, asking),
    receipt: (id, asking) =>
      download(transport, routes.jobReceipt, { ...byId(id), ...slow }, receiptBytesMax, asking),
    output: (id, hash, asking) => {
      const params = { id: checkedId(id), hash: checkedId(hash) };
      return download(transport, routes.jobOutput, { params, ...slow }, valueBytesMax, asking);
    },
    uplink: async (bytes, asking) =>
      (await call(transport, routes.measureUplink, { query: { bytes } }, asking)).bytesPerSecond,
    keepsOutputs: async (asking) => (await call(transport, routes.outputSupport, {}, asking)).kept,
    forget: async (ids, { keys, network, ...asking }) => {
      const body = await signForget(
        ids.map((id) => unhex(checkedId(id))!),
        { publicKey: keys.publicKey, sign: (message) => signAs(keys, message, asking.signal) },
        network,
      );
      return signedReports(
        await call(transport, routes.forgetJobs, { body, ...slow }, asking),
        body,
        network,
      );
    },
    cancel: async (id, asking) => {
      await download(transport, routes.cancelJob, byId(id), jsonBytesMax, asking);
    },
  } satisfies Partial<Client>;
}

function accountEndpoints(transport: Transport, { reported }: LatestReads) {
  const inTurn = submissionQueue();
  return {
    machines: (options) => reported(page(transport, routes.machines, {}, options), options),
    machine: (address, asking) =>
      reported(call(transport, routes.machine, byAddress(address), asking), asking),
    holders: (address, options) =>
      reported(page(transport, routes.machineHolders, byAddress(address), options), options),
    machineChanges: (address, options) =>
      reported(page(transport, routes.machineChanges, byAddress(address), options), options),
    waiting: (address, options) =>
      reported(page(transport, routes.machineInbox, byAddress(address), options), options),
    turns: (address, options) =>
      reported(page(transport, routes.machineTurns, byAddress(address), options), options),
    entries: (address, { prefix, ...options } = {}) =>
      reported(
        page(transport, routes.accountEntries, { ...byKey(address), query: { prefix } }, options),
        options,
      ),
    inbox: (address, { context, from, waitMs = 0, ...options } = {}) => {
      const query = { context, from, waitMs };
      return reported(
        page(transport, routes.accountInbox, { ...byKey(address), query }, options),
        options,
      );
    },
    account: (key, asking) => reported(call(transport, routes.account, byKey(key), asking), asking),
    submitTransaction: async (signed, asking) => {
      const request = { headers: refusalPreferred, body: signedTransactionCodec.encode(signed) };
      return inTurn(() => call(transport, routes.submitTransaction, request, asking), asking);
    },
    transaction: (id, asking) => call(transport, routes.transaction, byId(id), asking),
    expiryProof: ({ account, nonce, latestMs }, asking) => {
      const params = { key: hex(account), nonce: nonce.toString(16).padStart(16, '0') };
      const request = { params, query: { latestMs } };
      return download(transport, routes.expiryProof, request, proofBytesMax, asking);
    },
  } satisfies Partial<Client>;
}

function blobEndpoints(transport: Transport, idleMs: number, { lacking }: StoreEndpoints) {
  const named = ({ cid: reported }: BlobView, cid: Cid): Cid => {
    if (reported !== formatCid(cid))
      throw mismatch(cid, `${plainText(reported, 80)}, according to the node`);
    return cid;
  };
  /** For each blob, whether it has to be uploaded. */
  const wanted = async (cids: readonly Cid[], bytes: number, putting: Putting | undefined) => {
    const isAsked = putting?.ifLacking === true && bytes > smallBlobBytesMax;
    const missing = isAsked ? await lacking(cids, putting) : cids;
    const names = missing.length === cids.length ? null : new Set(missing.map(hex));
    return cids.map((cid) => names?.has(hex(cid)) ?? true);
  };
  const putBlob: Client['putBlob'] = async (source, { keep, ...asking } = {}) => {
    const headers = { ...uploadHeaders(asking), 'blob-keep': String(keep === true) };
    if (source instanceof Uint8Array) {
      const cid = await backgroundCid(source);
      if (!keep && !(await wanted([cid], source.length, asking))[0]) return cid;
      const put = () => call(transport, routes.putBlob, { body: source, headers }, asking);
      return named(await explained(transport, put, asking), cid);
    }
    const put = () => putStream(transport, source, headers, idleMs, asking);
    const [value, cid] = await explained(transport, put, asking);
    return named(value, cid);
  };
  return {
    putBlob,
    putBlobs: async (all, asking) => {
      const cids = all.map(blobCid);
      const bytes = all.reduce((sum, { length }) => sum + length, 0);
      const isWanted = await wanted(cids, bytes, asking);
      const blobs = all.filter((_, at) => isWanted[at]);
      if (blobs.length === 0 && all.length > 0) return cids;
      const body = joinBlobs(blobs);
      const put = () =>
        call(transport, routes.putBlobSet, { body, headers: uploadHeaders(asking) }, asking);
      named(await explained(transport, put, asking), blobCid(body));
      return cids;
    },
    putList: async (entries, asking) => {
      const { cid, bytes } = listBlob(entries);
      if (!(await wanted([cid], bytes.length, asking))[0]) return cid;
      const request = { contentType: cborType, body: bytes, headers: uploadHeaders(asking) };
      const put = () => call(transport, routes.putList, request, asking);
      return named(await explained(transport, put, asking), cid);
    },
    hasBlob: async (cid, asking) => {
      const open = (node: Transport) =>
        node.open({
          ...requestTo(routes.blob, byCid(cid)),
          method: 'HEAD',
          accept: bytesType,
          expected: 404,
          ...asking,
        });
      const answer = await transport.again(open, asking);
      answer.close();
      return answer.status !== 404;
    },
    getBlob: (cid, asking) => checkedBlob(cid, piecesOf(transport, cid, asking)),
  } satisfies Partial<Client>;
}

/**
 * Runs an upload. A node that rejects an upload midway closes the connection, which can lose its reason.
 * A status request then reveals a refusal that applies to all requests, such as a bad token.
 */
async function explained<T>(
  transport: Transport,
  put: () => Promise<T>,
  asking: Asking | undefined,
): Promise<T> {
  try {
    return await put();
  } catch (error) {
    if (
      !(error instanceof ClientError) ||
      !isTransient(error) ||
      error.code === 'CLIENT_PROXY_BUSY'
    )
      throw error;
    await call(transport, routes.status, {}, asking);
    const reason = 'it is reachable, but closed the connection in the middle of the upload';
    throw new ClientError(
      { code: 'CLIENT_BROKEN_OFF', url: transport.url, reason },
      { cause: error },
    );
  }
}

/** A stream can only be read once, so a failed upload is not retried here. The caller may retry. */
async function putStream(
  transport: Transport,
  source: BlobSource,
  headers: Readonly<Record<string, string>>,
  idleMs: number,
  asking: Asking | undefined,
): Promise<readonly [BlobView, Cid]> {
  const upload = startUpload(source, transport.url, idleMs);
  const signals = [upload.signal, ...(asking?.signal === undefined ? [] : [asking.signal])];
  try {
    const bytes = await transport.bytes(
      {
        ...requestTo(routes.putBlob, { body: upload.body, headers }),
        accept: 'application/json',
        signal: AbortSignal.any(signals),
      },
      jsonBytesMax,
    );
    const cid = upload.cid();
    if (cid === null) throw malformed(transport.url, 'it responded before the upload was complete');
    return [responseOf(routes.putBlob, parseJson(bytes), transport.url), cid];
  } catch (error) {
    throw upload.failure() ?? error;
  } finally {
    upload.end();
  }
}

async function* piecesOf(
  transport: Transport,
  cid: Cid,
  asking: Asking | undefined,
): AsyncGenerator<Uint8Array, void, undefined> {
  const target = requestTo(routes.blob, { ...byCid(cid), query: { fetch: true } });
  const request = { ...target, accept: bytesType, ...asking };
  const answer = await transport.again((node) => node.open(request), asking);
  let bytes = 0;
  for await (const piece of answer.chunks()) {
    bytes += piece.length;
    if (bytes > blobBytesMax)
      throw mismatch(cid, 'a response that exceeds the size limit for a blob');
    yield piece;
  }
}
