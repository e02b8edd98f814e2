// One group of transactions in parts, from its draw to its payment. The rules are in ../protocol/parts.md.
//
// Six calls in one or two orders each move a token between two of three rows, and count themselves. K is 1 and l is 2.
// Each lane numbers the seats in its own order, and any one of them lies. The others may vote late or never. A leader may
// omit a certificate, and a seat of lane 0 may stop waiting for one. certificates.qnt has the details of a lane.
module parts {
  type Call = { source: int, target: int, part: int }
  // Reads and writes are pairs of a row and its value. `call` is the call that the output counts.
  type Record = { reads: Set[(int, int)], writes: Set[(int, int)], call: int, fuel: int }
  // `counts` says how often each call was applied, and `fuel` is that of each order.
  type Result = { rows: List[int], counts: List[int], fuel: List[int] }
  // The first order has `cut` calls. `liars` has a seat for each lane.
  type World = { n: int, lanes: int, calls: List[Call], cut: int, liars: List[int] }
  type Payout = { lane: int, seat: int, tokens: int }
  // `paid` has the paid seats of each lane that a block has closed, and `charges` has what each order pays.
  type Ledger = { hasEnded: bool, paid: int -> List[int], rows: List[int], counts: List[int],
                  charges: List[int], payouts: List[Payout] }
  // A merge is by `seat`, which runs the parts `own`, and has heard of the certificates of the lanes `heard`.
  // A certificate is gossiped, or is ordered by the leader `seat`.
  type Input = { kind: str, seat: int, own: Set[int], heard: Set[int], lane: int, voters: List[int], isLie: bool }

  pure val K = 1
  pure val PER_LANE = 2
  pure val PARTS = Set(0, 1, 2)
  pure val IDS = range(0, 6)
  pure val START = [1, 1, 0]
  // No part exceeds its share of this limit (PT2).
  pure val DECLARED_FUEL = 100
  pure val NULL = -1
  pure val NO_INPUT = { kind: "", seat: 0, own: Set(), heard: Set(), lane: 0, voters: [], isLie: false }
  pure def each(list: List[a], change: a => b): List[b] = list.foldl([], (some, one) => some.append(change(one)))
  pure def sum(list: List[int]): int = list.foldl(0, (a, b) => a + b)
  pure def orderOf(w: World, id: int): int = if (id < w.cut) 0 else 1
  pure def laneOf(w: World, part: int): int = w.lanes - 1 - part % w.lanes                            // PT8

  // The program. Its reads and its fuel depend on the first answer.
  pure def execute(w: World, id: int, rows: List[int]): Record =
    val source = w.calls[id].source
    val target = w.calls[id].target
    if (rows[source] == 0) { reads: Set((source, 0)), writes: Set(), call: id, fuel: 1 }
    else { reads: Set((source, rows[source]), (target, rows[target])), call: id, fuel: 2,
           writes: Set((source, rows[source] - 1), (target, rows[target] + 1)) }
  pure def written(rows: List[int], r: Record): List[int] = r.writes.fold(rows, (some, one) => some.replaceAt(one._1, one._2))
  // Every order has some fuel besides that of its calls.
  pure def nothing(w: World): Result =
    { rows: START, counts: IDS.each(_ => 0), fuel: if (w.cut < IDS.length()) [1, 1] else [1] }
  pure def applied(w: World, s: Result, id: int, r: Record): Result =
    { rows: s.rows.written(r), counts: s.counts.replaceAt(r.call, s.counts[r.call] + 1),
      fuel: s.fuel.replaceAt(w.orderOf(id), s.fuel[w.orderOf(id)] + r.fuel) }
  pure def serial(w: World): Result = IDS.foldl(w.nothing(), (s, id) => w.applied(s, id, w.execute(id, s.rows)))

  // A liar's records claim that their calls have read nothing.
  pure def recordsOf(w: World, part: int, isLie: bool): List[Record] =                                // PT2
    IDS.select(id => w.calls[id].part == part).foldl({ rows: START, records: [] }, (s, id) =>
      val r = w.execute(id, s.rows)
      { rows: s.rows.written(r), records: s.records.append(if (isLie) { ...r, reads: Set() } else r) }).records

  // A part that is missing has no records. `runs` counts the calls that the merge has to run.
  pure def merge(w: World, records: int -> List[Record]): { result: Result, runs: int } =             // PT4
    IDS.foldl({ result: w.nothing(), runs: 0 }, (s, id) =>
      val part = w.calls[id].part
      val at = IDS.select(other => other < id and w.calls[other].part == part).length()
      val rows = s.result.rows
      if (records.get(part) != [] and records.get(part)[at].reads.forall(read => rows[read._1] == read._2))
        { ...s, result: w.applied(s.result, id, records.get(part)[at]) }
      else { result: w.applied(s.result, id, w.execute(id, rows)), runs: s.runs + 1 })

  pure def shares(tokens: int, earners: List[(int, int)]): List[Payout] =                             // U22
    val count = earners.length()
    range(0, count).each(i => { lane: earners[i]._1, seat: earners[i]._2,
                                tokens: tokens / count + (if (i == 0) tokens % count else 0) })
  pure def finish(w: World, s: Ledger, result: Result): Ledger =                                      // PT12
    val charges = result.fuel.each(fuel => PER_LANE * fuel)
    val earners = range(0, w.lanes).foldl([], (some, lane) =>
      val seats = if (s.paid.keys().contains(lane)) s.paid.get(lane) else []
      some.concat(range(0, PER_LANE).each(i => (lane, if (i < seats.length()) seats[i] else NULL))))
    { ...s, hasEnded: true, rows: result.rows, counts: IDS.each(id => s.counts[id] + result.counts[id]),
      charges: charges, payouts: shares(charges.sum(), earners) }
  // A lone order pays for its declared fuel (CT15). Two orders pay nothing, and wait for groups of their own (Z168).
  pure def expire(w: World, s: Ledger): Ledger =
    if (w.cut < IDS.length()) { ...s, hasEnded: true }
    else { ...s, hasEnded: true, charges: [PER_LANE * DECLARED_FUEL], payouts: shares(PER_LANE * DECLARED_FUEL, [(0, NULL)]) }

  var world: World
  // The value for which each seat of lane 0 has voted.
  var votes: int -> Result
  // The certificates that seats have received and checked, as a lane and whether it lies.
  var gossip: Set[(int, bool)]
  var ledger: Ledger
  var previous: Ledger
  var last: { input: Input, isValid: bool, runs: int }

  action init = {
    nondet n = Set(4, 6).oneOf()
    nondet cut = Set(2, 3, 6).oneOf()
    nondet calls = IDS.indices().setOfMaps(0.to(17)).oneOf()
    nondet liars = PARTS.setOfMaps(0.to(n - 1)).oneOf()
    def callOf(i) = { source: i % 3, target: (i + 1 + i / 3 % 2) % 3, part: i / 6 }
    val open = { hasEnded: false, paid: Map(), rows: START, counts: IDS.each(_ => 0), charges: [], payouts: [] }
    all { world' = { n: n, lanes: n / PER_LANE, cut: cut, calls: IDS.each(id => callOf(calls.get(id))),
                     liars: range(0, n / PER_LANE).each(lane => liars.get(lane)) },
          votes' = Map(), gossip' = Set(), ledger' = open, previous' = open,
          last' = { input: NO_INPUT, isValid: true, runs: 0 } }
  }

  action move(after: Ledger, input: Input, isValid: bool, runs: int): bool = all {
    world' = world, ledger' = after, previous' = ledger, last' = { input: input, isValid: isValid, runs: runs } }

  action vote(input: Input): bool =                                                                   // PT14
    val merged = world.merge(PARTS.mapBy(part =>
      val lane = world.laneOf(part)
      if (input.own.contains(part)) world.recordsOf(part, false)
      else if (input.heard.contains(lane)) world.recordsOf(part, gossip.contains((lane, true))) else []))
    all { votes' = votes.put(input.seat, merged.result), gossip' = gossip, move(ledger, input, true, merged.runs) }

  // Honest seats of a lane of parts sign its true records. A seat of lane 0 signs only what it has merged.
  action certify(c: Input): bool =
    val result = if (c.isLie or not(votes.keys().contains(c.voters[0])))
      world.merge(PARTS.mapBy(part => world.recordsOf(part, true))).result else votes.get(c.voters[0])
    def hasSigned(seat) = if (c.isLie) seat == world.liars[c.lane]
      else c.lane > 0 or (votes.keys().contains(seat) and votes.get(seat) == result)
    val isCertified = c.voters.length() > K and c.voters.select(seat => not(hasSigned(seat))) == []   // CT8, CT10
    val isOpen = not(ledger.hasEnded or ledger.paid.keys().contains(c.lane))                          // CT7
    val isValid = isCertified and (c.kind == "gossip" or isOpen)
    val closed = { ...ledger, paid: ledger.paid.put(c.lane, c.voters.select(seat => seat != c.seat or seat < PER_LANE)) }
    val isDecided = c.lane == 0                                                                       // PT11
    all { votes' = votes, gossip' = if (c.lane > 0 and isCertified) gossip.union(Set((c.lane, c.isLie))) else gossip,
          move(if (c.kind == "gossip" or not(isValid)) ledger else if (isDecided) world.finish(closed, result) else closed,
               c, isValid, 0) }

  // A trace ends one step after the group.
  action step = all { not(previous.hasEnded), {
    nondet pace = 0.to(29).oneOf()
    nondet roll = 0.to(5).oneOf()
    nondet seat = 0.to(world.n - 1).oneOf()
    nondet own = PARTS.powerset().oneOf()
    nondet missed = 0.to(world.lanes).oneOf()
    nondet lane = 0.to(world.lanes - 1).oneOf()
    nondet first = (if (roll < 2) Set(world.liars[lane]) else if (lane == 0 and votes != Map()) votes.keys()
                    else 0.to(world.n - 1)).oneOf()
    nondet second = (if (lane == 0 and roll > 2 and votes != Map()) votes.keys() else 0.to(world.n - 1)).oneOf()
    val voters = range(0, world.n).select(one => one == first or (one == second and roll > 0))
    if (pace == 0 and not(ledger.hasEnded))                                                           // CT14
      all { votes' = votes, gossip' = gossip, move(world.expire(ledger), { ...NO_INPUT, kind: "expire" }, true, 0) }
    else if (pace < 11 and not(ledger.hasEnded))
      vote({ ...NO_INPUT, kind: "merge", seat: seat, own: own, heard: gossip.map(one => one._1).exclude(Set(missed)) })
    else certify({ ...NO_INPUT, kind: if (pace < 17 and lane > 0) "gossip" else "order", seat: seat, lane: lane,
                   voters: voters, isLie: roll < 2 })
  } }

  // Invariants.
  val accepted = ledger.paid.keys().contains(0)
  val paidOut = ledger.payouts.each(p => p.tokens).sum()
  // Every honest vote, and the accepted rows and charges, are those of the serial run.
  val serialResult = val expected = world.serial()
    votes.keys().forall(seat => votes.get(seat) == expected) and
    (accepted and ledger.hasEnded implies ledger.rows == expected.rows and ledger.charges == expected.fuel.each(fuel => PER_LANE * fuel))
  val appliedOnce = ledger.counts == IDS.each(_ => if (accepted and ledger.hasEnded) 1 else 0)
  // The group ends with the certificate or the deadline of lane 0, whatever the lanes of parts do.
  val groupEnds = ledger.hasEnded iff (accepted or last.input.kind == "expire" or previous.hasEnded)
  val conserved = paidOut == ledger.charges.sum()
  // Apart from the remainder, a seat's share does not grow when a certificate is left out.
  val fixedShares = val count = world.lanes * PER_LANE
    ledger.payouts.select(p => p.seat != NULL and p.tokens > paidOut / count + paidOut % count) == []

  // Witnesses.
  val hasMerged = last.input.kind == "merge"
  val othersRecordsUsed = hasMerged and last.input.own == Set() and last.runs < IDS.length()
  val conflictRerun = hasMerged and last.input.own == PARTS and last.runs > 0
  val lieRefused = last.input.isLie and last.input.lane > 0 and not(last.isValid)
  val endedWithoutParts = accepted and gossip == Set()
  val everyLanePaid = accepted and ledger.payouts.select(p => p.seat == NULL) == []
  val certificateOmitted = accepted and gossip.exists(one => not(ledger.paid.keys().contains(one._1)))
  val leaderUnpaid = accepted and ledger.paid.get(0).length() < PER_LANE
  val lateRefused = previous.hasEnded and not(last.isValid) and gossip.contains((last.input.lane, false))
  val expiredWithParts = last.input.kind == "expire" and ledger.paid != Map()
}
