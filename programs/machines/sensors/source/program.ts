/// <reference path="../../../templates/machine/source/machine.d.ts" />

/** `pay` is for each sensor and cut, `budget` for each job; both come from the machine's tokens. */
type Setup = { compute: Capability; program: string; collection: string; pay: number; budget: number; witnesses: number };
/** The account of each sensor, by the key with which it writes. */
type Sensors = Record<string, Capability>;
type Round = { reply: Capability | null; timeMs: number };

/** A job whose budget ran out never answers: after this time its cut can be named again. */
const roundMsMax = 600_000;
/** Lists that a witness can have named while it waits for the others. Those of 15 fit into one entry. */
const votesMax = 8;

/**
 * Pays the sensors of a collection. When most witnesses name the same list for a cut, a job of
 * programs/machines/sensor-mean computes its mean and who took part. See docs/extras/sensors.md.
 */
export function step(state: State, message: Message): unknown {
  const { method, context, value } = message;
  const [role, ...numbers] = context.split(' ');
  if (role === 'owner' && method === 'setup') return setUp(state, Object(value));
  const setup = state.get<Setup>('setup');
  need(setup !== undefined, 'expected setup from the owner');
  if (role === 'job') return finish(state, setup, message, Number(numbers[0]), Number(numbers[1]));
  if (role === 'witness' && method === 'cut') return vote(state, setup, message, Number(numbers[0]));
  need(role === 'owner' && method === 'enrol', 'expected enrol from the owner, or cut from a witness');
  const sensors = { ...state.get<Sensors>('sensors') };
  for (const [key, account] of Object.entries(Object(value))) {
    need(isId(key) && (account === null || isLasting(state, account)), 'expected enrol {KEY: account or null}');
    if (account === null) delete sensors[key];
    else sensors[key] = account as Capability;
  }
  state.set('sensors', sensors);
  return Object.keys(sensors).length;
}

/** Returns a capability for each witness. */
function setUp(state: State, { compute, program, collection, pay, budget, witnesses }: Record<string, unknown>): Capability[] {
  need(state.get('setup') === undefined, 'it is set up already');
  need(
    isLasting(state, compute) && typeof program === 'string' && isId(collection) && isCount(pay) && isCount(budget),
    'expected setup {compute, program, collection, pay, budget, witnesses}',
  );
  need(isCount(witnesses) && witnesses <= 15, 'expected 1 to 15 witnesses');
  state.set('setup', { compute, program, collection, pay, budget, witnesses });
  return Array.from({ length: witnesses }, (_, at) => state.capability(`witness ${at}`, { methods: ['cut'] }));
}

function vote(state: State, setup: Setup, message: Message, witness: number): unknown {
  const { collection, cut, input, items } = Object(message.value);
  need(collection === setup.collection, 'this is another collection');
  need(isCount(cut) && isCount(items) && typeof input === 'string' && /^b[a-z2-7]{1,80}$/.test(input), 'expected cut {collection, cut, input, items}');
  need(state.get(`paid/${cut}`) === undefined, `cut ${cut} is paid already`);
  const { timeMs } = message;
  need(timeMs >= (state.get<Round>(`round/${cut}`)?.timeMs ?? -Infinity) + roundMsMax, `the job of cut ${cut} is running`);

  const claim = `${cut} ${input} ${items}`;
  const all = state.get<string[][]>('votes') ?? Array.from({ length: setup.witnesses }, (): string[] => []);
  const others = (claims: string[]) => claims.filter((one) => !one.startsWith(`${cut} `));
  all[witness] = [...others(all[witness]), claim].slice(-votesMax);
  const votes = all.filter((claims) => claims.includes(claim)).length;
  const needed = Math.floor(setup.witnesses / 2) + 1;
  if (votes < needed) {
    state.set('votes', all);
    return { votes, needed };
  }
  // Votes are used up: one witness alone cannot have a failing job paid for again and again.
  state.set('votes', all.map(others));
  const parameters = JSON.stringify({ collection, cut, sensors: Object.keys(state.get<Sensors>('sensors') ?? {}) });
  const reply = state.capability(`job ${cut} ${timeMs}`, { use: 'once' });
  setup.compute.send('run', { program: setup.program, input, items, parameters, fuel: 2 ** 26 }, { reply, budget: BigInt(setup.budget) });
  return state.set(`round/${cut}`, { reply: message.takeReply(), timeMs, input });
}

/** All payments and the entry `paid/N` are one step: they happen together, or not at all. */
function finish(state: State, setup: Setup, { method, value }: Message, cut: number, timeMs: number): void {
  const round = state.get<Round & { input: string }>(`round/${cut}`);
  need(round?.timeMs === timeMs, 'this job was given up');
  state.delete(`round/${cut}`);
  if (method !== 'answer') return round.reply?.send(method, value);
  const { mean, count, authors } = value as { mean: number | null; count: number; authors: string[] };
  const sensors = state.get<Sensors>('sensors') ?? {};
  const paid = authors.filter((key) => key in sensors);
  for (const key of paid) sensors[key].send('pay', { cut }, { tokens: BigInt(setup.pay) });
  const outcome = { cut, input: round.input, mean, count, paid: paid.length };
  state.set(`paid/${cut}`, outcome);
  round.reply?.send('answer', outcome);
}

const isId = (text: unknown): boolean => typeof text === 'string' && /^[0-9a-f]{64}$/.test(text);
const isCount = (number: unknown): number is number => Number.isSafeInteger(number) && Number(number) > 0;
const isLasting = (state: State, one: unknown): one is Capability => state.isCapability(one) && one.use === 'many';

function need(isSo: boolean, otherwise: string): asserts isSo {
  if (!isSo) throw new Error(otherwise);
}
