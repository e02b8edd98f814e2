// The peer of the `definitions` benchmark: a transfer with an id, as a plain `transact`.
const isName = (name) => typeof name === 'string' && name.length <= 64;

export function transact(message, db, { from: { writer }, refuse }) {
  const { input, id, createdMs } = message ?? {};
  const { from, to, cents } = input ?? {};
  const isWhole = Number.isSafeInteger(cents) && cents >= 0 && Number.isInteger(createdMs);
  if (!isName(id) || !isName(from) || !isName(to) || !isWhole) return refuse('invalid input');
  const idKey = `_ids:${writer}/${id}`;
  const request = JSON.stringify([createdMs, input]);
  const earlier = db.get(idKey);
  if (earlier !== null) return earlier.request === request ? earlier.reply : refuse('id reused');
  const payer = db.get(`accounts:${from}`);
  const payee = db.get(`accounts:${to}`);
  if (payer?.writer !== writer || payee === null || from === to || cents > payer.cents)
    return refuse('declined');
  const reply = { left: payer.cents - cents };
  db.set(`accounts:${from}`, { ...payer, cents: reply.left });
  db.set(`accounts:${to}`, { ...payee, cents: payee.cents + cents });
  db.set(idKey, { request, reply });
  return reply;
}
