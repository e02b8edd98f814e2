// The module `anwansi:requests`: runs a request that an end user has signed, at most once.
// docs/reference/signed-requests.md has the format, and node/client/requests/request.ts writes it.
import { checkSurplus, optionsOf, taking } from '../arguments.js';
import { authenticate } from './authenticate.js';

// As in node/client/requests/request.ts.
const markerPrefix = 'signed-request/';
const deadlineDigits = 16;
const lifetimeMsMax = 86_400_000;
const markerKeptMs = 3_600_000;

const runOnce = Symbol.for('anwansi:requests');

export const isSigned = /* @__PURE__ */ taking(1, 'isSigned', (message) => message?.signed != null);

function passkeysOf(options) {
  const passkeys = optionsOf('runSigned', options, ['passkeys']).passkeys ?? undefined;
  // An author who adds `userVerification` must not believe that it is checked.
  if (passkeys !== undefined) optionsOf('passkeys', passkeys, ['relyingParty', 'origins']);
  return passkeys;
}

export function runSigned(message, db, context, handle, options, ...more) {
  if (more.length > 0)
    checkSurplus(5, 'runSigned', [message, db, context, handle, options, ...more]);
  const passkeys = options == null ? undefined : passkeysOf(options);
  if (typeof handle !== 'function' || db?.[runOnce] === undefined)
    throw new TypeError('runSigned needs the three arguments of transact, and then a function');
  const { timeMs, refuse } = context;
  const runtime = db[runOnce]();
  const { id, request } = authenticate(message?.signed, context, passkeys, runtime);
  const { deadlineMs } = request;
  // Markers sort by their deadlines.
  const marker = `${markerPrefix}${('' + deadlineMs).padStart(deadlineDigits, '0')}-${id}`;
  const earlier = db.get(marker);
  if (earlier !== null) runtime.repeat(earlier);
  if (deadlineMs < timeMs - markerKeptMs)
    refuse('the request has expired, but it may have run: its outcome is kept for only an hour');
  if (deadlineMs < timeMs) refuse('the request has expired');
  if (deadlineMs > timeMs + lifetimeMsMax)
    refuse("the request's deadline is more than 24 hours ahead of the chain's time");
  runtime.run(marker, request.signer, () => handle(request));
}
