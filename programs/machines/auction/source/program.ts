/// <reference path="../../../templates/machine/source/machine.d.ts" />

type Sale = { endMs: number; highest: string };

/**
 * Sells one lot for tokens. The seller and each bid get a linear ticket, by which its holder later claims
 * the lot or the tokens. Nothing is sent unasked, so no bidder can hold up another. An administrator
 * can take everything: bid only where you trust all who hold that capability.
 */
export function step(state: State, message: Message): unknown {
  const { method, context, value, tokens, timeMs } = message;
  const sale = state.get<Sale>('sale');
  const ticket = /^bid (\d+)$/.exec(context)?.[1];
  // Any message that succeeds uses its ticket up.
  need((method === 'claim') === (ticket !== undefined || context === 'seller'), 'claim with a ticket, and do nothing else with it');
  need(tokens === 0n || method === 'bid', 'only a bid takes tokens');
  if (!sale) {
    const { lot, forMs } = Object(value);
    const isSound = lot !== undefined && Number.isSafeInteger(forMs) && forMs > 0;
    need(context === 'owner' && method === 'open' && isSound, 'expected open {lot, forMs} from the owner');
    state.set('lot', lot);
    state.set('sale', { endMs: timeMs + forMs, highest: '0' });
    return state.capability('seller', { use: 'linear' });
  }
  need(value === null, 'expected no value');
  const isOver = timeMs >= sale.endMs;
  if (method === 'tell') return { highest: sale.highest, endMs: sale.endMs };
  if (method === 'bid') {
    need(!isOver, 'the auction is over');
    need(tokens > BigInt(sale.highest), `bid more than ${sale.highest}`);
    state.set('sale', { ...sale, highest: `${tokens}` });
    return state.capability(`bid ${tokens}`, { use: 'linear' });
  }
  need(method === 'claim', 'expected tell, bid or claim');
  const reply = message.takeReply();
  need(reply !== null, 'expected a reply');
  const pay = (amount: string) => reply.send('answer', null, { tokens: BigInt(amount) });
  if (ticket !== undefined && ticket !== sale.highest) return pay(ticket);
  need(isOver, 'the auction is not over');
  if (ticket === undefined && sale.highest !== '0') return pay(sale.highest);
  reply.send('answer', state.get('lot'));
  return state.delete('lot');
}

function need(isSo: boolean, otherwise: string): asserts isSo {
  if (!isSo) throw new Error(otherwise);
}
