// One table's schedule and its scans. The rules are in ../protocol/schedule.md.
//
// Each step is a block, or the blocks that complete an edit. Times are in milliseconds, and prices are those of six
// seats. A scan adds up the first one to three numbers, with one lane of four slices for each, and a 0 fails its slice.
// A group has at most one order of a writer, before or after the due order. A due order, a group or a job can fail.
// A request's `id` stands for its digest. The functions have the names of those in the code.
module schedule {
  type Call = { id: int, due: int }
  type Request = { key: int, id: int, slices: int }
  // `failed` is the lowest lane that has failed.
  type Value = { sum: int, failed: int }
  // A version starts at most one scan, so it also names the scan's job.
  type Scan = { version: int, request: Request, program: int, hasEnded: bool, value: Value }
  // A call, a finish or a cancellation that is part of a version, with the time, program and edits of its group.
  type Event = { kind: str, id: int, due: int, scan: Scan, time: int, program: int, edits: int }
  type Rows = { data: List[int], calls: Set[Call], requests: Set[Request], log: List[Event] }
  type Entry = { isStored: bool, due: int, slices: int, scan: Scan, failedScans: int, failedOrders: int,
                 hasOrder: bool, pausedUntil: int, tick: int }
  // `call` is the call to schedule or to cancel, and also has the id of a new request.
  type Write = { kind: str, place: int, number: int, call: Call }
  // The due order has no write. An order is alone after its group was split.
  type Order = { write: Write, program: int, isAlone: bool }
  // `funds` is the balance from which the terms compute `slicesMax`, or NONE. An edit has its write in `orders`.
  type Run = { stage: str, program: int, time: int, orders: List[Order], isActive: bool, funds: int, scanned: Scan }
  type Job = { scan: Scan, isOrdered: bool, lanes: Set[int], cost: int }
  // `order` is the last due order, with the time of its group.
  type Table = { now: int, program: int, edits: int, isDeleted: bool, balance: int, rows: Rows,
                 versions: List[{ data: List[int], program: int, edits: int }], entry: Entry, wakes: Set[int],
                 orders: List[Order], order: { stage: str, time: int }, running: Run, jobs: Set[Job] }
  // `number` is the tokens of a transfer, the new program, or the lane of the scan of `version`.
  type Input = { kind: str, write: Write, version: int, number: int, isShort: bool }

  pure val NONE = -1
  pure val TICK = 256
  // A seat gets one token for a million units of fuel, and two seats are paid for each lane.
  pure val RATE = 2
  pure val FEE = 4
  // What a due order holds: its fee, and its budget for fuel and growth (SC11).
  pure val ORDER = FEE + 1359 * RATE + 21 * 1024
  pure def scanEscrow(slices: int): int = 6 * ((slices * 2 ^ 29 + 999999) / 1000000)                   // SC13
  // The fuel of the program, in millions. Two calls reach the limit of SC7, and so does the first of a short order.
  pure val CALL_FUEL = 135
  pure val SLICE_FUEL = 3
  pure val LANE_SLICES = 4
  pure val NO_FAILURE = 9
  pure val EMPTY = { sum: 0, failed: NO_FAILURE }
  pure val UNAVAILABLE = { sum: 0, failed: NONE }
  pure val NO_CALL = { id: NONE, due: NONE }
  pure val NO_WRITE = { kind: "none", place: 0, number: 0, call: NO_CALL }
  pure val NO_REQUEST = { key: NO_FAILURE, id: NONE, slices: NONE }
  pure val NO_SCAN = { version: NONE, request: NO_REQUEST, program: NONE, hasEnded: false, value: EMPTY }
  pure val NO_ENTRY = { isStored: false, due: NONE, slices: NONE, scan: NO_SCAN, failedScans: 0, failedOrders: 0,
                        hasOrder: false, pausedUntil: 0, tick: NONE }
  pure val NO_INPUT = { kind: "wait", write: NO_WRITE, version: NONE, number: 0, isShort: false }
  pure val IDLE: Run = { stage: "idle", program: NONE, time: 0, orders: [], isActive: false, funds: NONE, scanned: NO_SCAN }
  pure def larger(a: int, b: int): int = if (a > b) a else b
  pure def smaller(a: int, b: int): int = if (a < b) a else b
  pure def tickAt(time: int): int = (time + TICK - 1) / TICK

  // Rows and slices.
  pure def firstCall(r: Rows): Call = r.calls.fold(NO_CALL, (a, b) =>                                  // SC2
    if (a.id == NONE or b.due < a.due or (b.due == a.due and b.id < a.id)) b else a)
  pure def firstRequest(r: Rows): Request = r.requests.fold(NO_REQUEST, (a, b) => if (b.key < a.key) b else a)
  pure def lanesOf(request: Request): List[int] = range(0, request.slices / LANE_SLICES)
  pure def laneValue(data: List[int], k: int): Value =
    if (data[k] == 0) { sum: 0, failed: k } else { ...EMPTY, sum: LANE_SLICES * data[k] }
  pure def merge(a: Value, b: Value): Value =                                                          // SC17
    if (a.failed == NO_FAILURE and b.failed == NO_FAILURE) { ...EMPTY, sum: a.sum + b.sum }
    else if (b.failed < a.failed) b else a
  pure def event(t: Table, kind: str, id: int): Event =
    { kind: kind, id: id, due: 0, scan: NO_SCAN, time: t.now, program: t.program, edits: t.edits }

  // A request replaces the one with its key.
  pure def written(t: Table, r: Rows, w: Write): Rows =
    val replaced = r.requests.filter(one => one.key == w.place)
    val cleared = { ...r, requests: r.requests.exclude(replaced),
                    log: replaced.fold(r.log, (some, one) => some.append(t.event("cancel", one.id))) }
    val request = { key: w.place, id: w.call.id, slices: LANE_SLICES * (w.place + 1) }
    if (w.kind == "put") { ...r, data: r.data.replaceAt(w.place, w.number) }
    else if (w.kind == "schedule") { ...r, calls: r.calls.union(Set(w.call)) }
    else if (w.kind == "request") { ...cleared, requests: cleared.requests.union(Set(request)) }
    else if (w.kind == "cancel scan") cleared
    else if (r.calls.contains(w.call))
      { ...r, calls: r.calls.exclude(Set(w.call)), log: r.log.append(t.event("cancel", w.call.id)) }
    else r

  pure def runCall(t: Table, r: Rows): Rows =                                                          // SC6
    val call = r.firstCall()
    if (call.id == NONE or call.due > t.now) r
    else { ...r, log: r.log.append({ ...t.event("call", call.id), due: call.due }), calls: r.calls.exclude(Set(call)) }
  // The order's limits can end it after its first call (SC7).
  pure def runDueOrder(t: Table, r: Rows, scanned: Scan, isShort: bool): Rows =                        // SC5
    val request = scanned.request
    val first = if (r.requests.contains(request))
      { ...r, requests: r.requests.exclude(Set(request)), log: r.log.append({ ...t.event("finish", request.id), scan: scanned }) }
      else t.runCall(r)
    if (isShort) first else t.runCall(first)
  pure def callsIn(r: Rows): List[Event] = r.log.select(e => e.kind != "cancel")

  // The ledger.
  pure def isDueOrder(o: Order): bool = o.write == NO_WRITE
  pure def hasDueOrder(orders: List[Order]): bool = orders.select(o => o.isDueOrder()) != []
  pure def hasWrite(orders: List[Order]): bool = orders.select(o => not(o.isDueOrder())) != []
  pure def afterDueOrder(t: Table): Entry =                                                            // SC12
    val failures = if (t.order.stage == "done") 0 else smaller(t.entry.failedOrders + 1, 9)
    val pause = if (failures == 0) smaller(t.now - t.order.time, 10000) else 1000 * 2 ^ failures
    if (not(t.entry.hasOrder) or t.order.stage == "waiting") t.entry
    else { ...t.entry, hasOrder: false, failedOrders: failures, pausedUntil: t.now + pause }
  pure def awaitsScan(e: Entry): bool = e.slices != NONE and e.scan == NO_SCAN
  pure def nextOrderTime(t: Table, e: Entry): int =
    val hasScanWork = e.scan.hasEnded or (e.awaitsScan() and ORDER + scanEscrow(e.slices) <= t.balance)
    val work = if (hasScanWork) 0 else e.due
    if (t.program == NONE or e.hasOrder or work == NONE or t.balance < ORDER) NONE else larger(work, e.pausedUntil)
  pure def reviewSchedule(t: Table): Table =                                                           // SC11
    val e = if (t.isDeleted) NO_ENTRY else t.afterDueOrder()
    val time = t.nextOrderTime(e)
    val isDue = time != NONE and time <= t.now
    val tick = if (time == NONE or isDue) NONE else tickAt(time)
    val hasOrder = isDue or e.hasOrder
    val isEmpty = e.due == NONE and e.slices == NONE and e.scan == NO_SCAN and not(hasOrder)
    { ...t, entry: if (isEmpty) NO_ENTRY else { ...e, hasOrder: hasOrder, tick: tick },
      balance: if (t.isDeleted) 0 else if (isDue) t.balance - ORDER else t.balance,
      order: if (isDue) { stage: "waiting", time: 0 } else t.order,
      orders: if (isDue) t.orders.append({ write: NO_WRITE, program: t.program, isAlone: false }) else t.orders,
      wakes: if (tick == t.entry.tick) t.wakes else t.wakes.exclude(Set(t.entry.tick)).union(Set(tick)).exclude(Set(NONE)) }
  pure def beginNext(t: Table): Table =                                                                // Z63
    if (t.running.stage == "idle" and t.orders != []) { ...t, running: { ...IDLE, stage: "task", program: t.program } } else t
  pure def wakeTable(t: Table): Table = t.reviewSchedule().beginNext()
  pure def leaveRun(t: Table): Table = wakeTable({ ...t, running: IDLE })
  pure def resetSchedule(t: Table): Table =                                                            // SC19
    if (t.entry.isStored) { ...t, entry: { ...t.entry, due: 0, scan: NO_SCAN, pausedUntil: 0, failedScans: 0 } } else t
  // `stage` and `fuel` are those of the due order, if it is among the orders.
  pure def endOrders(t: Table, orders: List[Order], stage: str, fuel: int): Table =
    val rest = { ...t, orders: t.orders.select(o => orders.select(one => one == o) == []) }
    if (not(orders.hasDueOrder())) rest
    else { ...rest, balance: t.balance + ORDER - FEE - RATE * fuel, order: { stage: stage, time: t.running.time } }
  pure def advanced(t: Table, rows: Rows, program: int): Table =
    { ...t, rows: rows, versions: t.versions.append({ data: rows.data, program: program, edits: t.edits }) }

  pure def orderGroup(before: Table): Table =                                                          // Z64, SC4
    val first = if (before.orders[0].isAlone) [before.orders[0]] else before.orders
    def isRefused(o) = before.isDeleted or o.program != before.program
    val t = before.endOrders(first.select(o => isRefused(o)), "failed", 0)
    val orders = first.select(o => not(isRefused(o)))
    val scanned = if (orders.hasDueOrder() and t.entry.scan.hasEnded) t.entry.scan else NO_SCAN
    if (orders == [] or t.running.program != t.program) t.leaveRun()
    else { ...t, running: { stage: "group", program: t.program, time: t.now, orders: orders, isActive: t.entry.isStored,
                            scanned: scanned, funds: if (t.entry.scan == NO_SCAN or scanned.hasEnded) t.balance else NONE } }

  pure def takeReport(t: Table, hasFinished: bool): Table =                                            // SC8, SC10, SC13
    val g = t.running
    val request = if (g.funds == NONE) NO_REQUEST else t.rows.firstRequest()
    val isStarted = request.id != NONE and scanEscrow(request.slices) <= g.funds and (not(g.scanned.hasEnded) or hasFinished)
    val kept = if (g.scanned.hasEnded and hasFinished) NO_SCAN else t.entry.scan
    val isNew = isStarted and kept == NO_SCAN and t.program == g.program
    val scan = if (isNew) { ...NO_SCAN, version: t.versions.length() - 1, request: request, program: t.program } else kept
    val slices = if (g.funds == NONE) 1 else request.slices
    { ...t, entry: { ...t.entry, isStored: true, due: t.rows.firstCall().due, slices: slices, scan: scan },
      jobs: if (isNew) t.jobs.union(Set({ scan: scan, isOrdered: false, lanes: request.lanesOf().indices(), cost: 0 })) else t.jobs }

  // The due order succeeds if `isDone`. It pays for an idle call too, and the rows of its calls cost one more million.
  pure def endGroup(t: Table, isDone: bool, isShort: bool): Table =                                    // Z68
    val g = t.running
    val asOrdered = { ...t, now: g.time, program: g.program }
    val rows = g.orders.foldl(t.rows, (r, o) =>
      if (not(o.isDueOrder())) asOrdered.written(r, o.write) else if (isDone) asOrdered.runDueOrder(r, g.scanned, isShort) else r)
    val count = if (isShort) 2 else larger(1, rows.callsIn().length() - t.rows.callsIn().length())
    val hasFinished = isDone and g.orders.hasDueOrder()
    val ended = t.endOrders(g.orders, if (isDone) "done" else "failed", if (isDone) CALL_FUEL * count + 1 else 0)
    val hasReport = g.isActive or g.orders.select(o => o.write.kind != "put") != []                    // SC1
    if (t.isDeleted or not(hasFinished or g.orders.hasWrite())) ended.leaveRun()
    else if (hasReport) ended.advanced(rows, g.program).takeReport(hasFinished).leaveRun()
    else ended.advanced(rows, g.program).leaveRun()
  // A group that is split leaves its orders waiting (Z168).
  pure def failGroup(t: Table, maySplit: bool): Table =
    if (maySplit and t.running.orders.length() > 1)
      leaveRun({ ...t, orders: t.orders.foldl([], (some, o) => some.append({ ...o, isAlone: true })) })
    else t.endOrders(t.running.orders, "failed", 0).leaveRun()
  pure def endEdit(t: Table): Table =
    advanced({ ...t, edits: t.edits + 1 }, t.written(t.rows, t.running.orders[0].write), t.program).resetSchedule().leaveRun()

  pure def isCurrent(t: Table, j: Job): bool = t.entry.scan.version == j.scan.version
  pure def orderScan(t: Table, j: Job): Table =                                                        // SC13
    val others = t.jobs.exclude(Set(j))
    val escrow = scanEscrow(j.scan.request.slices)
    if (escrow <= t.balance) { ...t, balance: t.balance - escrow, jobs: others.union(Set({ ...j, isOrdered: true })) }
    else wakeTable({ ...t, jobs: others, entry: { ...t.entry, scan: NO_SCAN } })
  // `cost` pays for the lanes that were certified, even if the job has failed (CT12).
  pure def endScan(t: Table, j: Job, value: Value, cost: int): Table =                                 // SC18
    val entry = if (not(t.isCurrent(j))) t.entry
      else if (value == UNAVAILABLE and t.entry.failedScans < 2) { ...t.entry, failedScans: t.entry.failedScans + 1, scan: NO_SCAN }
      else { ...t.entry, failedScans: 0, scan: { ...t.entry.scan, hasEnded: true, value: value } }
    wakeTable({ ...t, entry: entry, jobs: t.jobs.exclude(Set(j)), balance: t.balance + scanEscrow(j.scan.request.slices) - cost })
  // No job of the model runs out of time, so only a dropped scan pays for its lanes without a claim.
  pure def lostFuel(t: Table, j: Job): int =                                                           // SC20
    if (t.isCurrent(j)) 0 else RATE * scanEscrow(LANE_SLICES * j.lanes.size()) / 6
  // A lane stops after a slice that fails.
  pure def certify(t: Table, j: Job, lane: int): Table =                                               // SC16, SC17
    val own = laneValue(t.versions[j.scan.version].data, lane)
    val value = merge(j.scan.value, own)
    val cost = j.cost + RATE * SLICE_FUEL * (if (own.failed == NO_FAILURE) LANE_SLICES else 1)
    val rest = { ...j, scan: { ...j.scan, value: value }, lanes: j.lanes.exclude(Set(lane)), cost: cost }
    if (rest.lanes == Set()) t.endScan(j, value, cost) else { ...t, jobs: t.jobs.exclude(Set(j)).union(Set(rest)) }

  // More tokens change nothing for a table that has a due order, or that waits only for a tick.
  pure def transfer(t: Table, tokens: int): Table =                                                    // SC11
    val funded = { ...t, balance: t.balance + tokens }
    if (t.entry.hasOrder or (t.entry.tick != NONE and not(t.entry.awaitsScan()))) funded else funded.wakeTable()
  // An edit ends at once, and a group only when its job has (Z36).
  pure def delete(t: Table): Table = wakeTable({ ...(if (t.running.stage == "edit") t.leaveRun() else t), isDeleted: true })

  // A block applies its transactions, wakes tables, applies the job that has ended, and orders tasks.
  pure def afterItems(t: Table, i: Input): Table =
    val order = { write: i.write, program: t.program, isAlone: false }
    if (i.kind == "order") beginNext({ ...t, orders: t.orders.append(order) })
    else if (i.kind == "edit") { ...t, running: { ...IDLE, stage: "edit", orders: [order] } }
    else if (i.kind == "endEdit") t.endEdit()
    else if (i.kind == "cancelEdit") t.leaveRun()
    else if (i.kind == "transfer") t.transfer(i.number)
    else if (i.kind == "configure") resetSchedule({ ...t, program: i.number }).wakeTable()
    else if (i.kind == "delete") t.delete()
    else t
  pure def wakeDueTables(t: Table): Table =
    val passed = t.wakes.filter(tick => tick * TICK <= t.now)
    if (passed == Set()) t else wakeTable({ ...t, wakes: t.wakes.exclude(passed) })
  pure def afterJob(t: Table, i: Input): Table =
    if (i.kind == "endGroup" or i.kind == "failDueOrder") t.endGroup(i.kind == "endGroup", i.isShort)
    else if (i.kind == "damageGroup" or i.kind == "failGroup") t.failGroup(i.kind == "damageGroup")
    else t.jobs.filter(j => j.scan.version == i.version).fold(t, (_, j) =>
      if (i.kind == "certify") t.certify(j, i.number) else t.endScan(j, UNAVAILABLE, j.cost + t.lostFuel(j)))
  // A task that another one adds waits for the next block.
  pure def orderTasks(t: Table): Table =
    val after = t.jobs.filter(j => not(j.isOrdered)).fold(t, (some, j) => some.orderScan(j))
    if (t.running.stage == "task") after.orderGroup() else after

  var table: Table
  var input: Input
  // This only makes three failures of a scan in a row likely.
  var isFlaky: bool

  action init = {
    nondet balance = Set(0, ORDER, ORDER + scanEscrow(4), ORDER + scanEscrow(8) + 900, 100000, 200000).oneOf()
    nondet roll = 0.to(3).oneOf()
    nondet data = Set([1, 2, 4], [3, 1, 0], [0, 0, 4]).oneOf()
    all { input' = NO_INPUT, isFlaky' = (roll == 0),
      table' = { now: TICK, program: 1, edits: 0, isDeleted: false, balance: balance,
                 rows: { data: data, calls: Set(), requests: Set(), log: [] },
                 versions: [{ data: data, program: 1, edits: 0 }], entry: NO_ENTRY, wakes: Set(),
                 orders: [], order: { stage: "done", time: 0 }, running: IDLE, jobs: Set() } }
  }

  pure val KINDS = ["put", "put", "put", "schedule", "schedule", "schedule", "request", "request", "request", "cancel scan", "cancel call"]
  pure val PROGRAMS = [1, 2, 1, 2, 1, NONE]
  // A transfer is often just enough, or just too little, for a due order or for the first scan.
  pure def tokensFor(t: Table, pick: int): int =
    val scan = ORDER + scanEscrow(larger(t.rows.firstRequest().slices, 1))
    larger(1, [ORDER - 1, ORDER, scan - 1, scan, scan + 900, scan + ORDER][pick] - t.balance)

  action step = {
    nondet pace = 0.to(99).oneOf()
    nondet roll = 0.to(11).oneOf()
    nondet delay = 0.to(7).oneOf()
    nondet kind = KINDS.indices().oneOf()
    nondet place = 0.to(2).oneOf()
    nondet number = 0.to(5).oneOf()
    nondet job = (if (table.jobs == Set()) Set({ scan: NO_SCAN, isOrdered: false, lanes: Set(0), cost: 0 }) else table.jobs).oneOf()
    nondet lane = job.lanes.oneOf()
    val t = { ...table, now: table.now + (if (delay == 0) 2048 else 128) }
    val call = if (KINDS[kind] == "cancel call") t.rows.firstCall() else { id: t.now / 128, due: t.now + 64 * number * number }
    val w = { kind: KINDS[kind], place: place, number: number % 4, call: call }
    val stage = t.running.stage
    // An edit changes a row. Without an entry, the rows of a schedule have no meaning (SC1), so it does not write them.
    val mayEdit = t.written(t.rows, w) != t.rows and (t.entry.isStored or w.kind == "put")
    // These make a change of the program likely around a scan, and a failure likely for the due order of a finish.
    val isScanning = t.entry.scan != NO_SCAN or t.running.orders.select(o => o.write.kind == "request") != []
    val end = if (roll < 3 and number < 4) ["damageGroup", "failGroup", "failDueOrder"][roll]
      else if (roll < 8 and t.running.scanned.hasEnded and t.running.orders.hasWrite()) "failDueOrder" else "endGroup"
    def just(name) = { ...NO_INPUT, kind: name }
    val i =
      if (pace == 0 and t.versions.length() > 6 and not(t.isDeleted)) just("delete")
      else if (pace < (if (isScanning) 7 else 2) and not(t.isDeleted)) { ...just("configure"), number: PROGRAMS[number] }
      else if (pace < 14 and not(t.isDeleted) and stage == "idle" and mayEdit) { ...just("edit"), write: w }
      else if (pace >= 14 and pace < (if (t.balance < ORDER and stage == "idle") 40 else 18)) { ...just("transfer"), number: t.tokensFor(number) }
      else if (pace >= 18 and pace < 52 and job.isOrdered)
        { ...just(if (roll < (if (isFlaky) 10 else 1)) "failScan" else "certify"), version: job.scan.version, number: lane }
      else if (pace >= (if (stage == "idle") 40 else 78) and not(t.isDeleted or t.program == NONE or t.orders.hasWrite()))
        { ...just("order"), write: w }
      else if (stage == "group") { ...just(end), isShort: place == 0 }
      else if (stage == "edit") just(if (roll == 0) "cancelEdit" else "endEdit")
      else NO_INPUT
    all { input' = i, isFlaky' = isFlaky, table' = t.afterItems(i).wakeDueTables().afterJob(i).orderTasks() }
  }

  // Invariants.
  val events = table.rows.log
  val calls = table.rows.callsIn()
  val finishes = events.select(e => e.kind == "finish")
  val runsOnce = calls.foldl(Set(), (ids, e) => ids.union(Set(e.id))).size() == calls.length()
  val neverEarly = calls.select(e => e.time < e.due) == []
  val neverCanceled = val canceled = events.select(e => e.kind == "cancel").foldl(Set(), (ids, e) => ids.union(Set(e.id)))
    calls.select(e => canceled.contains(e.id)) == []
  // These include the finish that a group would run now.
  val allFinishes = if (table.entry.scan.hasEnded) finishes.append({ ...table.event("finish", NONE), scan: table.entry.scan })
    else finishes
  // A finish gets the result of a serial run on the scanned version, unless the scan was unavailable.
  val scannedTotals = allFinishes.select(e => e.scan.value != UNAVAILABLE and e.scan.value !=
    e.scan.request.lanesOf().foldl(EMPTY, (v, k) => merge(v, laneValue(table.versions[e.scan.version].data, k)))) == []
  // One program has made that version, run the slices and run the finish, and no edit came between.
  val sameProgram = allFinishes.select(e => val made = table.versions[e.scan.version]
    e.program != made.program or e.scan.program != made.program or e.edits != made.edits) == []
  // Whatever the balance pays for has a run, a job, or the first tick that is late enough. A due order has a run.
  val noLostWakeUp =
    val isBusy = table.running.stage != "idle"
    def isAwaited(time) = isBusy or table.wakes.exists(tick => tick <= tickAt(larger(larger(time, table.now), table.entry.pausedUntil)))
    val call = table.rows.firstCall()
    val request = table.rows.firstRequest()
    (table.order.stage == "waiting" implies isBusy) and (table.isDeleted or table.program == NONE or and {
      call.id != NONE and table.balance >= ORDER implies isAwaited(call.due),
      request.id != NONE and table.balance >= ORDER + scanEscrow(request.slices) implies isAwaited(0) or table.jobs.exists(j => table.isCurrent(j)),
    })
  // A table is listed only under the tick of its entry. A deleted one leaves nothing behind.
  val nothingLeft = table.wakes == Set(table.entry.tick).exclude(Set(NONE)) and
    (table.isDeleted implies not(table.entry.isStored) and table.balance == 0)

  // Witnesses.
  val callAndFinishRan = finishes != [] and calls.length() > finishes.length()
  val finishedAfterWrites = finishes.select(e => table.versions[e.scan.version].data != table.rows.data and e.scan.request.slices > LANE_SLICES) != []
  val sliceFailed = finishes.select(e => e.scan.value.failed >= 0 and e.scan.value.failed != NO_FAILURE) != []
  val scanUnavailable = table.entry.scan.value == UNAVAILABLE
  val groupSplit = table.orders.select(o => o.isAlone) != []
  val twoJobs = table.jobs.size() > 1
  val waitsForTokens = table.running.stage == "idle" and table.rows.calls.exists(c => c.due < table.now) and table.balance < ORDER
  val deletedWhileScanning = table.isDeleted and table.jobs != Set()
}
