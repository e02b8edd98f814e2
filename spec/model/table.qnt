// One table under rules 5: batches, groups of orders and the holders' confirmations. The rules are in
// ../protocol/table.md and ../protocol/orders.md.
//
// There are four seats, K = 1, and seat 0 confirms pages without storing them. A job ends with the correct value or
// with none (lane.qnt). Account 0 owns the table. Fees, limits, edits and shared ownership are not modeled.
module table {
  type Rows = { a: int, b: int }
  // Tags increase in the order of submission. `expected` is a version, or -1.
  type Request = { writer: int, tag: int, message: str, rounds: int, expected: int }
  type Outcome = { request: Request, code: str }
  // `stage` is "idle", the kind of a task, or "storing". `members` is one batch, or the orders of a group. `seatSet`
  // is the set that drew the job or confirmed the pages, and `copies` lists (seat, bucket) for pages really stored.
  type Run = { stage: str, isGroup: bool, isOrdered: bool, members: List[Outcome], round: int, rows: Rows,
               isCanceled: bool, seatSet: int, confirmed: Set[int], copies: Set[(int, int)] }
  // `applied` lists the successful requests since the last deletion. It and `isDurable` serve only the invariants.
  type Table = { version: int, rows: Rows, isDeleted: bool, isPublic: bool, seatSet: int, batches: List[Request],
                 orders: List[Request], running: Run, records: List[{ tag: int, version: int, code: str }],
                 outcomes: List[Outcome], admitted: int, answers: List[str], applied: List[Request], isDurable: bool }
  type Change = { kind: str, request: Request }

  pure val K = 1
  pure val SEATS = 0.to(3)
  pure val BUCKETS = 0.to(3)
  pure def holders(bucket: int, seatSet: int): Set[int] = SEATS.exclude(Set((bucket + seatSet) % 4))  // Z21
  pure val EMPTY = { a: 0, b: 0 }
  pure val IDLE: Run = { stage: "idle", isGroup: false, isOrdered: false, members: [], round: 0, rows: EMPTY,
                         isCanceled: false, seatSet: 0, confirmed: Set(), copies: Set() }
  pure def has(list: List[a], test: a => bool): bool = list.select(test).length() > 0
  pure def each(list: List[a], f: a => b): List[b] = list.foldl([], (made, x) => made.append(f(x)))
  pure def coded(requests: List[Request], code: str): List[Outcome] = requests.each(r => { request: r, code: code })

  // The program. A payment debits row a in round 1, if it can, and credits row b in round 2. Row b refuses a "bounce".
  // The code "" means that another round follows.
  pure def runRound(rows: Rows, r: Request, round: int): { rows: Rows, code: str } =
    val amount = if (r.message == "pay") 10 else 13
    if (r.message == "deposit") { rows: { ...rows, a: rows.a + 20 }, code: "done" }
    else if (round == 1 and rows.a < amount) { rows: rows, code: "done" }
    else if (round == 1) { rows: { ...rows, a: rows.a - amount }, code: if (r.rounds == 1) "TOO_MANY_ROUNDS" else "" }
    else if (r.message == "bounce") { rows: rows, code: "SENT_REFUSED" }                              // Z16
    else { rows: { ...rows, b: rows.b + amount }, code: "done" }
  pure def runAll(rows: Rows, r: Request): { rows: Rows, code: str } =
    val first = rows.runRound(r, 1)
    if (first.code == "") first.rows.runRound(r, 2) else first

  // Starting and ending.
  pure def ready(t: Table): List[Request] =                                                           // Z63
    t.orders.select(o => not(t.batches.has(b => b.writer == o.writer and b.tag < o.tag)))
  pure def start(t: Table, isAfterGroup: bool): Table =                                               // Z37, Z63
    val orders = t.ready()
    if (t.running.stage != "idle") t
    else if (t.batches != [] and (orders == [] or (isAfterGroup and not(orders.has(o => o.writer == t.batches[0].writer)))))
      { ...t, batches: t.batches.tail(), running: { ...IDLE, stage: "gather", members: [t.batches[0]].coded("done") } }
    else if (orders != []) { ...t, running: { ...IDLE, stage: "group", isGroup: true } } else t

  pure def without(orders: List[Request], ended: List[Request]): List[Request] =                      // Z61
    def isEnded(o) = ended.has(e => e == o)
    def moves(o) = orders.has(other => other.writer == o.writer and isEnded(other))
    orders.select(o => not(moves(o))).concat(orders.select(o => moves(o) and not(isEnded(o))))
  // Ends requests with one record (Z45, Z71). Several orders share a record, which has tag 0.
  pure def record(t: Table, ended: List[Outcome], code: str): Table =
    { ...t, batches: t.batches.select(b => b != ended[0].request), orders: t.orders.without(ended.each(e => e.request)),
      outcomes: t.outcomes.concat(ended),
      records: t.records.append(if (ended.length() > 1) { tag: 0, version: t.version, code: code }
                                else { tag: ended[0].request.tag, version: t.version, code: ended[0].code }) }
  pure def reject(t: Table, r: Request, code: str): Table = t.record([r].coded(code), code)
  pure def advance(t: Table): Table = start({ ...t, running: IDLE }, t.running.isGroup)
  pure def abort(t: Table, code: str): Table =                                                        // Z72
    t.record(t.running.members.each(m => if (code == "ORDERS_FAILED") m else { ...m, code: code }), code).advance()
  pure def complete(t: Table): Table =                                                                // Z45
    val r = t.running
    advance({ ...t.record(r.members, "done"), version: t.version + 1, rows: r.rows,
      applied: t.applied.concat(r.members.select(m => m.code == "done").each(m => m.request)),
      isDurable: r.rows == t.rows or r.copies.filter(c => c._1 != 0).map(c => c._2) == BUCKETS })
  pure def store(t: Table): Table =                                                                   // Z42
    if (t.running.rows == t.rows) t.complete()
    else { ...t, running: { ...t.running, stage: "storing", isOrdered: false, seatSet: t.seatSet } }

  // At the end of a block, the waiting task is ordered as a job (F32).
  pure def mayWrite(t: Table, r: Request): bool = t.isPublic or r.writer == 0                         // Z33
  pure def hasTask(t: Table): bool = not(t.running.isOrdered or Set("idle", "storing").contains(t.running.stage))
  pure def endBlock(t: Table): Table =
    val job = { ...t.running, isOrdered: true, seatSet: t.seatSet }
    def fault(r) = if (t.isDeleted) "DELETED" else if (t.mayWrite(r)) "" else "NOT_WRITER"
    if (not(t.hasTask())) t
    else if (job.isGroup)                                                                             // Z64
      val orders = t.ready()
      val ranked = range(0, orders.length()).foldl([], (list, rank) =>
        list.concat(orders.select(o => orders.select(p => p.writer == o.writer and p.tag < o.tag).length() == rank)))
      val refused = ranked.select(o => fault(o) != "")
      val rest = { ...refused.foldl(t, (u, o) => u.reject(o, fault(o))), orders: t.orders.without(refused) }
      val members = ranked.select(o => fault(o) == "").coded("done")
      if (members == []) rest.advance() else { ...rest, running: { ...job, members: members, rows: t.rows } }
    else if (job.round > 0) { ...t, running: job }
    else                                                                                              // Z40
      val batch = job.members[0].request
      if (fault(batch) != "") t.abort(fault(batch))
      else if (not(Set(-1, t.version).contains(batch.expected))) t.abort("VERSION")
      else { ...t, running: { ...job, rows: t.rows } }

  // The value of a job.
  pure def endBatchJob(t: Table): Table =                                                             // Z41
    val r = { ...t.running, isOrdered: false }
    val value = if (r.round == 0) { rows: r.rows, code: "" } else r.rows.runRound(r.members[0].request, r.round)
    if (r.stage == "step") { ...t, running: { ...r, stage: "gather" } }
    else if (value.code == "") { ...t, running: { ...r, stage: "step", round: r.round + 1, rows: value.rows } }
    else if (value.code == "done") store({ ...t, running: { ...r, rows: value.rows } }) else t.abort(value.code)

  pure def endGroupJob(t: Table, voters: Set[int]): Table =
    val r = t.running.members.foldl({ ...t.running, members: [] }, (g, m) =>                          // Z65
      val value = g.rows.runAll(m.request)
      val isCurrent = m.request.expected == t.version and not(g.members.has(e => e.code == "done"))
      val code = if (m.request.expected == -1 or isCurrent) value.code else "VERSION"
      { ...g, members: g.members.append({ ...m, code: code }), rows: if (code == "done") value.rows else g.rows })
    val remaining = if (r.seatSet == t.seatSet) voters else voters.exclude(Set(3))
    val u = { ...t, running: { ...r, copies: tuples(remaining, BUCKETS) } }                           // B36
    if (t.isDeleted) u.abort("DELETED") else if (r.isCanceled) u.abort("CANCELLED")                   // Z68
    else if (not(r.members.has(m => m.code == "done"))) u.abort("ORDERS_FAILED")
    else if (voters.size() > K and r.seatSet == t.seatSet) u.complete() else u.store()                // Z69

  // Transactions. `answers` has the rejection of each change in the last block, or "".
  pure def answer(t: Table, code: str): Table = { ...t, answers: t.answers.append(code) }
  pure def confirm(t: Table, seat: int, names: str): Table =                                          // Z43
    val r = t.running
    val counted = if (r.seatSet == t.seatSet) r.confirmed else Set()
    val confirmed = counted.union(Set(seat))
    val held = BUCKETS.filter(b => names == "current" and holders(b, t.seatSet).contains(seat))
    val u = { ...t.answer(""), running: { ...r, seatSet: t.seatSet, confirmed: confirmed,
                                         copies: r.copies.union(tuples(Set(seat), held)) } }
    if (t.isDeleted) t.answer("UNKNOWN")
    else if (r.stage != "storing" or names != "current" or counted.contains(seat)) t.answer("NOT_STORING")
    else if (BUCKETS.forall(b => holders(b, t.seatSet).intersect(confirmed).size() > K)) u.complete() else u

  pure def cancel(t: Table, r: Request): Table =                                                      // Z35, Z62
    val u = t.answer("")
    if (t.running.members.has(m => m.request == r))
      if (t.running.isCanceled or t.running.members.length() > 1) t.answer("NOT_WAITING")
      else if (t.running.stage == "group") { ...u, running: { ...t.running, isCanceled: true } }
      else u.abort("CANCELLED")
    else if (t.batches.concat(t.orders).has(other => other == r)) u.reject(r, "CANCELLED") else t.answer("NOT_WAITING")

  pure def change(t: Table, c: Change): Table =
    val u = t.answer("")
    val r = c.request
    if (c.kind == "create")                                                                           // Z31
      if (t.isDeleted and t.running.stage == "idle") { ...u, isDeleted: false, isPublic: true } else t.answer("EXISTS")
    else if (t.isDeleted) t.answer("UNKNOWN")                                                         // Z30
    else if (c.kind == "open" or c.kind == "restrict") { ...u, isPublic: c.kind == "open" }           // Z32
    else if (c.kind == "cancel") t.cancel(r)
    else if (c.kind == "delete")                                                                      // Z36, Z62
      val stopped = if (t.running.stage == "idle" or t.running.isGroup) u else u.abort("DELETED")
      { ...stopped, version: t.version + 1, rows: EMPTY, isDeleted: true, applied: [] }
    else if (not(t.mayWrite(r))) t.answer("NOT_WRITER")
    else if (c.kind == "apply") start({ ...u, admitted: t.admitted + 1, batches: t.batches.append(r) }, false)  // Z34
    else start({ ...u, admitted: t.admitted + 1, orders: t.orders.append(r) }, false)                         // Z60

  var table: Table
  var previous: Table
  var tag: int
  // What the last step did.
  var input: { kind: str, changes: List[Change], seat: int }

  pure val CREATED: Table = { version: 0, rows: EMPTY, isDeleted: false, isPublic: true, seatSet: 0, batches: [],
    orders: [], running: IDLE, records: [], outcomes: [], admitted: 0, answers: [], applied: [], isDurable: true }
  action init = all { table' = CREATED, previous' = CREATED, tag' = 1, input' = { kind: "init", changes: [], seat: 0 } }
  action move(after: Table, kind: str, changes: List[Change], seat: int): bool = all {
    table' = after.endBlock(), previous' = table, tag' = tag + 2, input' = { kind: kind, changes: changes, seat: seat } }

  val now = { ...table, answers: [] }
  val isStoring = table.running.stage == "storing"
  val pending = table.batches.concat(table.orders)
    .concat(if (table.running.isGroup) [] else table.running.members.each(m => m.request))

  // A block has up to two changes. Repeated entries and the rolls of `step` only set probabilities.
  pure val KINDS = ["order", "order", "order", "order", "order", "apply", "apply", "apply", "cancel", "cancel",
                    "cancel", "open", "open", "restrict", "delete", "create", "", "", ""]
  pure val DRAFTS = tuples(KINDS.indices(), 0.to(2), 0.to(3), 0.to(5), 0.to(11))
  def draft(d: (int, int, int, int, int), own: int): Change =
    val kind = if (table.isDeleted and d._2 > 0) "create"
      else if (table.running.isCanceled and d._2 == 0) "cancel" else KINDS[d._1]
    { kind: kind, request: if (kind == "cancel" and pending != []) pending[d._5 % pending.length()]
      else { writer: d._2, tag: own, message: ["deposit", "deposit", "pay", "bounce"][d._3],
             rounds: if (d._4 == 0) 1 else 2, expected: if (d._5 < 2) table.version + d._5 else -1 } }

  action step = {
    nondet roll = 0.to(19).oneOf()
    nondet seat = SEATS.oneOf()
    nondet one = DRAFTS.oneOf()
    nondet two = DRAFTS.oneOf()
    val changes = [draft(one, tag), draft(two, tag + 1)].select(c => c.kind != "")
    val names = if (roll == 7) "otherRoot" else if (roll == 8) "otherSeats" else "current"
    if (roll < 4 or not(isStoring or table.running.isOrdered)) move(changes.foldl(now, change), "changes", changes, 0)
    // Another validator, which has no pages, replaces seat 3.
    else if (roll == 4 or (roll == 5 and table.running.stage == "group"))
      move({ ...now, seatSet: now.seatSet + 1, running: { ...now.running, copies: now.running.copies.filter(c => c._1 != 3) } },
           "replaceSeat", [], 3)
    else if (roll == 6 and isStoring) move(now.abort("NOT_STORED"), "timeout", [], 0)                 // Z46
    else if (isStoring or roll == 7) move(now.confirm(seat, names), names, [], seat)
    else if (roll == 6) move(now.abort("JOB_FAILED"), "failJob", [], 0)                               // Z41, Z68
    else move(if (now.running.isGroup) now.endGroupJob(Set(seat, (seat + 1) % 4)) else now.endBatchJob(), "endJob", [], 0)
  }

  // Invariants.
  // D1, D5: the rows result from running the successful requests whole, one at a time. No other request leaves a trace.
  val serialRows = table.rows == table.applied.foldl(EMPTY, (rows, r) => rows.runAll(r).rows)
  // D1: a writer's batches and orders take effect in the order in which they were submitted.
  val writerOrder = 0.to(2).forall(writer =>
    val own = table.applied.select(r => r.writer == writer)
    own.indices().forall(i => i == 0 or own[i - 1].tag < own[i].tag))
  // D5: each admitted request is pending or has exactly one outcome.
  val oneOutcome = val known = pending.concat(table.outcomes.each(o => o.request))
    known.length() == table.admitted and known.indices().map(i => known[i].tag).size() == table.admitted
  // D6: a version and a record never change, and a deletion is never undone by an earlier request.
  val finalVersions = and {
    table.version > previous.version or (table.version == previous.version and table.rows == previous.rows),
    previous.records.indices().forall(i => table.records[i] == previous.records[i]),
    table.isDeleted implies table.rows == EMPTY }
  // D9: when a version is made, an honest current seat has each of its new pages.
  val durablePages = table.isDurable

  // Witnesses.
  def ended(code: str): bool = table.outcomes.has(o => o.code == code)
  val hasNewRows = table.rows != previous.rows and not(table.isDeleted) and input.kind != "changes"
  val batchOfTwoRounds = hasNewRows and previous.running.round == 2
  val groupAtOnce = hasNewRows and previous.running.stage == "group" and previous.running.members.length() > 1
  val groupConfirmed = hasNewRows and previous.running.isGroup and input.kind == "current"
  val confirmationsRestarted = isStoring and table.running.confirmed.size() < previous.running.confirmed.size()
  val failures = Set("SENT_REFUSED", "CANCELLED", "NOT_STORED").forall(ended)
  val deletedWhileStoring = table.isDeleted and isStoring
  val recreated = previous.isDeleted and not(table.isDeleted)
}
