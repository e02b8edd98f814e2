// One certificate lane, from its draw to its payment. The rules are in ../protocol/certificates.md.
//
// A leader has proposed twin blocks, which give one job id two different inputs and the same order of seats. Seats vote
// on both. The ledger is that of fork 0, which becomes final. Seats are numbered in the lane's order, and hashes are
// ideal. A leader may put any signed votes into a certificate, or omit it. Values (H10) and epochs are not modeled.
module certificates {
  // `answer` is a claim, which stands for its name F, or the class of an abstention. `isProved` says that T fits.
  type Vote = { seat: int, draw: int, answer: str, isProved: bool }
  // An abstention has the claim "". The listed votes are what the signatures really cover.
  type Certificate = { draw: int, claim: str, voters: List[Vote], dissents: List[Vote] }
  type Slot = { seat: int, verdict: str, fuel: int }
  // `needed` is the accept table, whose later rows are K + 1 (S2).
  type Plan = { n: int, k: int, l: int, needed: List[int] }
  // `result` is the accepted claim or the class. `overdue` is 0 until a block finds the deadline due.
  type Lane = { outcome: str, result: str, slots: List[Slot], overdue: int }
  type Block = { leader: int, time: int }

  pure val PLANS = Set(
    { n: 4, k: 1, l: 2, needed: [] },
    { n: 7, k: 2, l: 3, needed: [] },
    { n: 7, k: 1, l: 2, needed: [] },   // K < f
    { n: 10, k: 3, l: 3, needed: [3] }, // sampled: K votes can be enough, and K + 1 voters are more than l
    { n: 4, k: 2, l: 3, needed: [] })   // the adversary quorum
  pure val FUEL = 10
  pure val DEADLINE = 4
  pure val CLAIMS = Set("true", "twin", "lie")
  pure val PERMANENT = Set("inadmissible", "lawless")
  pure val CLASSES = PERMANENT.union(Set("timeout", "unavailable"))
  pure val NONE = { draw: 0, claim: "", voters: [], dissents: [] }
  pure def min(a, b) = if (a < b) a else b
  pure def max(a, b) = if (a > b) a else b
  pure def f(plan: Plan): int = (plan.n - 1) / 3
  pure def drawId(fork: int): int = fork                                                              // CT6
  pure def setOf(votes: List[Vote]): Set[Vote] = votes.indices().map(i => votes[i])
  pure def seats(votes: List[Vote]): Set[int] = votes.setOf().map(v => v.seat)

  // The checks of a certificate.
  pure def isInOrder(votes: List[Vote]): bool = votes.indices().forall(i => i == 0 or votes[i - 1].seat < votes[i].seat)
  pure def needed(plan: Plan, d: int): int = if (d >= 0 and d < plan.needed.length()) plan.needed[d] else plan.k + 1
  pure def isJustEnough(plan: Plan, voters: List[Vote]): bool =                                       // CT8
    voters.indices().filter(i => i + 1 >= plan.needed(voters[i].seat - i)) == Set(voters.length() - 1)
  pure def classOf(plan: Plan, voters: List[Vote]): str =                                             // CT9
    val first = voters[0].answer
    if (PERMANENT.contains(first) and voters.setOf().forall(v => v.answer == first))
      (if (voters.length() == min(plan.k, plan.f()) + 1) first else "")
    else if (voters.length() != plan.n - plan.f()) ""
    else if (voters.select(v => v.answer == "timeout").length() > plan.f()) "timeout" else "unavailable"
  pure def agrees(v: Vote, claim: str): bool = v.answer == claim and v.isProved

  pure def refusalOf(lane: Lane, plan: Plan, c: Certificate): str =
    if (lane.outcome != "open") "LANE_CLOSED"                                                         // CT7
    else if (c.draw != drawId(0)) "LANE_NOT_DRAWN"
    else if (not(and {
      c.voters.isInOrder(),
      if (c.claim == "") plan.classOf(c.voters) != "" else plan.isJustEnough(c.voters),
      c.dissents.isInOrder(),                                                                         // CT10
      c.dissents.setOf().forall(v => not(v.agrees(c.claim) or c.voters.seats().contains(v.seat))),
    })) "LANE_CERTIFICATE"
    else if (c.voters.setOf().forall(v => v.draw == c.draw and (c.claim == "" or v.agrees(c.claim)))
      and c.dissents.setOf().forall(v => v.draw == c.draw)) "" else "STATEMENT_SIGNATURE"

  pure def close(lane: Lane, plan: Plan, c: Certificate, proposer: int): Lane =
    val paid = c.voters.seats().filter(seat => c.claim != "" and (seat != proposer or seat < plan.l))  // CT12
    val share = FUEL * plan.l / max(paid.size(), plan.l)
    def verdict(seat) =                                                                               // CT11
      if (c.voters.seats().contains(seat)) (if (c.claim == "") "abstaining" else "agreed")
      else c.dissents.select(v => v.seat == seat).foldl("passed-over", (_, v) =>
        if (v.answer == c.claim) "unproven" else "dissenting")
    { ...lane, outcome: if (c.claim == "") "abstained" else "accepted",
      result: if (c.claim == "") plan.classOf(c.voters) else c.claim,
      slots: range(0, plan.n).select(seat => seat < plan.l or verdict(seat) != "passed-over").foldl([], (slots, seat) =>
        slots.append({ seat: seat, verdict: verdict(seat), fuel: if (paid.contains(seat)) share else 0 })) }

  // `blocks` begins with the block that wrote the lane, and ends with the current one.
  pure def endBlock(lane: Lane, plan: Plan, blocks: List[Block]): Lane =                              // CT14
    val height = blocks.length() - 1
    val overdue = if (lane.overdue == 0) height else lane.overdue
    val leaders = overdue.to(height).map(h => blocks[h].leader)
    if (lane.outcome != "open" or blocks[height].time < DEADLINE) lane
    else { ...lane, overdue: overdue, outcome: if (leaders.size() > plan.f()) "expired" else "open" }

  // K seats lie, and sign anything, including a copy of the true claim. Up to f are faulty: they abstain for temporary
  // reasons at will. The `copier` is neither, but may repeat any name without its T. The `lagger` may be unavailable.
  // `job` is "fine", or the class for which honest seats may abstain.
  var world: { plan: Plan, liars: Set[int], faulty: Set[int], copier: int, lagger: int, job: str }
  var votes: List[Vote]
  var blocks: List[Block]
  var lane: Lane
  var previous: Lane
  var last: { certificate: Certificate, refusal: str }
  val current = blocks[blocks.length() - 1]

  action init = {
    nondet plan = PLANS.oneOf()
    nondet start = Set(0, 1, 2).oneOf()
    nondet roll = 0.to(6).oneOf()
    val job = if (roll < 3) ["unavailable", "timeout", "inadmissible"][roll] else "fine"
    def seatAt(i) = (start + i * (if (roll == 3) 3 else 1)) % plan.n
    val open = { outcome: "open", result: "", slots: [], overdue: 0 }
    all { world' = { plan: plan, liars: 0.to(plan.k - 1).map(i => seatAt(i)), faulty: 0.to(plan.f() - 1).map(i => seatAt(i)),
                     copier: seatAt(plan.k), lagger: seatAt(plan.n - 1), job: job },
          votes' = [], blocks' = [{ leader: seatAt(0), time: 0 }], lane' = open, previous' = open,
          last' = { certificate: NONE, refusal: "" } }
  }

  action move(signed: List[Vote], chain: List[Block], after: Lane, c: Certificate, refusal: str): bool = all {
    world' = world, votes' = signed, blocks' = chain, lane' = after, previous' = lane,
    last' = { certificate: c, refusal: refusal } }

  // Some seats vote on one fork. Each gives the wished answer if its role allows that, and otherwise computes the task.
  action vote(fork: int, wish: str, absent: Set[int]): bool =
    def voteOf(seat) =
      val mayAbstain = wish == world.job or (wish == "unavailable" and (seat == world.lagger or world.job != "fine"))
        or (world.faulty.contains(seat) and CLASSES.exclude(PERMANENT).contains(wish))
      val isCopy = seat == world.copier and CLAIMS.contains(wish)
      val computed = if (fork == 0) "true" else "twin"
      { seat: seat, draw: drawId(fork), answer: if (world.liars.contains(seat) or mayAbstain or isCopy) wish else computed,
        isProved: not(isCopy) }
    val signed = range(0, world.plan.n).select(seat => not(absent.contains(seat))).foldl(votes, (some, seat) =>
      if (some.setOf().contains(voteOf(seat))) some else some.append(voteOf(seat)))
    move(signed, blocks, lane, NONE, "")

  // The latest vote of each seat that passes the test, in the lane's order.
  def latest(test: Vote => bool): List[Vote] = range(0, world.plan.n).foldl([], (found, seat) =>
    found.concat(votes.foldl([], (one, v) => if (v.seat == seat and test(v)) [v] else one)))
  pure def take(some: List[Vote], count: int): List[Vote] = some.slice(0, min(count, some.length()))

  // The current leader builds a certificate around one vote. Most choices only make valid certificates likely.
  action certify = all { votes != [], {
    val plan = world.plan
    nondet like = votes.setOf().oneOf()
    nondet flaw = Set("none", "skip", "short", "long", "repeat", "unproved", "mix", "relabel", "dissent", "frame").oneOf()
    nondet other = votes.setOf().oneOf()
    nondet count = (if (CLAIMS.contains(like.answer)) Set(plan.l, plan.k + 1)
                   else Set(min(plan.k, plan.f()) + 1, plan.n - plan.f())).oneOf()
    val claim = if (CLAIMS.contains(like.answer)) like.answer else ""
    val isMixed = flaw == "mix" or (claim == "" and Set("unproved", "dissent", "frame").contains(flaw))
    val found = latest(v => and {
      v.draw == like.draw, v.isProved or flaw == "unproved", flaw != "skip" or v.seat != other.seat,
      v.answer == like.answer or (isMixed and CLAIMS.contains(v.answer) == (claim != "")) })
    val voters = take(if (flaw == "repeat") found.take(1).concat(found) else found,
                      count + (if (flaw == "short") -1 else if (flaw == "long") 1 else 0))
    val dissents = if (claim == "" or not(CLAIMS.contains(other.answer))) [] else if (flaw == "frame") [other]
      else latest(v => flaw == "dissent" and v.draw == like.draw and CLAIMS.contains(v.answer) and not(v.agrees(claim))
        and not(voters.seats().contains(v.seat))).take(8)
    val c = { draw: if (flaw == "relabel") drawId(0) else like.draw, claim: claim, voters: voters, dissents: dissents }
    if (voters == []) move(votes, blocks, lane, NONE, "")
    else
      val refusal = lane.refusalOf(plan, c)
      move(votes, blocks, if (refusal == "") lane.close(plan, c, current.leader) else lane, c, refusal)
  } }

  // A trace ends one step after the lane.
  action step = all { previous.outcome == "open", {
    nondet pace = 0.to(11).oneOf()
    nondet roll = 0.to(3).oneOf()
    nondet fork = Set(0, if (roll == 0) 1 else 0).oneOf()
    nondet wish = (if (roll < 2) CLAIMS.union(CLASSES) else if (world.job == "fine") Set("lie")
                   else Set(world.job, if (roll == 2) "timeout" else world.job)).oneOf()
    nondet absent = 0.to(3).powerset().filter(some => some.size() <= pace % 3).oneOf()
    nondet leader = 0.to(world.plan.n - 1).oneOf()
    val block = { leader: leader, time: current.time + 1 + roll }
    if (votes == [] or pace < 3) vote(fork, wish, absent)
    else if (pace < 5) move(votes, blocks.append(block), lane.endBlock(world.plan, blocks), NONE, "")
    else certify
  } }

  // Invariants.
  val accepted = lane.outcome == "accepted"
  val paid = lane.slots.select(s => s.fuel > 0)
  val isBadDraw = world.plan.l <= world.plan.k and 0.to(world.plan.l - 1).subseteq(world.liars)
  val hasJustClosed = previous.outcome == "open" and lane.outcome != "open"
  // Theorem 4: only a bad draw certifies a wrong claim, such as the twin's. An early draw (CT2) is never bad.
  val correctResult = accepted and lane.result != "true" implies isBadDraw
  // A seat that computes the task is never shown as a dissenter from the true claim.
  val fairVerdicts = lane.result == "true" implies lane.slots.select(s => Set("dissenting", "unproven").contains(s.verdict)
    and not(world.liars.contains(s.seat) or s.seat == world.copier)) == []
  // Faulty seats and one seat that lags can neither end a lane nor choose a class that blames the order.
  val honestAbstention = lane.outcome == "abstained" and world.plan.k <= world.plan.f() implies
    world.job != "fine" and Set("unavailable", world.job).contains(lane.result)
  // Before a lane expires, an honest leader has had a block after the deadline.
  val fairExpiry = lane.outcome == "expired" implies
    blocks.slice(0, blocks.length() - 1).select(b => b.time >= DEADLINE and not(world.faulty.contains(b.leader))) != []
  // A lane pays for at most l executions, and only with a claim.
  val boundedCost = paid.foldl(0, (sum, s) => sum + s.fuel) <= (if (accepted) world.plan.l * FUEL else 0)
  // A leader outside the first l seats earns nothing by adding its own vote.
  val noSelfPayment = hasJustClosed implies paid.select(s => s.seat >= world.plan.l and s.seat == current.leader) == []
  // A lane that has ended never changes.
  val finalOutcome = previous.outcome != "open" implies lane == previous

  // Witnesses.
  val acceptedWithoutFirstSeat = accepted and lane.slots[0].verdict == "passed-over"
  val acceptedLie = accepted and lane.result == "lie"
  val acceptedByQuorum = accepted and world.plan.k > world.plan.f()
  val dissentShown = lane.slots.select(s => s.verdict == "dissenting") != []
  val copyShown = lane.slots.select(s => s.verdict == "unproven") != []
  val sharesDivided = paid.length() > world.plan.l
  val leaderUnpaid = lane.slots.select(s => s.verdict == "agreed" and s.fuel == 0) != []
  // CT12 does not stop a leader among the first l seats from copying the claim to get its share.
  val lyingLeaderPaid = hasJustClosed and lane.result == "true" and
    paid.select(s => world.liars.contains(s.seat) and s.seat == current.leader) != []
  val twinRefused = last.refusal == "STATEMENT_SIGNATURE" and last.certificate.claim == "twin"
  val jobRefused = lane.result == "inadmissible"
  val timedOut = lane.result == "timeout"
  val expired = lane.outcome == "expired"
}
