// One table under rules 6: batches, groups of orders and their halves, conversion, settings, the sweep of outcomes
// and the holders' confirmations. The rules are in ../protocol/table.md, orders.md and trie.md.
//
// There are four seats, K = 1, and seat 0 confirms pages without storing them. A job ends with the correct value or
// with none (lane.qnt). Account 0 owns the table. README.md lists what is not modeled.
module table {
  type Rows = { a: int, b: int }
  // Tags increase in the order of submission. `expected` is a version, or -1. Chain time is counted in periods of 16
  // days, and `period` is that of the first submission.
  type Request = { writer: int, tag: int, message: str, rounds: int, expected: int, period: int }
  // `creation` counts how often the table was created again.
  type Settings = { isPublic: bool, creation: int }
  type Outcome = { request: Request, code: str }
  // `stage` is "idle", the kind of a task, or "storing". `members` is one batch, or the orders of a group. `seatSet`
  // is the set that drew the job or confirmed the pages, and `copies` lists (seat, bucket) for pages really stored.
  type Run = { stage: str, isGroup: bool, isOrdered: bool, members: List[Outcome], round: int, rows: Rows,
               isCanceled: bool, seatSet: int, confirmed: Set[int], copies: Set[(int, int)] }
  // `halves` has the tags of every half so far. `entries` are the ended orders that the state still has, and `removed`
  // is each writer's `removedMs`. `sent` lists the admitted orders, and `applied` the successful requests since the
  // last deletion. The ledger stores neither of them, nor `isDurable` and `isAsNamed`.
  type Table = { version: int, rows: Rows, isDeleted: bool, isPublic: bool, seatSet: int, batches: List[Request],
                 orders: List[Request], running: Run, records: List[{ tag: int, version: int, code: str }],
                 outcomes: List[Outcome], admitted: int, answers: List[str], applied: List[Request], isDurable: bool,
                 format: int, creation: int, isAsNamed: bool, halves: List[Set[int]], period: int, sent: List[Request],
                 entries: List[{ request: Request, period: int }], removed: List[int] }
  // `replaces` has one element, or none in the shorter form of `configure`.
  type Change = { kind: str, request: Request, replaces: List[Settings] }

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
  pure def tags(requests: List[Request]): Set[int] = requests.foldl(Set(), (some, r) => some.union(Set(r.tag)))
  pure def firstHalf(list: List[a]): List[a] = list.slice(0, (list.length() + 1) / 2)
  pure def isConversion(r: Request): bool = r.message == "convert"
  pure def requests(r: Run): List[Request] = r.members.each(m => m.request)

  // The program. A payment debits row a in round 1, if it can, and credits row b in round 2. Row b refuses a "bounce".
  // The code "" means that another round follows. No seat can run the message "unrunnable".
  pure def runRound(rows: Rows, r: Request, round: int): { rows: Rows, code: str } =
    val amount = if (r.message == "pay") 10 else 13
    if (r.isConversion()) { rows: rows, code: "done" }                                                // Z113
    else if (r.message == "deposit") { rows: { ...rows, a: rows.a + 20 }, code: "done" }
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

  pure def halfOf(t: Table, o: Request): int =
    range(0, t.halves.length()).foldl(-1, (last, i) => if (t.halves[i].contains(o.tag)) i else last)
  pure def groupable(t: Table): List[Request] =                                                       // Z169
    val orders = t.ready()
    val others = orders.select(o => t.halfOf(o) != t.halfOf(orders[0]))
    orders.select(o => not(others.has(p => p.writer == o.writer and p.tag <= o.tag)))

  pure def rotated(orders: List[Request], served: List[Request]): List[Request] =                     // Z61
    val moving = served.select(s => orders.has(o => o == s))
    def moves(o) = moving.has(s => s.writer == o.writer)
    orders.select(o => not(moves(o))).concat(orders.select(o => moves(o)))
  pure def without(orders: List[Request], ended: List[Request]): List[Request] =
    orders.rotated(ended).select(o => not(ended.has(e => e == o)))
  // Ends requests with one record (Z45, Z71). Several orders share a record, which has tag 0.
  pure def record(t: Table, ended: List[Outcome], code: str): Table =
    { ...t, batches: t.batches.select(b => b != ended[0].request), orders: t.orders.without(ended.each(e => e.request)),
      outcomes: t.outcomes.concat(ended),
      entries: t.entries.concat(ended.select(e => t.orders.has(o => o == e.request))
        .each(e => { request: e.request, period: t.period })),
      records: t.records.append(if (ended.length() > 1) { tag: 0, version: t.version, code: code }
                                else { tag: ended[0].request.tag, version: t.version, code: ended[0].code }) }
  pure def reject(t: Table, r: Request, code: str): Table = t.record([r].coded(code), code)
  pure def advance(t: Table): Table = start({ ...t, running: IDLE }, t.running.isGroup)
  pure def abort(t: Table, code: str): Table =                                                        // Z72
    t.record(t.running.members.each(m => if (code == "ORDERS_FAILED") m else { ...m, code: code }), code).advance()
  pure def split(t: Table): Table =                                                                   // Z168
    val group = t.running.requests()
    val writers = group.foldl([], (seen, o) => if (seen.has(w => w == o.writer)) seen else seen.append(o.writer))
    val front = if (writers.length() == 1) group.firstHalf()
      else group.select(o => writers.firstHalf().has(w => w == o.writer))
    if (group.length() == 1) t.abort("JOB_FAILED")
    else advance({ ...t, orders: t.orders.rotated(group),
                   halves: t.halves.concat([front.tags(), group.tags().exclude(front.tags())]) })
  pure def converts(t: Table): bool = t.running.members[0].request.isConversion()
  pure def keepsRoot(t: Table): bool = t.running.rows == t.rows and not(t.converts())
  pure def complete(t: Table): Table =                                                                // Z45
    val r = t.running
    advance({ ...t.record(r.members, "done"), version: t.version + 1, rows: r.rows,
      format: if (t.converts()) 2 else t.format,
      applied: t.applied.concat(r.members.select(m => m.code == "done").each(m => m.request)),
      isDurable: t.keepsRoot() or r.copies.filter(c => c._1 != 0).map(c => c._2) == BUCKETS })
  pure def store(t: Table): Table =                                                                   // Z42
    if (t.keepsRoot()) t.complete()
    else { ...t, running: { ...t.running, stage: "storing", isOrdered: false, seatSet: t.seatSet } }

  // At the end of a block, the waiting task is ordered as a job (F32).
  pure def refusal(t: Table, r: Request): str =                                                       // Z33, Z113
    if (r.writer != 0 and (r.isConversion() or not(t.isPublic))) "NOT_WRITER"
    else if (r.isConversion() and t.format == 2) "CONVERTED" else ""
  pure def hasTask(t: Table): bool = not(t.running.isOrdered or Set("idle", "storing").contains(t.running.stage))
  pure def endBlock(t: Table): Table =
    val job = { ...t.running, isOrdered: true, seatSet: t.seatSet }
    def fault(r) = if (t.isDeleted) "DELETED" else t.refusal(r)
    if (not(t.hasTask())) t
    else if (job.isGroup)                                                                             // Z64
      val orders = t.groupable()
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
    val hasParts = r.round == 0 and not(t.converts() and r.rows == EMPTY)                             // Z109
    val value = if (hasParts) { rows: r.rows, code: "" } else r.rows.runRound(r.members[0].request, r.round)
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

  // A jump takes no time from the running transition (L66). A whole pass of the sweep follows it.
  pure def jump(t: Table, periods: int): Table =                                                      // Z167
    val period = t.period + periods
    val old = t.entries.select(e => e.period + 2 <= period)
    { ...t, period: period, entries: t.entries.select(e => not(old.has(o => o == e))),
      removed: old.foldl(t.removed, (times, e) => times.replaceAt(e.request.writer, e.period)) }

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

  pure def settings(t: Table): Settings = { isPublic: t.isPublic, creation: t.creation }
  pure def configure(t: Table, c: Change): Table =                                                    // Z32, Z166
    if (c.replaces.has(named => named != t.settings())) t.answer("SETTINGS_CHANGED")
    else { ...t.answer(""), isPublic: c.kind == "open", isAsNamed: Set([], [t.settings()]).contains(c.replaces) }

  pure def change(t: Table, c: Change): Table =
    val u = t.answer("")
    val r = c.request
    if (c.kind == "create")                                                                           // Z31
      if (t.isDeleted and t.running.stage == "idle") { ...u, isDeleted: false, isPublic: true, creation: t.creation + 1 }
      else t.answer("EXISTS")
    else if (t.isDeleted) t.answer("UNKNOWN")                                                         // Z30
    else if (c.kind == "open" or c.kind == "restrict") t.configure(c)
    else if (c.kind == "cancel") t.cancel(r)
    else if (c.kind == "delete")                                                                      // Z36, Z62
      val stopped = if (t.running.stage == "idle" or t.running.isGroup) u else u.abort("DELETED")
      { ...stopped, version: t.version + 1, rows: EMPTY, isDeleted: true, applied: [], format: 1 }
    else if (t.refusal(r) != "") t.answer(t.refusal(r))
    else if (c.kind != "order") start({ ...u, admitted: t.admitted + 1, batches: t.batches.append(r) }, false)  // Z34
    else if (t.orders.has(o => o == r) or t.entries.has(e => e.request == r)) t.answer("TAG_USED")    // Z60
    else start({ ...u, admitted: t.admitted + 1, orders: t.orders.append(r), sent: t.sent.append(r) }, false)

  var table: Table
  var previous: Table
  var tag: int
  // What the last step did.
  var input: { kind: str, changes: List[Change], seat: int }

  pure val CREATED: Table = { version: 0, rows: EMPTY, isDeleted: false, isPublic: true, seatSet: 0, batches: [],
    orders: [], running: IDLE, records: [], outcomes: [], admitted: 0, answers: [], applied: [], isDurable: true,
    format: 1, creation: 0, isAsNamed: true, halves: [], period: 0, sent: [], entries: [], removed: [-1, -1, -1] }
  action init = all { table' = CREATED, previous' = CREATED, tag' = 1, input' = { kind: "init", changes: [], seat: 0 } }
  action move(after: Table, kind: str, changes: List[Change], seat: int): bool = all {
    table' = after.endBlock(), previous' = table, tag' = tag + 2, input' = { kind: kind, changes: changes, seat: seat } }

  val now = { ...table, answers: [] }
  val isStoring = table.running.stage == "storing"
  val pending = table.batches.concat(table.orders)
    .concat(if (table.running.isGroup) [] else table.running.requests())
  // Z76: a client sends an order again only if `removedMs` shows that its outcome cannot have been removed.
  val repeatable = table.sent.select(o => table.removed[o.writer] < o.period)

  // A block has up to two changes. Repeated entries and the rolls of `step` only set probabilities.
  pure val KINDS = ["order", "order", "order", "order", "order", "order", "order", "repeat", "apply", "apply", "apply",
                    "convert", "cancel", "cancel", "cancel", "open", "open", "restrict", "delete", "create", ""]
  pure val MESSAGES = ["deposit", "deposit", "deposit", "deposit", "pay", "pay", "bounce", "unrunnable"]
  pure val DRAFTS = tuples(KINDS.indices(), 0.to(2), MESSAGES.indices(), 0.to(5), 0.to(11))
  def draft(d: (int, int, int, int, int), own: int): Change =
    val kind = if (table.isDeleted and d._2 > 0) "create"
      else if (table.running.isCanceled and d._2 == 0) "cancel" else KINDS[d._1]
    val fresh = { writer: d._2, tag: own, message: MESSAGES[d._3], rounds: if (d._4 == 0) 1 else 2,
                  expected: if (d._5 < 2) table.version + d._5 else -1, period: table.period }
    val request = if (kind == "cancel" and pending != []) pending[d._5 % pending.length()]
      else if (kind == "repeat" and repeatable != []) repeatable[d._5 % repeatable.length()]
      else if (kind == "convert") { ...fresh, writer: if (d._4 == 0) 1 else 0, message: "convert", expected: -1 }
      else fresh
    val read = { isPublic: table.isPublic != (d._4 == 0), creation: if (d._4 == 1) 0 else table.creation }
    { kind: if (kind == "repeat") "order" else kind, request: request, replaces: if (d._4 == 2) [] else [read] }

  action step = {
    nondet roll = 0.to(20).oneOf()
    nondet seat = SEATS.oneOf()
    nondet one = DRAFTS.oneOf()
    nondet two = DRAFTS.oneOf()
    val changes = [draft(one, tag), draft(two, tag + 1)].select(c => c.kind != "")
    val names = if (roll == 7) "otherRoot" else if (roll == 8) "otherSeats" else "current"
    if (roll == 20 and not(table.hasTask())) move(now.jump(1 + seat % 2), "jump", [], 0)
    else if (roll < 4 or not(isStoring or table.running.isOrdered)) move(changes.foldl(now, change), "changes", changes, 0)
    // Another validator, which has no pages, replaces seat 3.
    else if (roll == 4 or (roll == 5 and table.running.stage == "group"))
      move({ ...now, seatSet: now.seatSet + 1, running: { ...now.running, copies: now.running.copies.filter(c => c._1 != 3) } },
           "replaceSeat", [], 3)
    else if (roll == 6 and isStoring) move(now.abort("NOT_STORED"), "timeout", [], 0)                 // Z46
    else if (isStoring or roll == 7) move(now.confirm(seat, names), names, [], seat)
    else if (roll == 6) move(now.abort("JOB_FAILED"), "failJob", [], 0)                               // Z41, Z68
    else if (table.running.stage != "gather" and table.running.requests().has(r => r.message == "unrunnable"))
      move(now.split(), "unrunnable", [], 0)
    else move(if (now.running.isGroup) now.endGroupJob(Set(seat, (seat + 1) % 4)) else now.endBatchJob(), "endJob", [], 0)
  }

  // Invariants.
  // D1, D5: the rows result from running the successful requests whole, one at a time. No other request leaves a trace.
  val serialRows = table.rows == table.applied.foldl(EMPTY, (rows, r) => rows.runAll(r).rows)
  // D1: a writer's batches and orders start and take effect in the order in which they were submitted.
  val isOvertaking = val running = table.running.requests()
    running.has(r => table.orders.has(o => o.writer == r.writer and o.tag < r.tag and not(running.has(m => m == o))))
  val writerOrder = not(isOvertaking) and 0.to(2).forall(writer =>
    val own = table.applied.select(r => r.writer == writer)
    own.indices().forall(i => i == 0 or own[i - 1].tag < own[i].tag))
  // D5: each admitted request is pending or has exactly one outcome, even if it is sent again after a sweep.
  val oneOutcome = val known = pending.concat(table.outcomes.each(o => o.request))
    known.length() == table.admitted and known.indices().map(i => known[i].tag).size() == table.admitted
  // D6: a version and a record never change, and a deletion is never undone by an earlier request.
  val finalVersions = and {
    table.version > previous.version or (table.version == previous.version and table.rows == previous.rows),
    previous.records.indices().forall(i => table.records[i] == previous.records[i]),
    table.isDeleted implies table.rows == EMPTY }
  // D9: when a version is made, an honest current seat has each of its new pages.
  val durablePages = table.isDurable
  // D5: an order that no seat can run fails no other order.
  val failsAlone = input.kind == "unrunnable" implies
    not(table.outcomes.slice(previous.outcomes.length(), table.outcomes.length())
      .has(o => o.code == "JOB_FAILED" and o.request.message != "unrunnable"))
  // D3: an order of a failed group runs again only with orders of its half, so its groups get smaller.
  val shrinkingGroups = val group = table.running.requests()
    not(group.has(o => table.halfOf(o) >= 0 and not(group.tags().subseteq(table.halves[table.halfOf(o)]))))
  // D2: only a conversion changes the format, and only once. By serialRows, it changes no row.
  val convertedOnce = table.format == 1 + table.applied.select(r => r.isConversion()).length()
  // D14: a change that names settings replaces no others.
  val namedSettings = table.isAsNamed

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
  val halfCompleted = table.applied.has(r => table.halfOf(r) >= 0)
  val splitTwice = table.orders.has(o => table.halves.select(half => half.contains(o.tag)).length() > 1)
  val orderCrossedConversion = previous.format == 1 and table.format == 2 and table.orders != [] and table.rows != EMPTY
  val sweptWhileRunning = table.entries.length() < previous.entries.length() and table.running.stage != "idle"
  val repeatRejected = table.answers.has(code => code == "TAG_USED")
  val settingsRejected = table.answers.has(code => code == "SETTINGS_CHANGED")
}
