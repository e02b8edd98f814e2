/** The messages between simulated hosts and the ledger's machines and tables. */

/** A message that a simulated host receives. */
export type HostMessage = {
  readonly from: string;
  readonly method: string;
  readonly value: unknown;
  /** If a machine expects an answer, the name to send `answer` to. */
  readonly reply?: string;
};

/** The response of a simulated machine to a message. */
export type MachineAnswer = {
  /** The code and detail if the message failed. */
  readonly failure: string | null;
  readonly value: unknown;
};

export type MachineCall = {
  readonly from: string;
  readonly to: string;
  readonly method: string;
  readonly value: unknown;
  readonly tokens?: bigint | undefined;
  readonly budget?: bigint | undefined;
  readonly answered?: ((answer: MachineAnswer) => void) | undefined;
};
