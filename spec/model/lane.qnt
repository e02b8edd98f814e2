// One lane, from its draw to its outcome. The rules are in ../protocol/lanes.md.
//
// Seats are numbered in the lane's order (F12), so the draw decides which numbers are Byzantine. Hashes are ideal: a
// commit consists of a claim and of whether its proof is valid. Leaders may delay, repeat or omit any statement.
// Fuel, values (H10) and the limit of 16,384 slots are not modeled.
module lane {
  type Commit = { claim: str, isProved: bool }
  type Slot = { wave: int, seat: int, commit: Commit, equivocated: bool, abstained: str, named: bool }
  // `due` and `since` are the deadline and the first block of the wave's current phase.
  type Wave = { round: int, isOpen: bool, due: int, since: int }
  // `first` is the size of wave 0. `needed` is the accept table, whose later rows are K + 1 (S2).
  type Plan = { n: int, k: int, first: int, needed: List[int], waves: int }
  // `leaders` has an entry for each block, including the current one.
  type Lane = { plan: Plan, outcome: str, waves: List[Wave], slots: List[Slot], published: List[str],
                reopened: bool, time: int, leaders: List[int] }

  pure val PLANS = Set(
    { n: 4, k: 1, first: 2, needed: [], waves: 5 },
    { n: 4, k: 1, first: 3, needed: [], waves: 4 },      // a spare seat (S24)
    { n: 7, k: 2, first: 2, needed: [2], waves: 4 },     // sampled: K votes can be enough
    { n: 10, k: 1, first: 2, needed: [1, 1], waves: 3 }, // sampled with a spare seat, and K < f
    { n: 10, k: 3, first: 3, needed: [3], waves: 2 },    // the last wave needs more leaders
    { n: 4, k: 2, first: 3, needed: [], waves: 4 },      // the adversary quorum (S27, S28)
    { n: 7, k: 4, first: 5, needed: [], waves: 3 })
  pure val WINDOW = { commit: 2, reveal: 3, publication: 4 }
  pure val CLAIMS = Set("true", "lie")
  pure val PERMANENT = Set("inadmissible", "lawless")
  pure val TEMPORARY = Set("timeout", "unavailable")
  pure val NONE = { claim: "", isProved: false }
  pure val TRUTH = { claim: "true", isProved: true }
  pure def min(a, b) = if (a < b) a else b
  pure def max(a, b) = if (a > b) a else b
  pure def faulty(plan: Plan): int = (plan.n - 1) / 3

  // Counting. A set of slots is given by their places in the public order.
  pure def places(l: Lane, test: Slot => bool): Set[int] = l.slots.indices().filter(i => test(l.slots[i]))
  pure def seats(l: Lane, slots: Set[int]): Set[int] = slots.map(i => l.slots[i].seat)
  pure def needed(plan: Plan, d: int): int = if (d < plan.needed.length()) plan.needed[d] else plan.k + 1
  pure def fillsPrefix(plan: Plan, slots: Set[int]): bool = slots.exists(i =>
    val votes = slots.filter(j => j <= i).size()
    votes >= plan.needed(i + 1 - votes))
  pure def enough(l: Lane, slots: Set[int]): bool =                                                   // H12, H13
    if (l.reopened) l.seats(slots).size() > l.plan.k else l.plan.fillsPrefix(slots)
  pure def naming(l: Lane, claim: str): Set[int] = l.places(s => s.named and s.commit.claim == claim)
  pure def voting(l: Lane, claim: str): Set[int] = l.naming(claim).filter(i => l.slots[i].commit.isProved)  // H4
  pure def ripe(l: Lane): Set[str] = CLAIMS.filter(claim => l.enough(l.naming(claim)))
  pure def unopened(l: Lane): Set[int] = l.places(s => s.commit != NONE and not(s.equivocated or s.named))
  pure def sealed(l: Lane): Set[int] = l.unopened().filter(i => l.waves[l.slots[i].wave].isOpen)
  pure def silent(l: Lane): Set[int] = l.places(s => l.waves[s.wave].isOpen and s.commit == NONE and s.abstained == "")
  pure def suffice(l: Lane): bool = CLAIMS.exists(claim => l.enough(l.sealed().union(l.naming(claim))))
  pure def abstains(l: Lane, classes: Set[str]): bool =
    classes.exists(class => l.seats(l.places(s => s.abstained == class)).size() > min(l.plan.k, l.plan.faulty()))  // H27
  pure def height(l: Lane): int = l.leaders.length() - 1

  // Statements.
  pure def refusalOf(l: Lane, kind: str, i: int, c: Commit): str =
    val s = l.slots[i]
    val isOpen = l.waves[s.wave].isOpen
    if (l.outcome != "open") "CLOSED"                                                                 // H5
    else if (kind == "otherDraw") "NOT_DRAWN"
    else if (kind == "commit")                                                                        // H6
      if (s.abstained != "") "ABSTAINED" else if (not(isOpen)) "COMMIT_LATE"
      else if (s.commit == c or s.equivocated) "KNOWN" else ""
    else if (kind == "name")                                                                          // H8, H9
      if (s.named) "KNOWN" else if (s.equivocated) "EQUIVOCATED" else if (s.commit != c) "REVEAL_MISMATCH"
      else if (isOpen and not(l.silent() == Set() and l.suffice())) "REVEAL_EARLY" else ""
    else if (kind == "publish")                                                                       // H10, H11
      if (l.published.select(claim => claim == c.claim) != []) "KNOWN"
      else if (l.voting(c.claim).contains(i) and l.enough(l.voting(c.claim))) "" else "CLAIM_EARLY"
    else if (s.commit != NONE) "COMMITTED" else if (s.abstained != "") "KNOWN" else ""                // H7

  pure def closeRound(l: Lane): Lane = { ...l, waves: l.waves.foldl([], (waves, w) =>
    waves.append(if (w.isOpen) { ...w, isOpen: false, due: l.time + WINDOW.reveal, since: l.height() } else w)) }
  pure def withSlot(l: Lane, i: int, s: Slot): Lane = { ...l, slots: l.slots.replaceAt(i, s) }

  // The kind of an abstention is its class.
  pure def record(l: Lane, kind: str, i: int, c: Commit): Lane =
    val s = l.slots[i]
    if (kind == "commit") l.withSlot(i, if (s.commit == NONE) { ...s, commit: c } else { ...s, equivocated: true })
    else if (kind == "name") withSlot(if (l.waves[s.wave].isOpen) l.closeRound() else l, i, { ...s, named: true })
    else if (kind == "publish") { ...l, published: l.published.append(c.claim) }
    else l.withSlot(i, { ...s, abstained: kind })

  // Waves.
  pure def addWave(l: Lane, drawn: List[int]): Lane =
    val w = l.waves.length()
    val round = if (w > 0 and l.waves[w - 1].isOpen) l.waves[w - 1].round else w
    val due = l.time + WINDOW.commit * min(2 ^ w, 8)                                                  // H26
    { ...l, outcome: "open", waves: l.waves.append({ round: round, isOpen: true, due: due, since: l.height() }),
      slots: drawn.foldl(l.slots, (slots, seat) =>
        slots.append({ wave: w, seat: seat, commit: NONE, equivocated: false, abstained: "", named: false })) }

  pure def drawNext(l: Lane): Lane =
    val used = l.slots.length()
    if (used < l.plan.n)
      val votes = l.sealed().size() + CLAIMS.fold(0, (most, claim) =>                                 // H22
        max(most, l.seats(l.naming(claim)).size() / (if (l.ripe().contains(claim)) 2 else 1)))
      val count = if (l.plan.k > l.plan.faulty()) l.plan.n                                            // H28
        else max(1, l.plan.needed(used - votes) - votes) * min(l.waves.length(), 2)                   // S15, S16
      l.addWave(range(used, min(used + count, l.plan.n)))                                             // H23
    else
      val heard = l.seats(l.sealed().union(l.places(s => s.named)))                                   // H24
      addWave({ ...l, reopened: true }, range(0, l.plan.n).select(seat => not(heard.contains(seat))))

  // The end of a block. The outcome "undrawn" stands for an open lane whose next wave is due.
  pure def isOver(l: Lane, w: Wave, extra: int, leaders: int): bool =                                 // L33
    l.time >= w.due + extra and l.leaders.indices().filter(h => h > w.since).map(h => l.leaders[h]).size() >= leaders

  pure def endBlock(l: Lane): Lane =
    val last = l.waves[l.waves.length() - 1]
    val isLast = l.waves.length() == l.plan.waves
    val f = l.plan.faulty()
    val leaders = if (isLast) f + 1 else min(f + 1, 3)
    def waited(count) = l.silent().forall(i => l.isOver(l.waves[l.slots[i].wave], 0, count))
    def become(isDue, outcome) = if (isDue) { ...l, outcome: outcome } else l
    val afterWave = if ((isLast or l.slots.length() >= l.plan.n) and l.abstains(TEMPORARY)) "abstained"  // H20
      else if (isLast) "expired" else "undrawn"                                                       // H25
    if (l.outcome != "open") l
    else if (l.published.length() > 1) become(true, "contradiction")                                  // H14
    else if (l.published != [])                                                                       // H15
      become(l.ripe().subseteq(Set(l.published[0])) or l.isOver(last, WINDOW.publication, f + 1), "accepted")
    else if (l.abstains(PERMANENT)) become(true, "abstained")                                         // H16
    else if (last.isOpen and l.suffice()) (if (waited(leaders)) l.closeRound() else l)                // H17
    else if (last.isOpen) become(waited(1), afterWave)                                                // H18
    else if (l.ripe() == Set()) become(l.unopened() == Set() or l.isOver(last, 0, leaders), afterWave)  // H19
    else become(l.isOver(last, WINDOW.publication, leaders), afterWave)

  var lane: Lane
  var previous: Lane
  var byzantine: Set[int]
  var refusal: str
  var bias: str  // "badJob" is an inadmissible or lawless job; the other values only set probabilities
  // What the last step did. For a block, `kind` is "block".
  var input: { kind: str, place: int, commit: Commit }

  action init = {
    nondet chosen = Set("none", "collude", "stall", "abstain", "badJob").oneOf()
    nondet plan = PLANS.filter(p => chosen == "stall" implies p.needed(0) == 1).oneOf()
    nondet liars = 0.to(min(plan.n - 1, plan.k + 3)).powerset().filter(some => some.size() == plan.k).oneOf()
    val drawn = addWave({ plan: plan, outcome: "open", waves: [], slots: [], published: [], reopened: false,
                          time: 0, leaders: [0] }, range(0, plan.first))                              // H21
    all { lane' = drawn, previous' = drawn, bias' = chosen,
          byzantine' = if (chosen == "collude" or chosen == "stall") 0.to(plan.k - 1) else liars,
          refusal' = "", input' = { kind: "draw", place: 0, commit: NONE } }
  }

  action move(after: Lane, code: str, kind: str, i: int, c: Commit): bool = all {
    lane' = after, previous' = lane, byzantine' = byzantine, bias' = bias,
    refusal' = code, input' = { kind: kind, place: i, commit: c } }

  // An honest seat states only the true claim, and abstains for a permanent reason only if the job is bad.
  action offer(kind: str, i: int, wish: Commit): bool =
    val isHonest = not(byzantine.contains(lane.slots[i].seat))
    val c = if (isHonest) TRUTH else wish
    val code = lane.refusalOf(kind, i, c)
    all { isHonest and PERMANENT.contains(kind) implies bias == "badJob",
          move(if (code == "") lane.record(kind, i, c) else lane, code, kind, i, c) }

  action anyStatement = {
    nondet class = PERMANENT.union(TEMPORARY).oneOf()
    nondet kind = Set("commit", "name", "publish", "otherDraw", class).oneOf()
    nondet i = lane.slots.indices().oneOf()
    nondet c = tuples(CLAIMS, Bool).oneOf()
    offer(kind, i, { claim: c._1, isProved: c._2 })
  }

  // A special case of anyStatement, which makes random traces progress.
  action nextStatement(kind: str, among: Set[int]): bool = all { among != Set(), {
    nondet i = among.oneOf()
    nondet roll = 0.to(4).oneOf()
    offer(kind, i, if (kind == "commit") { claim: if (roll < 2 and bias != "collude") "true" else "lie", isProved: roll != 0 }
                   else lane.slots[i].commit)
  } }

  // Ends a block and begins the next one, which draws a wave that is due (L44).
  action nextBlock = {
    nondet leader = 0.to(lane.plan.n - 1).oneOf()
    nondet elapsed = Set(1, 2, 9).oneOf()
    val begun = { ...lane.endBlock(), time: lane.time + elapsed, leaders: lane.leaders.append(leader) }
    move(if (begun.outcome == "undrawn") begun.drawNext() else begun, "", "block", 0, NONE)
  }

  // A trace ends one step after the lane.
  action step = all { previous.outcome == "open", {
    nondet pace = 0.to(7).oneOf()
    nondet reason = (if (bias == "badJob") PERMANENT else TEMPORARY).oneOf()
    val response = if (Set("abstain", "badJob").contains(bias) and pace < 3) reason else "commit"
    val isStalling = bias == "stall" and lane.waves.length() == 1
    val isPrompt = (bias == "collude" or isStalling) and pace > 0
    if (isPrompt and lane.silent() != Set()) nextStatement("commit", lane.silent())
    else if (isPrompt and pace > 1 and lane.unopened() != Set()) nextStatement("name", lane.unopened())
    else if (isStalling) nextBlock
    else any {
      anyStatement, nextBlock, nextStatement(response, lane.silent()),
      nextStatement("name", lane.unopened()), nextStatement("publish", lane.places(s => s.named)) }
  } }

  // Invariants.
  val accepted = lane.outcome == "accepted"
  val isBadDraw = lane.plan.fillsPrefix(byzantine)
  // D9, theorem 4: a lie is published only after a bad draw, and never in a reopened lane.
  val correctResult = lane.published.select(claim => claim == "lie") != [] implies isBadDraw and not(lane.reopened)
  // D9, theorem 7: with the adversary quorum, a published claim has the votes of a quorum, and is true.
  val quorumResult = lane.plan.k > lane.plan.faulty() implies lane.published.select(claim =>
    claim == "lie" or lane.seats(lane.voting(claim)).size() <= 2 * lane.plan.n / 3) == []
  // D9: seats that merely repeat a name do not help to publish its claim.
  val independentVotes = lane.published.indices().forall(p =>
    lane.seats(lane.places(s => s.named and s.commit == { claim: lane.published[p], isProved: true })).size()
      >= lane.plan.needed(0))
  // D9: no seat commits after seeing a name of its own round.
  val blindCommits = input.kind == "commit" and refusal == "" implies
    lane.places(s => s.named and lane.waves[s.wave].round == lane.waves[lane.slots[input.place].wave].round) == Set()
  // D9: up to f Byzantine seats alone cannot void a job.
  val honestAbstention = lane.outcome == "abstained" and byzantine.size() <= lane.plan.faulty() implies
    not(lane.seats(lane.places(s => s.abstained != "")).subseteq(byzantine))
  // D1, D5: an accepted lane has exactly one result.
  val oneResult = accepted implies lane.published.length() == 1
  // D6: a lane that has ended never changes.
  val finalOutcome = previous.outcome != "open" implies lane == { ...previous, time: lane.time, leaders: lane.leaders }

  // Witnesses.
  val acceptedAtOnce = accepted and lane.waves.length() == 1
  val acceptedAfterReopening = accepted and lane.reopened
  val acceptedDespiteRival = accepted and lane.ripe().size() == 2
  val acceptedLie = accepted and lane.published == ["lie"]
  val acceptedByQuorum = accepted and lane.plan.k > lane.plan.faulty()
  val contradiction = lane.outcome == "contradiction"
  val abstained = lane.outcome == "abstained" and lane.abstains(TEMPORARY)
  val jobRefused = lane.outcome == "abstained" and lane.abstains(PERMANENT)
  val expired = lane.outcome == "expired"
  val commitAfterPublication = input.kind == "commit" and refusal == "" and lane.published != []
}
