/** Generates machine programs from a seed: lists of random instructions that act on capabilities. */
import { chance } from '../../simulation/random.ts';
import type { Step } from './world.ts';

const instructions = [
  ...['send', 'send', 'send', 'send', 'send', 'pass', 'pass', 'narrow', 'make'],
  ...['drop', 'double', 'revoke', 'fail'],
] as const;
const failures = ['trap', 'out-of-fuel', { refuse: 'no' }, { need: [] }, { writes: 1 }] as const;
/** The maximum number of copies that a program keeps in one entry, so that values stay within limits. */
const keptCopyCountMax = 8;

/**
 * Returns a pure step function. It takes the capabilities of the message and of one entry, runs its
 * instructions on them, whether the rules allow that or not, and stores the rest. Messages sent with
 * the owner's capability are also appended to the entry `log` and answered, so that a test can see what
 * was applied.
 */
export function randomStep(seed: number): Step {
  const own = chance(seed, 'program');
  const slots = 1 + own.below(3);
  const program = Array.from({ length: 4 + own.below(8) }, () => {
    const name = instructions[own.below(instructions.length)]!;
    const isFault = ['drop', 'double', 'fail'].includes(name);
    return { name, often: 1 + own.below(isFault ? 20 : 50) };
  });
  return ({ timeMs, method, context, value, reply, entries }) => {
    const { below, percent } = chance(seed, `${timeMs} ${method} ${value.text}`);
    const any = <T>(some: readonly T[]): T => some[below(some.length)]!;
    const known = new Map(entries);
    const slot = `slot ${below(slots)}`;
    const need = ['log', slot].filter((key) => !known.has(key));
    if (need.length > 0) return { need };
    const isLogged = context === 'owner';
    const hand: { readonly use: string }[] = [
      ...value.capabilities,
      ...(reply === null || isLogged ? [] : [reply]),
      ...(known.get(slot)?.capabilities ?? []),
    ];
    const take = (count: number) => hand.splice(below(hand.length + 1), count);
    const sends: object[] = [];
    const revokes: string[] = [];
    for (const { name, often } of program) {
      if (!percent(often)) continue;
      if (name === 'fail') return any(failures);
      if (name === 'revoke') revokes.push(`tag ${below(4)}`);
      if (name === 'make') {
        const made = {
          context: 'made',
          use: any(['many', 'once', 'linear']),
          tag: `tag ${below(4)}`,
        };
        hand.push(made);
      }
      if (hand.length === 0) continue;
      const one = any(hand);
      if (name === 'drop') take(1);
      if (name === 'double') hand.push(one);
      if (name === 'narrow' && one.use === 'many') {
        const limits = {
          methods: any([null, ['add', 'steal']]),
          expiresMs: any([null, timeMs + 9_000]),
        };
        const copy = { of: one, use: 'many', tag: `tag ${below(4)}`, ...limits };
        hand.push(copy);
      }
      if (name !== 'send' && name !== 'pass') continue;
      if (one.use !== 'many') hand.splice(hand.indexOf(one), 1);
      sends.push({
        ...{ to: one, method: any(['add', 'add', 'add', 'steal']), tokens: any(['0', '0', '2']) },
        value: { text: `${below(1_000)}`, capabilities: name === 'pass' ? take(2) : [] },
        budget: percent(10) ? '30' : '0',
        reply: percent(15) ? take(1)[0] : null,
      });
    }
    const copies = hand.filter(({ use }) => use === 'many').slice(0, keptCopyCountMax);
    const capabilities = [...copies, ...hand.filter(({ use }) => use !== 'many')];
    const writes = [[slot, capabilities.length === 0 ? null : { text: '0', capabilities }]];
    if (isLogged) {
      const log = [...JSON.parse(known.get('log')?.text ?? '[]'), JSON.parse(value.text)];
      writes.push(['log', { text: JSON.stringify(log), capabilities: [] }]);
      sends.push({ to: reply, method: 'answer', value });
    }
    return { writes, sends, revokes };
  };
}
