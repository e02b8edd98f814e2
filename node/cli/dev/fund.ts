/** Keeps tokens in the balance of a development table, so that its scheduled calls and scans run. */
import { featuresOf } from '../../../protocol/versions.ts';
import { wait } from '../../base/async.ts';
import { orderAction, type TableSession } from '../../client/tables/session.ts';
import type { Context } from '../frame/command.ts';
import { printEvent } from './print.ts';

const pollMs = 500;
const retryMs = 10_000;
/** As multiples of the balance that the table's next work needs. */
const balanceFactors = { low: 4n, sent: 40n } as const;

/** From rules 8, this runs until the command ends. */
export async function keepFunded(
  context: Context,
  session: TableSession,
  table: Uint8Array,
): Promise<void> {
  const { output, signal } = context;
  if (!featuresOf((await session.node.status({ signal })).rules).schedule) return;
  for (; ; await wait(pollMs, signal)) {
    // This fails until the table exists.
    const { schedule } = (await session.ask.table(table).catch(() => null)) ?? {};
    const needed = BigInt(schedule?.needed ?? 0);
    if (BigInt(schedule?.balance ?? 0) >= balanceFactors.low * needed) continue;
    const tokens = balanceFactors.sent * needed;
    try {
      await orderAction(session, { kind: 'transfer', to: table, tokens });
      printEvent(context, { event: 'funded', tokens: `${tokens}` }, [
        `sent ${tokens} tokens to the table, which pay for its scheduled calls and scans`,
      ]);
    } catch (error) {
      signal.throwIfAborted();
      output.warn(`the table's schedule may lack tokens: ${(error as Error).message}`);
      await wait(retryMs, signal);
    }
  }
}
