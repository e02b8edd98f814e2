// One table's schedule and its scans. The rules are in ../protocol/schedule.md.
//
// A scan adds up the first one to three rows, with one lane for each, and a row with the value 0 fails its slice.
// A group has at most one order of a writer, before or after the due order. Any order, group or job can fail.
// A request's `id` stands for its digest. The functions have the names of those in the code.
module schedule {
  type Call = { id: int, due: int }
  type Request = { key: int, id: int, slices: int }
  // `failed` is the lowest slice that has failed.
  type Value = { sum: int, failed: int }
  type Scan = { job: int, request: Request, version: int, program: int, hasEnded: bool, value: Value }
  // A call, a finish or a cancellation that is part of a version, with the time, program and edits of its group.
  type Event = { kind: str, id: int, due: int, scan: Scan, time: int, program: int, edits: int }
  type Rows = { data: List[int], calls: Set[Call], requests: Set[Request], log: List[Event] }
  type Entry = { isStored: bool, due: int, slices: int, scan: Scan, failedScans: int, failedOrders: int,
                 hasOrder: bool, pausedUntil: int, tick: int }
  // `rows` is the version that a group makes, and `orderEnd` is what it does with the due order.
  type Run = { stage: str, program: int, time: int, rows: Rows, orderEnd: str, hasWrite: bool,
               hasReport: bool, slicesMax: int, hasScanned: bool }
  type Job = { scan: Scan, isOrdered: bool, lanes: Set[int] }
  type Write = { kind: str, place: int, number: int }
  type Table = { now: int, serial: int, program: int, edits: int, isDeleted: bool, balance: int, rows: Rows,
                 versions: List[{ data: List[int], program: int, edits: int }], entry: Entry, wakes: Set[int],
                 order: { stage: str, program: int, time: int }, running: Run, jobs: Set[Job] }

  pure val NONE = -1
  pure val TICK = 2
  // A due order holds this many tokens, and gets one back. A scan costs one for each slice.
  pure val ORDER = 2
  pure val NO_FAILURE = 9
  pure val EMPTY = { sum: 0, failed: NO_FAILURE }
  pure val UNAVAILABLE = { sum: 0, failed: NONE }
  pure val NO_REQUEST = { key: NO_FAILURE, id: NONE, slices: NONE }
  pure val NO_SCAN = { job: NONE, request: NO_REQUEST, version: 0, program: NONE, hasEnded: false, value: EMPTY }
  pure val NO_ENTRY = { isStored: false, due: NONE, slices: NONE, scan: NO_SCAN, failedScans: 0, failedOrders: 0,
                        hasOrder: false, pausedUntil: 0, tick: NONE }
  pure val START: Rows = { data: [1, 2, 4], calls: Set(), requests: Set(), log: [] }
  pure val IDLE: Run = { stage: "idle", program: NONE, time: 0, rows: START, orderEnd: "absent", hasWrite: false,
                         hasReport: false, slicesMax: NONE, hasScanned: false }
  pure def larger(a: int, b: int): int = if (a > b) a else b
  pure def smaller(a: int, b: int): int = if (a < b) a else b
  pure def tickAt(time: int): int = (time + TICK - 1) / TICK

  // Rows and slices.
  pure def firstCall(r: Rows): Call = r.calls.fold({ id: NONE, due: NONE }, (a, b) =>                  // SC2
    if (a.id == NONE or b.due < a.due or (b.due == a.due and b.id < a.id)) b else a)
  pure def firstRequest(r: Rows): Request = r.requests.fold(NO_REQUEST, (a, b) => if (b.key < a.key) b else a)
  pure def sliceValue(data: List[int], k: int): Value =
    if (data[k] == 0) { sum: 0, failed: k } else { ...EMPTY, sum: data[k] }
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
    val call = r.firstCall()
    if (w.kind == "put") { ...r, data: r.data.replaceAt(w.place, w.number) }
    else if (w.kind == "schedule") { ...r, calls: r.calls.union(Set({ id: t.serial, due: t.now + 2 * w.number })) }
    else if (w.kind == "request")
      { ...cleared, requests: cleared.requests.union(Set({ key: w.place, id: t.serial, slices: w.place + 1 })) }
    else if (w.kind == "cancel scan") cleared
    else if (w.kind == "cancel call" and call.id != NONE)
      { ...r, calls: r.calls.exclude(Set(call)), log: r.log.append(t.event("cancel", call.id)) }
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

  // The ledger.
  pure def afterDueOrder(t: Table): Entry =                                                            // SC12
    val failures = if (t.order.stage == "done") 0 else smaller(t.entry.failedOrders + 1, 2)
    val pause = if (failures == 0) t.now - t.order.time else failures
    if (not(t.entry.hasOrder) or t.order.stage == "waiting") t.entry
    else { ...t.entry, hasOrder: false, failedOrders: failures, pausedUntil: t.now + pause }
  pure def nextOrderTime(t: Table, e: Entry): int =
    val hasScanWork = e.scan.hasEnded or (e.slices != NONE and e.scan.job == NONE and ORDER + e.slices <= t.balance)
    val work = if (hasScanWork) 0 else e.due
    if (t.program == NONE or e.hasOrder or work == NONE or t.balance < ORDER) NONE else larger(work, e.pausedUntil)
  pure def reviewSchedule(t: Table): Table =                                                           // SC11
    val e = if (t.isDeleted) NO_ENTRY else t.afterDueOrder()
    val time = t.nextOrderTime(e)
    val isDue = time != NONE and time <= t.now
    val tick = if (time == NONE or isDue) NONE else tickAt(time)
    val hasOrder = isDue or e.hasOrder
    val isEmpty = e.due == NONE and e.slices == NONE and e.scan.job == NONE and not(hasOrder)
    { ...t, entry: if (isEmpty) NO_ENTRY else { ...e, hasOrder: hasOrder, tick: tick },
      balance: if (t.isDeleted) 0 else if (isDue) t.balance - ORDER else t.balance,
      order: if (isDue) { stage: "waiting", program: t.program, time: 0 } else t.order,
      wakes: if (tick == t.entry.tick) t.wakes else t.wakes.exclude(Set(t.entry.tick)).union(Set(tick)).exclude(Set(NONE)) }
  pure def beginGroup(t: Table): Table = { ...t, running: { ...IDLE, stage: "task", program: t.program } }
  pure def wakeTable(t: Table): Table =
    val after = t.reviewSchedule()
    if (after.running.stage == "idle" and after.order.stage == "waiting") after.beginGroup() else after
  pure def leaveRun(t: Table): Table = wakeTable({ ...t, running: IDLE })
  pure def resetSchedule(t: Table): Table =                                                            // SC19
    if (t.entry.isStored) { ...t, entry: { ...t.entry, due: 0, scan: NO_SCAN, pausedUntil: 0 } } else t
  pure def endOrder(t: Table, end: str): Table =
    if (end == "absent") t
    else { ...t, balance: t.balance + 1, order: { ...t.order, stage: end, time: t.running.time } }
  pure def advanced(t: Table, rows: Rows, program: int): Table =
    { ...t, rows: rows, versions: t.versions.append({ data: rows.data, program: program, edits: t.edits }) }

  // With the end "absent", the group has the due order, but does not start it (Z67).
  pure def orderGroup(before: Table, w: Write, isWriteFirst: bool, end: str, isShort: bool): Table =   // Z64, SC4
    val isRefused = before.order.stage == "waiting" and (before.isDeleted or before.order.program != before.program)
    val t = if (isRefused) before.endOrder("failed") else before
    val hasDueOrder = t.order.stage == "waiting"
    val hasWrite = w.kind != "none" and t.program != NONE and not(t.isDeleted)
    val scanned = if (hasDueOrder and t.entry.scan.hasEnded) t.entry.scan else NO_SCAN
    val orderEnd = if (not(hasDueOrder)) "absent" else if (end == "absent" and not(hasWrite)) "done" else end
    def own(r) = if (orderEnd == "done") t.runDueOrder(r, scanned, isShort) else r
    if (not(hasDueOrder or hasWrite) or t.running.program != t.program) t.leaveRun()
    else { ...t, running: { stage: "group", program: t.program, time: t.now, orderEnd: orderEnd, hasWrite: hasWrite,
      rows: if (isWriteFirst) own(t.written(t.rows, w)) else t.written(own(t.rows), w),
      hasReport: t.entry.isStored or w.kind != "put", hasScanned: scanned.hasEnded,                    // SC1
      slicesMax: if (t.entry.scan.job == NONE or scanned.hasEnded) t.balance else NONE } }

  pure def takeReport(t: Table): Table =                                                               // SC8, SC10, SC13
    val g = t.running
    val request = if (g.slicesMax == NONE) NO_REQUEST else g.rows.firstRequest()
    val isStarted = request.id != NONE and request.slices <= g.slicesMax and (not(g.hasScanned) or g.orderEnd == "done")
    val kept = if (g.hasScanned and g.orderEnd == "done") NO_SCAN else t.entry.scan
    val isNew = isStarted and kept.job == NONE and t.program == g.program
    val scan = if (isNew) { ...NO_SCAN, job: t.serial, request: request, version: t.versions.length() - 1, program: t.program }
      else kept
    val slices = if (g.slicesMax == NONE) 1 else request.slices
    { ...t, entry: { ...t.entry, isStored: true, due: g.rows.firstCall().due, slices: slices, scan: scan },
      jobs: if (isNew) t.jobs.union(Set({ scan: scan, isOrdered: false, lanes: 0.to(request.slices - 1) })) else t.jobs }

  // A group that is split leaves its due order waiting (Z168).
  pure def endGroup(t: Table, isDone: bool, isSplit: bool): Table =                                    // Z68
    val g = t.running
    val done = t.endOrder(g.orderEnd).advanced(g.rows, g.program)
    if (isDone and not(t.isDeleted) and (g.hasWrite or g.orderEnd == "done"))
      leaveRun(if (g.hasReport) done.takeReport() else done)
    else if (g.orderEnd == "absent" or (isSplit and g.hasWrite and not(t.isDeleted))) t.leaveRun()
    else t.endOrder("failed").leaveRun()
  // Without an entry, the rows of a schedule have no meaning (SC1), so the edit does not write them.
  pure def endEdit(t: Table, w: Write): Table =
    val rows = if (t.entry.isStored or w.kind == "put") t.written(t.rows, w) else t.rows
    advanced({ ...t, edits: t.edits + 1 }, rows, t.program).resetSchedule().leaveRun()

  pure def isCurrent(t: Table, j: Job): bool = t.entry.scan.job == j.scan.job
  pure def orderScan(t: Table, j: Job): Table =                                                        // SC13
    val others = t.jobs.exclude(Set(j))
    if (t.isCurrent(j) and j.scan.request.slices <= t.balance)
      { ...t, balance: t.balance - j.scan.request.slices, jobs: others.union(Set({ ...j, isOrdered: true })) }
    else wakeTable({ ...t, jobs: others, entry: if (t.isCurrent(j)) { ...t.entry, scan: NO_SCAN } else t.entry })
  pure def endScan(t: Table, j: Job, value: Value): Table =                                            // SC18
    val hasFailed = value == UNAVAILABLE
    val entry = if (not(t.isCurrent(j))) t.entry
      else if (hasFailed and t.entry.failedScans < 2) { ...t.entry, failedScans: t.entry.failedScans + 1, scan: NO_SCAN }
      else { ...t.entry, failedScans: 0, scan: { ...t.entry.scan, hasEnded: true, value: value } }
    val refund = if (hasFailed) j.scan.request.slices else 0
    wakeTable({ ...t, entry: entry, jobs: t.jobs.exclude(Set(j)), balance: t.balance + refund })
  pure def certify(t: Table, j: Job, pick: int): Table =                                               // SC16
    val open = range(0, 3).select(k => j.lanes.contains(k))
    val lane = open[pick % open.length()]
    val value = merge(j.scan.value, sliceValue(t.versions[j.scan.version].data, lane))
    if (open.length() == 1) t.endScan(j, value)
    else { ...t, jobs: t.jobs.exclude(Set(j)).union(Set({ ...j, scan: { ...j.scan, value: value }, lanes: j.lanes.exclude(Set(lane)) })) }

  pure def transfer(t: Table, tokens: int): Table = wakeTable({ ...t, balance: t.balance + tokens })
  pure def configure(t: Table, program: int): Table = resetSchedule({ ...t, program: program }).wakeTable()
  // An edit ends at once, and a group only when its job has (Z36).
  pure def delete(t: Table): Table =
    wakeTable({ ...t, isDeleted: true, running: if (t.running.stage == "edit") IDLE else t.running })
  // A block with a backlog can be late for a tick.
  pure def passTime(t: Table, isLate: bool): Table =
    val later = { ...t, now: t.now + 1 }
    val passed = t.wakes.filter(tick => tick * TICK <= later.now)
    if (isLate or passed == Set()) later else wakeTable({ ...later, wakes: t.wakes.exclude(passed) })

  var table: Table

  action init = {
    nondet balance = Set(0, 4, 5, 8, 30).oneOf()
    table' = { now: 0, serial: 0, program: 1, edits: 0, isDeleted: false, balance: balance, rows: START,
               versions: [{ data: START.data, program: 1, edits: 0 }], entry: NO_ENTRY, wakes: Set(),
               order: { stage: "done", program: NONE, time: 0 }, running: IDLE, jobs: Set() }
  }

  pure val KINDS = ["none", "none", "put", "put", "schedule", "schedule", "request", "request", "request", "cancel scan", "cancel call"]
  pure val PROGRAMS = [1, 2, 1, 2, 1, NONE]

  action step = {
    nondet pace = 0.to(99).oneOf()
    nondet roll = 0.to(11).oneOf()
    nondet kind = KINDS.indices().oneOf()
    nondet place = 0.to(2).oneOf()
    nondet number = 0.to(5).oneOf()
    nondet job = (if (table.jobs == Set()) Set({ scan: NO_SCAN, isOrdered: false, lanes: Set() }) else table.jobs).oneOf()
    val t = { ...table, serial: table.serial + 1 }
    val w = { kind: KINDS[kind], place: place, number: number }
    val stage = t.running.stage
    table' =
      if (pace == 0 and t.serial > 30) t.delete()
      else if (pace < 5 and not(t.isDeleted)) t.configure(PROGRAMS[number])
      else if (pace < 9 and not(t.isDeleted) and (stage == "idle" or stage == "task")) { ...t, running: { ...IDLE, stage: "edit" } }
      else if (pace < 14) t.transfer(number + 1)
      else if (pace < 28) t.passTime(roll == 0)
      else if (pace < 56 and job.scan.job != NONE)
        if (not(job.isOrdered)) t.orderScan(job) else if (roll < 3) t.endScan(job, UNAVAILABLE) else t.certify(job, number)
      else if (stage == "idle") t.beginGroup()
      else if (stage == "task") t.orderGroup(w, roll % 2 == 0, if (roll < 10) "done" else if (roll == 10) "absent" else "failed", number < 3)
      else if (stage == "group") t.endGroup(roll > 1, roll == 0)
      else if (roll == 0) t.leaveRun() else t.endEdit(w)
  }

  // Invariants.
  val events = table.rows.log
  val calls = events.select(e => e.kind != "cancel")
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
    range(0, e.scan.request.slices).foldl(EMPTY, (v, k) => merge(v, sliceValue(table.versions[e.scan.version].data, k)))) == []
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
      request.id != NONE and table.balance >= ORDER + request.slices implies isAwaited(0) or table.jobs.exists(j => table.isCurrent(j)),
    })
  // A table is listed only under the tick of its entry. A deleted one leaves nothing behind.
  val nothingLeft = table.wakes == Set(table.entry.tick).exclude(Set(NONE)) and
    (table.isDeleted implies not(table.entry.isStored) and (table.balance == 0 or table.running.stage != "idle"))

  // Witnesses.
  val callAndFinishRan = finishes != [] and calls.length() > finishes.length()
  val finishedAfterWrites = finishes.select(e => table.versions[e.scan.version].data != table.rows.data and e.scan.request.slices > 1) != []
  val sliceFailed = finishes.select(e => e.scan.value.failed >= 0 and e.scan.value.failed != NO_FAILURE) != []
  val scanUnavailable = table.entry.scan.value == UNAVAILABLE
  val twoJobs = table.jobs.size() > 1
  val waitsForTokens = table.running.stage == "idle" and table.rows.calls.exists(c => c.due < table.now) and table.balance < ORDER
  val deletedWhileScanning = table.isDeleted and table.jobs != Set()
}
