/** Private fields, which have a salted hash in place of their value. */
declare module 'anwansi:private' {
  /** A value that is only committed has no `box`. A program can neither read nor check a box. */
  export interface PrivateField {
    readonly hash: string;
    readonly box?: string;
  }

  export function isPrivateField(data: unknown): data is PrivateField;

  /**
   * Whether an opening discloses the private field `stored`. A malformed opening gives false.
   * An opening in a message is public forever, even if the message is refused.
   * @param place - Where the program has stored the field. Never take it from the opening.
   */
  export function checkOpening(
    place: { readonly table: string; readonly key: string; readonly field: string },
    stored: unknown,
    opening: unknown,
  ): opening is { readonly value: unknown };
}
