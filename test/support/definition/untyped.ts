/** The type of what these tests generate, or get wrong on purpose. */
// biome-ignore lint/suspicious/noExplicitAny: such values have no type that the checker could know.
export type Untyped = any;
