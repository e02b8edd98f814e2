/**
 * Changes an account or the lifetime of ids. A change keeps its id forever, so that a late repeat cannot
 * undo a newer change.
 *
 * The table's owners can make any change, but only all together. A program does not know how many of them
 * must approve an edit, and fewer than that must not be able to create money.
 */
import { accountFlaw, availableIn } from './accounts.ts';
import { idLifeMsMin, settingsKey, settingsWith } from './ids.ts';
import type { Account, Change, ChangeRequest } from './rows.ts';
import { type Fields, hasOnly, isName, isObject, isWhole } from './validation.ts';

/** As long as an owner's approval of an edit. */
const approvalLifeMs = 7 * 86_400_000;
const writerPattern = /^[0-9a-f]{64}$/;

/** `missing` lists the owners that have yet to send the request. */
type Reply = { state: Change['state']; missing?: string[] };
/** The row that a change writes, and the key that may make the change without the owners, if any. */
type Effect = { key: string; row: unknown; writer: string | null };

export function change(message: unknown, db: Db, context: Transaction): Reply {
  const { key, from, owners, timeMs, refuse } = context;
  const flaw = changeFlaw(message);
  if (flaw !== null) return refuse(flaw);
  const request = message as ChangeRequest;
  const earlier = db.get<Change>(key);
  // Messages and rows both arrive with their fields in canonical order.
  if (earlier !== null && JSON.stringify(earlier.request) !== JSON.stringify(request))
    return refuse('the id was used for another change');
  if (earlier?.state === 'applied') return { state: 'applied' };

  const effect = effectOf(request, db, context);
  const isOwnAccount = effect.writer === from.writer;
  if (!isOwnAccount && !owners.includes(from.writer)) {
    const others = effect.writer === null ? '' : " or the account's writer";
    return refuse(`only the table's owners${others} can do this`);
  }
  const approvals = { ...earlier?.approvals, [from.writer]: timeMs };
  const hasApproved = (owner: string) => timeMs < (approvals[owner] ?? -Infinity) + approvalLifeMs;
  const missing = isOwnAccount ? [] : owners.filter((owner) => !hasApproved(owner));
  const state = missing.length === 0 ? 'applied' : 'pending';
  db.set(key, { request, state, approvals } satisfies Change);
  if (state === 'pending') return { state, missing };
  db.set(effect.key, effect.row);
  return { state };
}

/** Why a message is not a change, or null. */
function changeFlaw(message: unknown): string | null {
  const { kind, account, overdraft, writer, idLifeMs }: Fields = isObject(message) ? message : {};
  const isOfAccount = (...more: string[]) =>
    hasOnly(message, ['kind', 'account', ...more]) && isName(account);
  switch (kind) {
    case 'overdraft':
      if (isOfAccount('overdraft') && isWhole(overdraft)) return null;
      return 'expected only kind, account, and an overdraft from 0 to 10^15';
    case 'handOver':
      if (isOfAccount('writer') && typeof writer === 'string' && writerPattern.test(writer))
        return null;
      return 'expected only kind, account, and a writer of 64 lowercase hexadecimal digits';
    case 'close':
      return isOfAccount() ? null : 'expected only kind and account';
    case 'idLife':
      if (hasOnly(message, ['kind', 'idLifeMs']) && isWhole(idLifeMs, idLifeMsMin)) return null;
      return `expected only kind, and an idLifeMs from ${idLifeMsMin} to 10^15`;
    default:
      return 'expected the kind overdraft, handOver, close or idLife';
  }
}

function effectOf(request: ChangeRequest, db: Db, context: Transaction): Effect {
  if (request.kind === 'idLife')
    return { key: settingsKey, row: settingsWith(request.idLifeMs, db, context), writer: null };
  const refuse = (reason: string): never => context.refuse(`${request.account}: ${reason}`);
  const key = `account/${request.account}`;
  const account = db.get(key) as Account;
  const flaw = accountFlaw(account);
  if (flaw !== null) return refuse(flaw);
  switch (request.kind) {
    case 'overdraft': {
      const row = { ...account, overdraft: request.overdraft };
      return availableIn(row) < 0
        ? refuse('more than this overdraft is in use')
        : { key, row, writer: null };
    }
    case 'handOver': {
      // The owners have granted an overdraft to one key, which cannot pass it on.
      const writer = account.overdraft ? null : account.writer;
      return { key, row: { ...account, writer: request.writer }, writer };
    }
    case 'close':
      if (account.balance !== 0 || account.heldAmount)
        return refuse('the account has a balance or a hold');
      return { key, row: { ...account, closedMs: context.timeMs }, writer: account.writer };
  }
}
