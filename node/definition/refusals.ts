/** The codes with which the library refuses a call, and the text that carries a code. */

export const builtInRefusals = [
  'invalid-input',
  'invalid-row',
  'invalid-request',
  'unknown-operation',
  'no-settings',
  'index-incomplete',
  'not-allowed',
  'row-exists',
  'no-row',
  'id-reused',
  'may-have-run',
] as const;
export type BuiltInRefusal = (typeof builtInRefusals)[number];

export type Refuser = (code: BuiltInRefusal, text?: string) => never;

export function refusalText(code: string, text?: string): string {
  return text === undefined ? code : `${code}: ${text}`;
}

/** Only the refusals of `runSigned` have no code. */
export function readRefusal(text: string): { readonly refusal: string; readonly reason: string } {
  const [, refusal, reason = ''] = /^([\w-]+)(?:: (.*))?$/s.exec(text) ?? [];
  if (refusal !== undefined) return { refusal, reason };
  const isLate = text.startsWith('the request has expired, but it may have run');
  return { refusal: isLate ? 'may-have-run' : 'invalid-request', reason: text };
}
