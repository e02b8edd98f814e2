/** One call of a program by a machine or a table, and its answer. */

/** A call of `anw_render` with this input as its value, and without parameters. */
export type StepRequest = { readonly input: Uint8Array; readonly fuel: bigint };
export type StepReply =
  | { readonly kind: 'ok'; readonly value: Uint8Array; readonly fuel: bigint }
  | { readonly kind: 'failed'; readonly class: string };
