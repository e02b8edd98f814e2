/** Decides what becomes of a command's ticket, and what the user hears about it. */

import { shellWord } from '../../base/text.ts';
import { dataDirectory } from '../connection/data-directory.ts';
import { catalogued } from '../connection/transaction.ts';
import type { Context } from '../frame/command.ts';
import { claimOf } from '../frame/error.ts';
import type { TicketFolder } from './tickets.ts';

export async function ticketsOf(
  context: Context,
  dataDir: string | undefined,
): Promise<TicketFolder> {
  const { ticketFolder } = await import('./tickets.ts');
  return ticketFolder(dataDirectory(context, dataDir), context.output.warn);
}

export type SupervisedTicket = {
  /** `ended`: the write had no effect, or was counted as an approval. */
  state: 'open' | 'applied' | 'ended' | 'blocked';
  /**
   * Call this after printing the outcome of a write that was applied.
   * @param isResumed - Whether an earlier command had applied it.
   * @throws CliError TABLE_TICKET_OLD
   */
  readonly applied: (isResumed: boolean) => void;
};

/**
 * Deletes the ticket only after its outcome has reached the user. Otherwise says how to go on.
 * @param mayBeUnread - Whether a closed pipe counts as that. The next equal command is then not a retry.
 */
export function superviseTicket(
  tickets: TicketFolder,
  { output, afterReport }: Context,
  mayBeUnread = false,
): SupervisedTicket {
  const ticket: SupervisedTicket = {
    state: 'open',
    applied: (isResumed) => {
      if (isResumed && tickets.isOld()) {
        ticket.state = 'blocked';
        throw catalogued(
          'TABLE_TICKET_OLD',
          'this is the outcome of an equal write that was interrupted more than ten minutes ago, so nothing was sent',
          `Delete ${shellWord(tickets.file())}. If you meant a further write, then run the command again.`,
        );
      }
      if (isResumed)
        output.warn(
          'an earlier attempt already applied this write; running the command again will apply it a second time',
        );
      ticket.state = 'applied';
    },
  };
  const advice = (): string | null =>
    tickets.file() === ''
      ? null
      : `Run the same command again with the same data directory. While its ticket ${shellWord(tickets.file())} exists, the write cannot be applied twice.`;
  output.informed(tickets.isOpened);
  output.repeating(() => (ticket.state === 'open' ? advice() : null));
  afterReport(async (isDelivered, isUnread) => {
    const { state } = ticket;
    try {
      if (state === 'open' || state === 'blocked' || tickets.file() === '') return;
      if (isDelivered || (isUnread && mayBeUnread)) await tickets.forget(state === 'applied');
      else output.warn(`the outcome may not have reached you. ${advice()}`);
    } finally {
      await tickets.unlock();
    }
  });
  return ticket;
}

/** An error from before the ticket was read says nothing about an interrupted command. */
export function hadNoEffect(error: unknown, tickets: TicketFolder): boolean {
  return tickets.isOpened() && claimOf(error).mayBeApplied === false;
}
