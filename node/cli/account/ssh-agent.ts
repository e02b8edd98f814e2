/**
 * Signs for an account with an Ed25519 key that `ssh-agent` holds.
 *
 * A message of the agent protocol (draft-ietf-sshm-ssh-agent) is a type byte and its fields. A *string*
 * is a 32-bit length and that many bytes, and each message is sent as one string.
 */
import { createHash } from 'node:crypto';
import { connect } from 'node:net';
import { hex } from '../../../protocol/bytes.ts';
import { lifeMs } from '../../api-schema/bids.ts';
import { plainText } from '../../base/text.ts';
import type { AccountKeys } from '../../client/accounts/signer.ts';
import { catalogued } from '../connection/transaction.ts';
import { agentPrefix } from '../frame/saved-options.ts';

const messageTypes = { list: 11, listed: 12, sign: 13, signed: 14 } as const;
const keyType = 'ssh-ed25519';
/** OpenSSH's own limit for a message. */
const messageBytesMax = 256 * 1_024;
const windowsPipe = String.raw`\\.\pipe\openssh-ssh-agent`;

type AgentKey = {
  /** The key as the agent encodes it. */
  readonly blob: Buffer;
  readonly type: string;
  readonly publicKey: Uint8Array;
  /** As `ssh-add -l` shows them. */
  readonly fingerprint: string;
  readonly comment: string;
};

/** The address of the user's agent. The agent of Windows has a fixed one, and sets no variable. */
export function agentSocket(
  environment: Readonly<Record<string, string | undefined>>,
  platform: NodeJS.Platform = process.platform,
): string | undefined {
  return environment.SSH_AUTH_SOCK || (platform === 'win32' ? windowsPipe : undefined);
}

/**
 * @param name - The key's comment, fingerprint or public key. Empty for the only Ed25519 key.
 * @throws CliError ACCOUNT_SIGNER_FAILED
 */
export async function agentKeys(name: string, socket: string | undefined): Promise<AccountKeys> {
  const command = socket === windowsPipe ? 'Start-Service ssh-agent' : 'eval "$(ssh-agent)"';
  const start = `Start one with \`${command}\`, and add your key with \`ssh-add\`.`;
  if (!socket) throw unusable('there is no ssh-agent: SSH_AUTH_SOCK is not set', start);
  const held = await listKeys(socket).catch(({ message }: Error) => {
    throw unusable(`cannot list the keys of the ssh-agent at ${socket}: ${message}`, start);
  });
  const { blob, publicKey } = chosenKey(name, held);
  const sign = async (message: Uint8Array): Promise<Uint8Array> => {
    const noFlags = Buffer.alloc(4);
    const reply = await exchange(socket, messageTypes.sign, [
      string(blob),
      string(message),
      noFlags,
    ]);
    if (reply[0] !== messageTypes.signed)
      throw new Error(
        'ssh-agent refused: it is locked, the key is gone, or its use was not confirmed',
      );
    const [typed] = strings(reply.subarray(1), 1);
    return strings(typed!, 2)[1]!;
  };
  return { publicKey, sign };
}

function unusable(message: string, hint: string): Error {
  return catalogued('ACCOUNT_SIGNER_FAILED', message, hint);
}

function chosenKey(name: string, held: readonly AgentKey[]): AgentKey {
  // The protocol does not tell these two cases apart.
  if (held.length === 0)
    throw unusable(
      'ssh-agent has no keys, or is locked',
      'Add a key with `ssh-add`, or unlock the agent with `ssh-add -X`.',
    );
  const exact = held.filter((key) =>
    ['', key.comment, key.fingerprint, hex(key.publicKey)].includes(name),
  );
  const named = exact.length > 0 ? exact : held.filter((key) => isPublicKeyOf(key, name));
  const [only, ...others] = named.filter(({ type }) => type === keyType);
  if (only !== undefined && others.length === 0) return only;
  const choices = held
    .filter(({ type }) => type === keyType)
    .map((key) => `\n--key-file ${agentPrefix}${key.fingerprint}   ${plainText(key.comment, 80)}`);
  const hint =
    choices.length > 0
      ? `Name one of its keys:${choices.join('')}`
      : 'Create a key with `ssh-keygen -t ed25519`, and add it with `ssh-add`.';
  if (only !== undefined) throw unusable(`ssh-agent has ${others.length + 1} keys that fit`, hint);
  if (named[0] === undefined) throw unusable(`ssh-agent has no key ${plainText(name, 100)}`, hint);
  const type = plainText(named[0].type, 80);
  throw unusable(
    `the key in ssh-agent has the type ${type}, and an account needs ${keyType}`,
    hint,
  );
}

/** Accepts hexadecimal, and a line of a `.pub` file or of `authorized_keys`, whatever its comment. */
function isPublicKeyOf({ blob, publicKey }: AgentKey, text: string): boolean {
  const digits = text.trim().toLowerCase().replace(/^0x/, '');
  return digits === hex(publicKey) || text.split(/\s+/).includes(blob.toString('base64'));
}

async function listKeys(socket: string): Promise<readonly AgentKey[]> {
  const reply = await exchange(socket, messageTypes.list, []);
  if (reply[0] !== messageTypes.listed || reply.length < 5) throw new Error('it refused');
  const count = reply.readUInt32BE(1);
  const fields = strings(reply.subarray(5), 2 * count);
  return Array.from({ length: count }, (_, index) => {
    const blob = fields[2 * index]!;
    const [type, publicKey] = strings(blob, 2);
    const digest = createHash('sha256').update(blob).digest('base64');
    return {
      blob,
      type: type!.toString(),
      publicKey: Uint8Array.from(publicKey!),
      fingerprint: `SHA256:${digest.replaceAll('=', '')}`,
      comment: fields[2 * index + 1]!.toString(),
    };
  });
}

/** Each request has its own connection, so concurrent signatures cannot be mixed up. */
async function exchange(path: string, type: number, fields: readonly Buffer[]): Promise<Buffer> {
  const socket = connect({ path, timeout: lifeMs });
  socket.on('timeout', () => socket.destroy(new Error(`no answer in ${lifeMs / 1_000} s`)));
  socket.write(string(Buffer.concat([Buffer.of(type), ...fields])));
  let received = Buffer.alloc(0);
  // Leaving the loop closes the socket.
  for await (const chunk of socket) {
    received = Buffer.concat([received, chunk]);
    if (received.length < 4) continue;
    const length = received.readUInt32BE();
    if (length > messageBytesMax) throw new Error('the reply is too long');
    if (received.length >= 4 + length) return received.subarray(4, 4 + length);
  }
  throw new Error('ssh-agent closed the connection');
}

function string(bytes: Uint8Array): Buffer {
  const length = Buffer.alloc(4);
  length.writeUInt32BE(bytes.length);
  return Buffer.concat([length, bytes]);
}

/** The first `count` strings in `bytes`. */
function strings(bytes: Buffer, count: number): readonly Buffer[] {
  const found: Buffer[] = [];
  for (let at = 0; found.length < count; ) {
    const end = at + 4 > bytes.length ? Infinity : at + 4 + bytes.readUInt32BE(at);
    if (end > bytes.length) throw new Error('the reply is malformed');
    found.push(bytes.subarray(at + 4, end));
    at = end;
  }
  return found;
}
