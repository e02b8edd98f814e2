/** The type of an imported program after bundling. */
declare module '*.wasm' {
  const bytes: Uint8Array;
  export default bytes;
}
