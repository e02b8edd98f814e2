// The change of seats and rules at an epoch boundary, jumps of time, and the expulsion of newcomers. The rules are
// in ../protocol/epochs.md, upgrades.md and time.md. The only switch here is from rules 5 to 6. A switch to rules 8
// can be in any block, and is in upgrade.qnt.
// Consensus within an epoch is reduced to its theorem, which consensus.qnt checks.
// Key 0 is always Byzantine. The other keys become Byzantine once their seats have retired.
module epochs {
  type Block = {
    chain: List[int],  // the ids from the genesis to this block
    epoch: int,
    root: int,         // the parent of its epoch's first block
    seats: int,        // an index into SEAT_SETS
    next: int,
    closed: int,       // the id of its epoch's closing block, or OPEN
    version: int,
    item: str,         // "none", "transfer", "job", "join", or a quorum's votes to "admit" or "expel"
    key: int,          // the newcomer that the item names
    time: int,
    skipped: int,
    endTime: int,
    admitted: Set[int],
    waiting: Set[int],
    barred: Set[int],  // expelled and not admitted again; serves only the invariants
  }
  // A leader can propose any of these. `version` differs from the parent's only in a switch. A proposal stands for a
  // run of blocks: the first may skip `jump`, and all together take `elapsed` of running time.
  type Proposal = { epoch: int, jump: int, elapsed: int, item: str, key: int, version: int, members: int }
  // Final votes. They name their epoch.
  type Certificate = { epoch: int, block: int, signers: Set[int] }
  type Replica = { final: int, epoch: int, seats: int }

  // G10 to G15 allow only smaller changes. Safety must not depend on a common honest seat.
  pure val SEAT_SETS = [Set(0, 1, 2, 3), Set(0, 4, 5, 6), Set(0, 4, 5, 6, 7, 8, 9)]
  // For each change of the seats, one of the joining keys stands for all.
  pure val NEWCOMERS = Set(4, 7)
  pure val EPOCH_TIME = 100
  pure val BYZANTINE = Set(0)
  pure val REPLICAS = Set("a", "b")
  pure val OPEN = -1
  pure def quorum(n: int): int = 2 * n / 3 + 1
  pure def hasQuorum(signers: Set[int], seats: int): bool =
    signers.intersect(SEAT_SETS[seats]).size() >= quorum(SEAT_SETS[seats].size())

  var blocks: List[Block]  // the blocks that the ledger accepts; the index is the id
  var certificates: Set[Certificate]
  var upgraded: Set[int]   // the honest keys whose software knows version 6
  var replicas: str -> Replica
  var everFinal: Set[(str, int)]

  def height(id: int): int = blocks[id].chain.length() - 1
  def parentOf(id: int): Block = blocks[blocks[id].chain[height(id) - 1]]
  def extends(a: int, b: int): bool = height(a) >= height(b) and blocks[a].chain[height(b)] == b
  def onOneChain(a: int, b: int): bool = a.extends(b) or b.extends(a)
  def isTrailing(id: int): bool = blocks[id].closed != OPEN and blocks[id].closed != id
  // The blocks with the Final votes of a quorum of their own seats.
  val decided = certificates.filter(c => c.signers.hasQuorum(blocks[c.block].seats)
    and c.epoch == blocks[c.block].epoch).map(c => c.block)
  val finals = everFinal.map(entry => entry._2)

  // F2, F40. A Byzantine seat announces that it is ready, but need not vote afterwards.
  def enoughReady(seats: Set[int]): bool = {
    val ready = seats.intersect(upgraded.union(BYZANTINE)).size()
    ready >= quorum(seats.size()) and 6 * ready >= 5 * seats.size()
  }

  pure def runningTime(b: Block): int = b.time - b.skipped

  pure def withItem(b: Block): Block = {
    val key = Set(b.key)
    if (b.item == "admit") { ...b, admitted: b.admitted.union(key), barred: b.barred.exclude(key) } // F10
    else if (b.item == "join") { ...b, waiting: b.waiting.union(key), admitted: b.admitted.exclude(key) } // F11
    else if (b.item == "expel") // G78
      { ...b, barred: b.barred.union(key), admitted: b.admitted.exclude(key), waiting: b.waiting.exclude(key) }
    else b
  }

  pure def child(parent: Block, id: int, p: Proposal): Block = {
    val isOverrun = p.epoch == parent.epoch and parent.closed != OPEN
    val skipped = if (p.version == 6 and not(isOverrun)) p.jump else 0 // G17, L64
    val b = { ...parent, chain: parent.chain.append(id), item: p.item, key: p.key, version: p.version,
      time: parent.time + p.jump + p.elapsed, skipped: parent.skipped + skipped,
      endTime: parent.endTime + skipped } // L65
    val started =
      if (p.epoch == parent.epoch) b // G2
      else { ...b, epoch: p.epoch, root: parent.chain[parent.chain.length() - 1], closed: OPEN,
        seats: parent.next, next: p.members, waiting: b.waiting.exclude(SEAT_SETS[p.members]), // G3, G5
        endTime: parent.time + p.jump + EPOCH_TIME }
    val closes = started.time >= started.endTime and started.closed == OPEN // G16
    withItem(if (closes) { ...started, closed: id } else started)
  }

  def accepts(parentId: int, b: Block): bool = {
    val parent = blocks[parentId]
    val isFirst = b.epoch != parent.epoch
    and {
      isFirst implies b.epoch == parent.epoch + 1 and parent.closed == parentId, // G3, G4
      not(isFirst) and parent.closed != OPEN implies b.item == "none", // G17
      b.closed != OPEN implies b.item != "job", // G18
      b.time - parent.time > EPOCH_TIME implies and { // L63
        parent.version == 6,
        isFirst or parent.closed == OPEN,
      },
      b.item == "join" implies parent.admitted.contains(b.key), // F11
      b.item == "expel" implies b.version == 6 and parent.admitted.union(parent.waiting).contains(b.key), // G77
      Set("join", "expel").contains(b.item) implies not(SEAT_SETS[b.next].contains(b.key)), // G22, G77
      b.version != parent.version implies and {
        isFirst, // F1
        b.version > parent.version, // F1
        enoughReady(SEAT_SETS[b.seats]),
      },
    }
  }

  // G40: the closing block becomes the root of the next epoch, and the blocks above it are discarded.
  def advance(r: Replica, id: int): Replica = {
    val b = blocks[id]
    if (b.closed == OPEN) { ...r, final: id }
    else { final: b.closed, epoch: b.epoch + 1, seats: b.next }
  }

  // G1
  action init = {
    nondet outdated = Set(Set(), Set(1, 4), Set(1, 4, 7)).oneOf()
    nondet version = 5.to(6).oneOf()
    nondet admitted = Set(Set(), Set(4), Set(7)).oneOf()
    all {
      blocks' = [{ chain: [0], epoch: 0, root: 0, seats: 0, next: 0, closed: OPEN, version: version, item: "none",
        key: 0, time: 0, skipped: 0, endTime: EPOCH_TIME, admitted: admitted, waiting: NEWCOMERS.exclude(admitted),
        barred: Set() }],
      certificates' = Set(),
      upgraded' = if (version == 6) 1.to(9) else 1.to(9).exclude(outdated),
      replicas' = REPLICAS.mapBy(_ => { final: 0, epoch: 0, seats: 0 }),
      everFinal' = REPLICAS.map(name => (name, 0)),
    }
  }

  action keepReplicas = all { replicas' = replicas, everFinal' = everFinal }

  action propose = {
    nondet name = REPLICAS.oneOf()
    nondet parentId = blocks.indices().filter(id => id.extends(replicas.get(name).final)).oneOf()
    val parent = blocks[parentId]
    nondet members = SEAT_SETS.indices().filter(i => i == parent.next or (i == parent.next + 1 // G11
      and NEWCOMERS.intersect(SEAT_SETS[i]).subseteq(SEAT_SETS[parent.next].union(parent.waiting)))).oneOf()
    nondet elapsed = Set(1, EPOCH_TIME).oneOf()
    nondet roll = 0.to(4).oneOf()
    nondet other = Set("transfer", "admit", "join", "expel").oneOf()
    nondet key = NEWCOMERS.oneOf()
    nondet block = tuples(0.to(1), Set("none", "job", other), 5.to(6))
      .map(t => parent.child(blocks.length(), { epoch: parent.epoch + t._1, jump: if (roll == 0) 10 * EPOCH_TIME else 0,
        elapsed: elapsed, item: t._2, key: key, version: t._3, members: members }))
      .filter(b => accepts(parentId, b)).oneOf()
    all { blocks' = blocks.append(block), certificates' = certificates, upgraded' = upgraded, keepReplicas }
  }

  action publish(c: Certificate): bool = all {
    not(certificates.contains(c)),
    certificates' = certificates.union(Set(c)),
    blocks' = blocks,
    upgraded' = upgraded,
    keepReplicas,
  }

  // One instance of consensus finalizes a block. Its theorem says nothing about other instances.
  action decide = {
    nondet id = blocks.indices().exclude(decided).filter(i => and {
      i > 0,
      finals.contains(blocks[i].root), // G40: an instance starts from a final block
      decided.forall(other => blocks[other].root != blocks[i].root
        or blocks[other].epoch != blocks[i].epoch or onOneChain(i, other)),
    }).oneOf()
    val b = blocks[id]
    val voters = SEAT_SETS[b.seats].filter(key =>
      b.version == 5 or upgraded.contains(key) or BYZANTINE.contains(key)) // F5
    publish({ epoch: b.epoch, block: id, signers: voters })
  }

  // Keys are retired once every replica's final block is past their last epoch.
  val retired = 0.to(9).filter(key => REPLICAS.forall(name =>
    blocks[replicas.get(name).final].seats.to(2).forall(i => not(SEAT_SETS[i].contains(key)))))

  // Byzantine and retired keys sign any block of an epoch that some replica is in.
  action forge = {
    nondet name = REPLICAS.oneOf()
    nondet id = blocks.indices().filter(i => blocks[i].epoch == replicas.get(name).epoch
      and i.extends(replicas.get(name).final)).oneOf()
    publish({ epoch: blocks[id].epoch, block: id, signers: BYZANTINE.union(retired) })
  }

  // C2, C10, C13. The replica trusts the certificate, and does not compare chains.
  action learn = {
    nondet name = REPLICAS.oneOf()
    val r = replicas.get(name)
    nondet certificate = certificates.filter(c => and {
      c.epoch == r.epoch,
      c.signers.hasQuorum(r.seats),
      height(c.block) > height(r.final),
    }).oneOf()
    val advanced = r.advance(certificate.block)
    all {
      replicas' = replicas.set(name, advanced),
      everFinal' = everFinal.union(Set((name, advanced.final))),
      blocks' = blocks,
      certificates' = certificates,
      upgraded' = upgraded,
    }
  }

  action upgrade = {
    nondet key = 1.to(9).oneOf()
    all {
      not(upgraded.contains(key)),
      upgraded' = upgraded.union(Set(key)),
      blocks' = blocks,
      certificates' = certificates,
      keepReplicas,
    }
  }

  action step = any { propose, decide, forge, learn, upgrade }

  val history = blocks.indices().filter(id =>
    id > 0 and REPLICAS.exists(name => replicas.get(name).final.extends(id)))

  // D1, D9: the final blocks of all epochs are on one chain.
  val agreement = finals.forall(a => finals.forall(b => onOneChain(a, b)))
  // D6: a replica never gives up a final block.
  val finality = everFinal.forall(entry => replicas.get(entry._1).final.extends(entry._2))
  // D6: a block with Final votes, which a receipt could cite, is discarded only if it changes nothing.
  val nothingLost = decided.forall(id => blocks[id].item == "none" or finals.forall(f => onOneChain(id, f)))
  // D1: a replica counts the votes of the seats that the chain records for its epoch.
  val sameSeats = REPLICAS.forall(name => history.union(decided).forall(id =>
    blocks[id].epoch == replicas.get(name).epoch implies blocks[id].seats == replicas.get(name).seats))
  // D5: seats and rules change in one step, at the boundary, and the version never decreases.
  val atomicChange = history.forall(id => {
    val b = blocks[id]
    val parent = parentOf(id)
    if (b.epoch == parent.epoch) b.seats == parent.seats and b.version == parent.version
    else b.version >= parent.version
  })
  // D9: the block after a job draws it from the seats that the job was planned for.
  val drawnAsPlanned = history.forall(id =>
    parentOf(id).item == "job" implies blocks[id].seats == parentOf(id).seats)
  // After a switch, the honest seats alone can finalize blocks.
  val switchIsSupported = history.forall(id =>
    blocks[id].version > parentOf(id).version implies upgraded.hasQuorum(blocks[id].seats))
  // The next three hold for every block that the ledger accepts, whether or not it becomes final.
  val newest = blocks[blocks.length() - 1]
  // D11: jumps shorten no epoch, so they release no bond early.
  val fullEpochs = newest.closed != OPEN implies newest.runningTime() - blocks[newest.root].runningTime() >= EPOCH_TIME
  // D10: no jump counts as running time, in which the deadlines of work are measured.
  val boundedSteps = blocks.length() > 1 implies
    newest.runningTime() - parentOf(blocks.length() - 1).runningTime() <= EPOCH_TIME
  // D10: an expelled newcomer is not admitted, waiting or a member, unless a quorum has admitted it again.
  val expelledStayOut =
    newest.barred.intersect(newest.admitted.union(newest.waiting).union(SEAT_SETS[newest.next])) == Set()

  // Witnesses: some trace reaches each of these states.
  val seatsChangedTwice = history.exists(id => blocks[id].seats == 2)
  val seatsAndRulesChanged = history.exists(id =>
    blocks[id].version > parentOf(id).version and blocks[id].seats != parentOf(id).seats)
  val closedByLaterBlock = finals.exists(id => id > 0 and not(decided.contains(id)))
  val trailingBlockDiscarded = decided.exists(id => isTrailing(id) and finals.exists(f => not(onOneChain(id, f))))
  val rivalClosingBlocks = finals.exists(id => blocks[id].closed == id and blocks.indices().exists(other =>
    other != id and blocks[other].closed == other and blocks[other].epoch == blocks[id].epoch))
  val twoEpochsBehind = replicas.get("a").epoch >= replicas.get("b").epoch + 2
  val retiredQuorumSigned = certificates.exists(c => c.signers.hasQuorum(0) and blocks[c.block].seats > 0)
  val jumpAfterSwitch = blocks[0].version == 5 and history.exists(id => blocks[id].skipped > 0)
  val admittedKeyExpelled = history.exists(id =>
    blocks[id].item == "expel" and parentOf(id).admitted.contains(blocks[id].key))
  val waitingKeyExpelled = history.exists(id =>
    blocks[id].item == "expel" and parentOf(id).waiting.contains(blocks[id].key))
}
