// Motions on the limits of a network. The rules are in ../protocol/motions.md.
//
// Any account may vote at any time, on any number and change. Seats change their owners and are expelled, all within
// one epoch. Each step is a block, and times are in seconds.
module motions {
  // `amount` is the new space, the tokens to issue, or the new fee.
  type Change = { kind: str, amount: int }
  type Vote = { owner: int, change: Change, cast: int, count: int }
  type Limits = { space: int, fee: int, issued: int, passed: int }
  // `owners` has the account of each seat.
  type Ledger = { time: int, owners: List[int], expelled: Set[int], votes: List[Vote], limits: Limits }
  // A vote is by the account `who`. The seat `who` is entrusted to the account `number`, or expelled.
  type Input = { kind: str, who: int, number: int, change: Change }
  type Event = { input: Input, time: int, hasPassed: bool }

  pure val HOUR = 3600
  pure val WEEK = 7 * 24 * HOUR
  pure val BURST = 8
  pure val FEE_MAX = 256
  // What the genesis leaves of the maximum supply.
  pure val ROOM = 10
  pure val NO_CHANGE = { kind: "", amount: 0 }
  pure def ofKind(kind: str, amounts: Set[int]): Set[Change] = amounts.map(amount => { kind: kind, amount: amount })
  pure val CHANGES = ofKind("space", Set(99, 100, 101, 102)).union(ofKind("issue", Set(1, 4, 6, ROOM, ROOM + 1)))
    .union(ofKind("fee", Set(0, 1, FEE_MAX, FEE_MAX + 1)))

  pure def quorum(s: Ledger): int = 2 * s.owners.length() / 3 + 1
  pure def seatsOf(s: Ledger, account: int): int =
    s.owners.indices().filter(seat => s.owners[seat] == account).exclude(s.expelled).size()
  pure def openVotes(s: Ledger): List[Vote] = s.votes.select(v => s.seatsOf(v.owner) > 0 and s.time < v.cast + WEEK)
  pure def isWithinBounds(limits: Limits, change: Change): bool =                                     // G81
    if (change.kind == "space") change.amount > limits.space
    else if (change.kind == "issue") limits.issued + change.amount <= ROOM
    else change.amount != limits.fee and change.amount > 0 and change.amount <= FEE_MAX
  pure def countOf(s: Ledger, account: int): int =                                                    // G82
    s.openVotes().select(v => v.owner == account and s.time < v.cast + HOUR).foldl(1, (_, v) => v.count + 1)

  pure def refusalOf(s: Ledger, vote: Input): str =
    if (s.seatsOf(vote.who) == 0) "SEAT_UNKNOWN"                                                      // G79
    else if (vote.number != s.limits.passed + 1) "MOTION_NUMBER"                                      // G80
    else if (not(s.limits.isWithinBounds(vote.change))) "MOTION_BOUNDS"
    else if (s.countOf(vote.who) > BURST) "MOTION_TOO_OFTEN"
    else ""

  pure def afterVote(s: Ledger, vote: Input): Ledger =
    val change = vote.change
    val votes = s.openVotes().select(v => v.owner != vote.who)                                        // G83
      .append({ owner: vote.who, change: change, cast: s.time, count: s.countOf(vote.who) })
    val seats = votes.select(v => v.change == change).foldl(0, (sum, v) => sum + s.seatsOf(v.owner))
    if (seats < s.quorum()) { ...s, votes: votes }
    else { ...s, votes: [], limits: {                                                                 // G84
      space: if (change.kind == "space") change.amount else s.limits.space,
      fee: if (change.kind == "fee") change.amount else s.limits.fee,
      issued: s.limits.issued + (if (change.kind == "issue") change.amount else 0),
      passed: vote.number } }

  var ledger: Ledger
  var previous: Limits
  var last: { input: Input, refusal: str }
  // Every input that was not refused, and whether it changed the limits. Only the invariants depend on it.
  var history: List[Event]
  // These only make quorums and bursts likely.
  var habits: { favorite: Change, isChatty: bool }

  action init = {
    nondet n = Set(4, 5, 7).oneOf()
    nondet isChatty = Set(true, false).oneOf()
    val limits = { space: 100, fee: 1, issued: 0, passed: 0 }
    all { ledger' = { time: 0, owners: range(0, n), expelled: Set(), votes: [], limits: limits },
          previous' = limits, history' = [], habits' = { favorite: { kind: "issue", amount: 4 }, isChatty: isChatty },
          last' = { input: { kind: "wait", who: 0, number: 0, change: NO_CHANGE }, refusal: "" } }
  }

  action move(after: Ledger, input: Input, refusal: str): bool = all {
    ledger' = after, previous' = ledger.limits, last' = { input: input, refusal: refusal },
    history' = if (refusal != "") history
      else history.append({ input: input, time: after.time, hasPassed: after.limits != ledger.limits }) }

  action step = {
    nondet pace = 0.to(19).oneOf()
    nondet delay = 0.to(59).oneOf()
    nondet roll = 0.to(11).oneOf()
    nondet seat = ledger.owners.indices().oneOf()
    nondet account = 0.to(ledger.owners.length()).oneOf()
    nondet change = CHANGES.oneOf()
    val s = { ...ledger, time: ledger.time + (if (delay < 4) [HOUR - 1, HOUR, WEEK - 1, WEEK][delay] else 1) }
    val isStale = not(ledger.limits.isWithinBounds(habits.favorite)) or last.refusal == "" and ledger.limits != previous
    val favorite = if (isStale and roll > 5) change else habits.favorite
    val vote = { kind: "vote", who: if (habits.isChatty and pace > 8) s.owners[0] else account,
                 number: if (roll == 0 and s.limits.passed > 0) s.limits.passed
                         else s.limits.passed + (if (roll == 1) 2 else 1),
                 change: if (roll == 2) change else favorite }
    val isMember = not(s.expelled.contains(seat))
    all { habits' = { ...habits, favorite: favorite },
      if (pace < 2 and isMember)                                                                      // G30
        move({ ...s, owners: s.owners.replaceAt(seat, account) },
             { kind: "entrust", who: seat, number: account, change: NO_CHANGE }, "")
      else if (pace == 2 and roll < 6 and isMember and s.owners.length() - s.expelled.size() > s.quorum()) // G53, G54
        move({ ...s, expelled: s.expelled.union(Set(seat)) }, { kind: "expel", who: seat, number: 0, change: NO_CHANGE }, "")
      else if (s.refusalOf(vote) == "") move(s.afterVote(vote), vote, "")
      else move(s, vote, s.refusalOf(vote)) }
  }

  // Invariants. They count from the history, and not from the stored votes.
  val limits = ledger.limits
  val hasPassed = limits != previous
  val cast = history.select(e => e.input.kind == "vote")
  // The account's latest vote is for the motion of this step, and less than a week old.
  def supports(account: int): bool = cast.foldl(false, (found, e) => if (e.input.who != account) found
    else e.input.number == last.input.number and e.input.change == last.input.change and ledger.time - e.time < WEEK)
  // The free votes of this step's account within an hour, since the last event that `renews` them.
  def recentVotes(renews: Event => bool): int = history.foldl(0, (count, e) => if (renews(e)) 0
    else if (e.input.kind == "vote" and e.input.who == last.input.who and ledger.time - e.time < HOUR) count + 1 else count)

  // The current owners of more than two thirds of all seats have voted for a change. Expelled seats do not count.
  val quorumDecides = hasPassed implies 2 * ledger.owners.length() <
    3 * ledger.owners.indices().filter(seat => not(ledger.expelled.contains(seat)) and supports(ledger.owners[seat])).size()
  // The motions that have passed have the numbers 1, 2, 3 and so on.
  val passesOnce = hasPassed implies last.input.number == history.select(e => e.hasPassed).length()
  val boundedSupply = limits.issued <= ROOM
  val growingSpace = limits.space >= previous.space
  val boundedFee = limits.fee > 0 and limits.fee <= FEE_MAX
  // An account gets more than eight free votes in an hour only after a motion has passed, or after a paid transfer.
  val boundedVotes = last.input.kind == "vote" and last.refusal == "" implies
    ledger.owners.select(owner => owner == last.input.who) != [] and
    recentVotes(e => e.hasPassed or e.input.kind == "entrust") <= BURST
  // The state has at most one vote for each seat.
  val boundedState = ledger.votes.length() <= ledger.owners.length()

  // Witnesses.
  val spaceRaised = limits.space > 100
  val feeRaised = limits.fee == FEE_MAX
  val supplyExhausted = limits.issued == ROOM
  val passedWithNewOwner = hasPassed and ledger.seatsOf(ledger.owners.length()) > 0 and supports(ledger.owners.length())
  val passedAfterExpulsion = hasPassed and ledger.expelled != Set()
  val voteExpired = ledger.votes.select(v => ledger.time >= v.cast + WEEK) != []
  val burstRefused = last.refusal == "MOTION_TOO_OFTEN"
  // The count of G82 is lost with the vote, which G83 removes while its account owns no seat.
  val transferRenewsVotes = last.input.kind == "vote" and recentVotes(e => e.hasPassed) > BURST
}
