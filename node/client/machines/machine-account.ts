/** The public interface of an account that works with machines. */

import type { OwnedEntry, Update } from '../../../protocol/machine/value.ts';
import type { ReportedFreshness } from '../../api-schema/schemas.ts';
import type { Adapter } from '../../program/machine.ts';
import type { TransactionRequest } from '../accounts/transaction.ts';
import type { RunOptions } from '../jobs/generator.ts';
import type { AskedAnswer } from './ask.ts';
import type { ListenOptions } from './listen.ts';

export type SendOptions = Pick<RunOptions, 'trust' | 'executor'> & {
  /** Tokens to transfer to the receiver. */
  readonly tokens?: bigint | undefined;
  /** The maximum cost of the message and everything that it triggers. The rest is refunded. */
  readonly budget?: bigint | undefined;
  /** Capabilities that the value may hand over. Default: none, since the JSON may be untrusted. */
  readonly capabilities?: readonly string[] | 'any' | undefined;
  /** Names for the capabilities in the answer. Any further capabilities get numbered names. */
  readonly keep?: readonly string[] | undefined;
  /**
   * Allows a read-only message to be answered without a turn, as `ask` does, using `trust` and
   * `executor`. The state then reflects every answer that this account has received, but may lack writes
   * by others.
   */
  readonly mayAsk?: boolean | undefined;
  /** Called with an answer that needed no turn, including its height and proof. */
  readonly asked?: ((answer: AskedAnswer) => void) | undefined;
};

export type AskOptions = Pick<SendOptions, 'trust' | 'executor' | 'capabilities'>;

export type GiveOptions = {
  readonly methods?: readonly string[] | undefined;
  readonly forMs?: number | undefined;
  /** The receiver is an invitation's temporary account, which needs tokens to forward the capability. */
  readonly isInvitation?: boolean;
};

/**
 * An account that creates machines and sends them messages.
 * Capabilities are referred to by name. Each name is an entry of the account, written in JSON as
 * `{"$capability": NAME}`. The node's responses are not verified. Functions reject with {@link
 * MachineError}, or as `transact` does.
 */
export type MachineAccount = {
  readonly address: Uint8Array;
  readonly entry: (key: string) => Promise<(OwnedEntry & ReportedFreshness) | null>;
  /** The address of the machine that a name stands for. */
  readonly locate: (name: string) => Promise<Uint8Array>;
  /**
   * Creates a machine and saves its capabilities as NAME and NAME.admin. Returns its address in
   * hexadecimal. If an identical earlier call created a machine but missed the answer, that machine is
   * reused.
   */
  readonly create: (
    name: string,
    program: Uint8Array,
    options?: { readonly lossExponent?: number; readonly tokens?: bigint | undefined },
  ) => Promise<string>;
  readonly upgrade: (name: string, program: Uint8Array) => Promise<void>;
  /**
   * Permanently deletes a machine, using NAME.admin. Its tokens and deposits go to this account. Returns
   * the names of the non-copyable capabilities that it held. If interrupted, call it again.
   */
  readonly delete: (name: string) => Promise<readonly string[]>;
  /**
   * Sends a message, and returns the answer once it is final. Messages that are sent at the same time
   * share transactions; each succeeds or fails by itself, and they arrive in any order.
   */
  readonly send: (
    name: string,
    method: string,
    value?: unknown,
    options?: SendOptions,
  ) => Promise<unknown>;
  /** Runs a step locally, on state with audited proofs. It changes nothing and costs nothing. */
  readonly ask: (
    name: string,
    method: string,
    value?: unknown,
    options?: AskOptions,
  ) => Promise<AskedAnswer>;
  /** Saves a capability to this account under a name, unless the name already holds it. */
  readonly endpoint: (name: string) => Promise<void>;
  /** Saves a capability to an endpoint under a name, with JSON that only the adapter can read. */
  readonly seal: (endpoint: string, context: unknown, name: string) => Promise<void>;
  /** Handles and answers an endpoint's messages in order, including any that arrived earlier. */
  readonly listen: (name: string, adapter: Adapter, options?: ListenOptions) => Promise<void>;
  /** Sends another account a revocable copy, or the capability itself if it cannot be copied. */
  readonly give: (name: string, to: Uint8Array, options?: GiveOptions) => Promise<void>;
  /**
   * Returns a secret string that gives the capability to the first account that redeems it. `before`
   * receives the string before anything is sent. Without it, a crash loses a non-copyable capability.
   */
  readonly invite: (
    name: string,
    options?: Omit<GiveOptions, 'isInvitation'> & { readonly before?: (text: string) => void },
  ) => Promise<string>;
  /** Revokes all copies of a capability that were given to an account, and all copies of those. */
  readonly revoke: (name: string, from: Uint8Array) => Promise<void>;
  /** Saves the capabilities of a received or returned entry, and returns their names. */
  readonly accept: (key: string, names?: readonly string[]) => Promise<readonly string[]>;
  /** Redeems an invitation (its string or its keys) once, and saves the capability under a name. */
  readonly redeem: (
    invitation: string | NonNullable<TransactionRequest['keys']>,
    name: string,
  ) => Promise<void>;
  /** Signs any update, and waits until it is final. */
  readonly update: (update: Update) => Promise<void>;
  /** Deletes answers that were read, to reclaim their deposits. Every later transaction does this too. */
  readonly sweep: () => Promise<void>;
};
