// The module `anwansi:requests` of runtime 1, with checks of its arguments.
import * as first from 'anwansi:requests';
import { optionsOf, taking } from '../arguments.js';

export const isSigned = /* @__PURE__ */ taking(1, 'isSigned', (message) => message?.signed != null);

function runChecked(message, db, context, handle, options) {
  if (options == null) return first.runSigned(message, db, context, handle);
  const passkeys = optionsOf('runSigned', options, ['passkeys']).passkeys ?? undefined;
  // An author who adds `userVerification` must not believe that it is checked.
  optionsOf('passkeys', passkeys, ['relyingParty', 'origins']);
  return first.runSigned(message, db, context, handle, { passkeys });
}

export const runSigned = /* @__PURE__ */ taking(5, 'runSigned', runChecked);
