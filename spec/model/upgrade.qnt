// The switch to later rules, and what it does to open jobs. The rules are in ../protocol/upgrades.md.
//
// A network begins with any rules from 1 to 7, with or without epochs. Each step is a block with any certificate and
// any version in its header, or the blocks that finish a job. An epoch is shorter than one unit of time, and its
// seats never change. Without epochs, a unit is half an hour, and passes only in a jump, which needs rules 6.
// A job holds one token, which its seats get with the result.
module upgrade {
  type Signer = { seat: int, term: int, version: int }
  // A block without a certificate has the version NONE there. `claimed` is the version in its header.
  type Block = { version: int, signers: List[Signer], claimed: int, elapsed: int, hasJob: bool, isTrailing: bool }
  // `stage` is "ordered", "drawn" or "ended".
  type Job = { rules: int, stage: str, escrow: int, ends: List[str] }
  type Ledger = { seats: int, hasEpochs: bool, version: int, time: int, epoch: int, isClosed: bool, switched: int,
                  jobs: List[Job], balance: int, paid: int }

  pure val NONE = -1
  pure val HOUR = 2
  pure val LATEST = 8
  pure val FUNDS = 4
  pure val EMPTY: Block = { version: NONE, signers: [], claimed: NONE, elapsed: 0, hasJob: false, isTrailing: false }

  // The epoch and the term of the next block of the chain.
  pure def nextEpoch(s: Ledger): int = if (s.isClosed) s.epoch + 1 else s.epoch
  pure def termOf(s: Ledger): int = if (s.hasEpochs) s.nextEpoch() else s.time / HOUR
  pure def signerCountOf(s: Ledger, version: int): int =                                               // F2
    if (s.version < 7 and version >= 8) 2 * s.seats / 3 + 1 else (5 * s.seats + 5) / 6
  pure def isValidSwitch(s: Ledger, b: Block): bool = and {
    b.version > s.version and b.version >= 4 and b.version <= LATEST,                                  // F1
    b.version >= 8 or s.isClosed,
    b.signers.length() == s.signerCountOf(b.version),                                                  // F2
    b.signers.indices().forall(at => at == 0 or b.signers[at - 1].seat < b.signers[at].seat),
    b.signers.select(one => one.seat >= s.seats or one.term != s.termOf() or one.version != b.version) == [],
  }
  pure def versionAfter(s: Ledger, b: Block): int = if (b.version == NONE) s.version else b.version
  // Headers name their version only from rules 4.
  pure def named(version: int): int = if (version < 4) NONE else version
  pure def refusalOf(s: Ledger, b: Block): str =
    if (b.claimed > LATEST) "BLOCK_RULES_UNKNOWN"                                                      // F5
    else if (b.isTrailing and (b.version != NONE or b.hasJob)) "BLOCK_AFTER_EPOCH"                     // G17
    else if (b.version != NONE and not(s.isValidSwitch(b))) "BLOCK_SWITCH"
    else if (b.claimed != named(s.versionAfter(b))) "BLOCK_RULES"                                      // F4
    else ""

  pure def isOpen(j: Job): bool = j.stage != "ended"
  pure def ended(j: Job, end: str): Job = { ...j, stage: "ended", escrow: 0, ends: j.ends.append(end) }
  pure def mapOpen(s: Ledger, change: Job => Job): List[Job] =
    s.jobs.foldl([], (jobs, j) => jobs.append(if (j.isOpen()) change(j) else j))
  pure def held(s: Ledger): int = s.jobs.foldl(0, (sum, j) => sum + j.escrow)
  pure def voidJobs(s: Ledger): Ledger =                                                               // F48
    { ...s, jobs: s.mapOpen(j => j.ended("JOB_RULES_CHANGED")), balance: s.balance + s.held() }

  pure def afterBlock(parent: Ledger, b: Block): Ledger =
    val version = parent.versionAfter(b)
    val s = if (parent.version == 1 and version > 1) parent.voidJobs() else parent
    val drawn = s.mapOpen(j => { ...j, stage: "drawn" })
    { ...s, version: version, time: s.time + b.elapsed, epoch: s.nextEpoch(),
      isClosed: s.hasEpochs and not(s.isClosed) and b.elapsed > 0,                                     // G16
      switched: if (version == s.version) s.switched else s.nextEpoch(),                               // F3
      jobs: if (b.hasJob) drawn.append({ rules: version, stage: "ordered", escrow: 1, ends: [] }) else drawn,
      balance: if (b.hasJob) s.balance - 1 else s.balance }
  pure def afterResult(parent: Ledger, at: int): Ledger =
    val s = parent.afterBlock(EMPTY)
    { ...s, jobs: s.jobs.replaceAt(at, s.jobs[at].ended("JOB_SETTLED")), paid: s.paid + s.jobs[at].escrow }

  var ledger: Ledger
  var previous: Ledger
  // `job` is the job that the step finishes, or NONE.
  var last: { block: Block, job: int, refusal: str }

  action init = {
    nondet seats = Set(4, 5, 7).oneOf()
    nondet pick = 0.to(10).oneOf()
    nondet wantsEpochs = Set(true, false).oneOf()
    val version = [1, 1, 1, 2, 3, 4, 5, 6, 7, 7, 7][pick]
    val start = { seats: seats, hasEpochs: wantsEpochs and version > 1, version: version, time: 0, epoch: 0,
                  isClosed: false, switched: NONE, jobs: [], balance: FUNDS, paid: 0 }
    all { ledger' = start, previous' = start, last' = { block: EMPTY, job: NONE, refusal: "" } }
  }

  // A certificate that is valid for its version, or has one flaw in its length or in its last signer.
  pure def signersOf(s: Ledger, version: int, flaw: int): List[Signer] =
    val count = s.signerCountOf(version) + (if (flaw == 0) -1 else if (flaw == 1) 1 else 0)
    val signers = range(0, count).foldl([], (some, seat) => some.append({ seat: seat, term: s.termOf(), version: version }))
    val one = signers[count - 1]
    signers.replaceAt(count - 1,
      if (flaw == 2) { ...one, seat: one.seat - 1 }
      else if (flaw == 3) { ...one, seat: s.seats }
      else if (flaw == 4) { ...one, term: one.term + 1 }
      else if (flaw == 5 and one.term > 0) { ...one, term: one.term - 1 }
      else if (flaw == 6) { ...one, version: version - 1 }
      else one)

  action step = {
    nondet pace = 0.to(9).oneOf()
    nondet pick = 0.to(9).oneOf()
    nondet flaw = 0.to(10).oneOf()
    nondet roll = 0.to(7).oneOf()
    nondet delay = 0.to(2).oneOf()
    nondet at = 0.to(FUNDS - 1).oneOf()
    val version = [3, 4, 5, 6, 7, 8, 8, 8, 8, 9][pick]
    val elapsed = if (delay == 0 and (ledger.hasEpochs or ledger.version >= 6)) 1 else 0
    val isTrailing = ledger.isClosed and at < 2
    val isMisnamed = roll < (if (isTrailing) 3 else 1)
    val hasSwitch = pace > 3
    val block = { version: if (hasSwitch) version else NONE, signers: if (hasSwitch) ledger.signersOf(version, flaw) else [],
                  claimed: named(if (hasSwitch == isMisnamed) ledger.version else version),
                  elapsed: elapsed, isTrailing: isTrailing,
                  // A job is valid for less than a unit of time, and a block that closes its epoch has none (G18).
                  hasJob: roll > 2 and ledger.jobs.length() < FUNDS and elapsed == 0 }
    val refusal = ledger.refusalOf(block)
    all { previous' = ledger,
      if (pace < 2 and at < ledger.jobs.length() and ledger.jobs[at].isOpen())
        all { ledger' = ledger.afterResult(at), last' = { block: EMPTY, job: at, refusal: "" } }
      // A trailing block is not part of the chain.
      else all { ledger' = if (refusal != "" or block.isTrailing) ledger else ledger.afterBlock(block),
                 last' = { block: block, job: NONE, refusal: refusal } } }
  }

  // Invariants.
  val hasSwitched = ledger.version != previous.version
  // The seats that have signed for the new version, and for the block's epoch or its parent's hour.
  val readySeats = 0.to(ledger.seats - 1).filter(seat => last.block.signers.select(one => one ==
    { seat: seat, term: if (ledger.hasEpochs) ledger.epoch else previous.time / HOUR, version: ledger.version }) != []).size()
  val versionNeverDecreases = ledger.version >= previous.version
  val quorumSigns = hasSwitched implies 3 * readySeats > 2 * ledger.seats
  // Only a required switch, which never leaves rules 7, can do with fewer.
  val fiveSixthsSign = hasSwitched and (previous.version == 7 or ledger.version < 8) implies 6 * readySeats >= 5 * ledger.seats
  val earlierRulesBeginEpochs = hasSwitched and ledger.version < 8 implies ledger.epoch > previous.epoch
  val trailingNeverSwitches = last.block.isTrailing and last.refusal == "" implies last.block.claimed == named(ledger.version)
  // A job is open, or has ended once: with its result, or with a refund if it is of rules 1.
  val endsOnce = ledger.jobs.select(j => not(
    if (j.isOpen()) j.ends == [] else j.ends == ["JOB_SETTLED"] or (j.rules == 1 and j.ends == ["JOB_RULES_CHANGED"]))) == []
  // Later rules cannot read the lanes of rules 1, so such a job would never end.
  val noStrandedJob = ledger.version > 1 implies ledger.jobs.select(j => j.isOpen() and j.rules == 1) == []
  val tokensConserved = ledger.balance + ledger.held() + ledger.paid == FUNDS

  // Witnesses.
  val switchedWithQuorum = hasSwitched and 6 * readySeats < 5 * ledger.seats
  val leftRules7 = hasSwitched and previous.version == 7
  val switchedTwice = hasSwitched and previous.switched != NONE
  val switchedInClosingBlock = hasSwitched and ledger.isClosed
  val switchedAcrossHours = hasSwitched and not(ledger.hasEpochs) and ledger.time / HOUR > previous.time / HOUR
  val trailingSwitchRefused = last.refusal == "BLOCK_AFTER_EPOCH" and last.block.version == LATEST
  val refundedBesideResult = ledger.paid > 0 and hasSwitched and previous.version == 1 and previous.held() > 0
  val settledAfterSwitch = last.job != NONE and ledger.jobs[last.job].rules < ledger.version
}
