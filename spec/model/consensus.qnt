// Consensus in one epoch, with four seats. The rules are those of spec/protocol/consensus.md.
// One seat is Byzantine: it signs every vote, and proposes on any parent. The others can crash.
// The network can lose, repeat and reorder messages, and a view can time out at any moment.
module consensus {
  type Subject = { kind: str, view: int, block: int }
  type Node = {
    seat: int, view: int, root: int,
    log: Set[Subject],           // its own votes after the root
    votes: Set[(int, Subject)],  // the counted votes
    certs: Set[Subject],
    blocks: List[int],           // in the order of their announcement
    valid: Set[int],
    applied: int,                // on disk: the latest root that the host has validated
    signed: List[Subject],       // on disk (VR5), and known to the network: all its votes
    relayed: List[Subject],      // the certificates that it relayed
    durable: int,                // how many of those are certainly on disk
  }

  pure val SEATS = Set(0, 1, 2, 3)
  pure val QUORUM = 3
  pure def leader(view: int): int = view % 4 // one schedule that C1 allows

  // Block 0 is the first root. Blocks 50 to 54 belong to view 5. The body of block 53 is invalid,
  // and the proposer of block 54 is not the leader.
  pure def viewOf(block: int): int = block / 10
  pure def notar(block: int): Subject = { kind: "notar", view: viewOf(block), block: block }
  pure def final(block: int): Subject = { kind: "final", view: viewOf(block), block: block }
  pure def skip(view: int): Subject = { kind: "skip", view: view, block: 0 }
  pure def has(subjects: Set[Subject], kind: str, view: int): bool =
    subjects.exists(s => s.view == view and s.kind == kind)
  pure def highest(numbers: Set[int]): int = numbers.fold(0, (a, b) => if (a > b) a else b)
  pure def setOf(items: List[a]): Set[a] = items.foldl(Set(), (s, x) => s.union(Set(x)))
  pure def knows(n: Node, block: int): bool = n.blocks.select(b => b == block) != []

  var byzantine: Set[int]
  var nodes: int -> Node
  var ancestors: int -> Set[int]

  def parentOf(block: int): int = highest(ancestors.get(block))
  def extends(a: int, b: int): bool = a == b or ancestors.get(a).contains(b)
  def isValid(block: int): bool = ancestors.get(block).union(Set(block)).forall(b => b % 10 != 3)
  def isRejected(block: int): bool = block % 10 == 4 or viewOf(parentOf(block)) >= viewOf(block) // C16
  val honest = nodes.keys()
  val sent = honest.mapBy(i => setOf(nodes.get(i).signed))
  def signers(s: Subject): Set[int] = honest.filter(i => sent.get(i).contains(s)).union(byzantine)
  val voted = honest.fold(Set(), (subjects, i) => subjects.union(sent.get(i)))
  val certified = voted.filter(s => signers(s).size() >= QUORUM)

  pure def ignores(n: Node, s: Subject): bool = s.view <= viewOf(n.root) or n.certs.has(s.kind, s.view) // C10

  // C11 to C14
  pure def adopt(n: Node, s: Subject): Node =
    if (n.ignores(s)) n
    else {
      val m = { ...n, certs: n.certs.union(Set(s)), relayed: n.relayed.append(s),
        view: highest(Set(n.view, s.view + 1)) }
      if (s.kind != "final") m
      else { ...m, root: s.block, certs: m.certs.filter(c => c.view >= s.view),
        log: m.log.filter(v => v.view > s.view), votes: m.votes.filter(v => v._2.view > s.view),
        blocks: m.blocks.select(b => b == s.block or viewOf(b) > s.view),
        valid: m.valid.filter(b => b == s.block or viewOf(b) > s.view) }
    }

  // C6, C7
  pure def tally(n: Node, seat: int, s: Subject): Node =
    if (n.votes.filter(v => v._1 == seat and v._2.view == s.view and v._2.kind == s.kind).size() >= 2) n
    else { ...n, votes: n.votes.union(Set((seat, s))) }

  // C5, C8
  pure def count(n: Node, seat: int, s: Subject): Node = {
    val m = n.tally(seat, s)
    if (s.view <= viewOf(n.root)) n
    else if (m.votes.filter(v => v._2 == s).size() >= QUORUM) m.adopt(s) else m
  }

  // C11, C12. A certificate's votes matter only as evidence, so the model attributes them to the other seats.
  pure def receive(n: Node, s: Subject): Node =
    if (n.ignores(s)) n else SEATS.exclude(Set(n.seat)).fold(n, (m, i) => m.tally(i, s)).adopt(s)

  pure def sign(n: Node, s: Subject): Node =
    count({ ...n, log: n.log.union(Set(s)), signed: n.signed.append(s),
      durable: n.relayed.length() }, n.seat, s)

  // VR3
  pure def canExtend(n: Node, parent: int): bool = and {
    parent == n.root or n.certs.contains(notar(parent)),
    viewOf(parent) >= viewOf(n.root) and viewOf(parent) < n.view,
    range(viewOf(parent) + 1, n.view).select(v => not(n.certs.contains(skip(v)))) == [],
  }

  // C22, VR2, VR4
  pure def voteFinal(n: Node): Node =
    n.certs.filter(c => c.kind == "notar" and c.view > viewOf(n.root)
      and not(n.log.has("skip", c.view)) and not(n.log.has("final", c.view))
    ).fold(n, (m, c) => m.sign(final(c.block)))

  // C21, VR1
  def voteNotar(n: Node): Node = {
    val ready = n.blocks.select(b => viewOf(b) == n.view and not(n.log.has("notar", n.view))
      and n.valid.contains(b) and n.canExtend(parentOf(b)))
    if (ready == []) n else n.sign(notar(ready.head())).voteFinal()
  }

  // Follows every input. C21 can apply at most once for each block.
  def settle(n: Node): Node = {
    val m = n.blocks.select(b => viewOf(b) >= n.view).foldl(n.voteFinal(), (k, _) => k.voteNotar())
    if (m.valid.contains(m.root)) { ...m, applied: m.root } else m
  }

  // C16 to C18
  def store(n: Node, block: int): Node = {
    val isNamed = block == n.root or n.certs.contains(notar(block))
    val rivals = n.blocks.select(b => viewOf(b) == viewOf(block))
    val hasRoom = viewOf(block) > viewOf(n.root) and rivals.length() < 2
    if (isRejected(block) or n.knows(block) or not(isNamed or hasRoom)) n
    else { ...n, blocks: n.blocks.append(block) }
  }

  // C19, C20
  pure def validate(n: Node, block: int): Node =
    if (n.knows(block)) { ...n, valid: n.valid.union(Set(block)) } else n

  // C30
  pure def boot(seat: int, root: int, signed: List[Subject], relayed: List[Subject]): Node = {
    val log = setOf(signed.select(s => s.view > viewOf(root)))
    val fresh = { seat: seat, view: viewOf(root) + 1, root: root, applied: root, signed: signed,
      log: log, votes: log.map(s => (seat, s)), blocks: [root], valid: Set(root),
      certs: if (root == 0) Set() else setOf(relayed.select(s => s == notar(root)).append(final(root))),
      relayed: [], durable: 0 }
    val started = range(0, highest(setOf(relayed).map(s => s.view)) + 1).foldl(fresh, (n, view) =>
      relayed.select(s => s.view == view).foldl(n, (m, s) => m.receive(s).voteFinal()))
    { ...started, relayed: relayed, durable: relayed.length() }
  }

  action init = {
    nondet faulty = SEATS.powerset().filter(s => s.size() == 1).oneOf()
    all {
      byzantine' = faulty,
      nodes' = SEATS.exclude(faulty).mapBy(seat => boot(seat, 0, [], [])),
      ancestors' = Map(0 -> Set()),
    }
  }

  // Gives the same input to a group of nodes.
  action input(group: Set[int], handle: Node => Node): bool = all {
    nodes' = group.fold(nodes, (updated, i) => updated.set(i, settle(handle(nodes.get(i))))),
    byzantine' = byzantine,
    ancestors' = ancestors,
  }

  action create(block: int, parent: int): bool = all {
    not(ancestors.keys().contains(block)),
    parent == 0 or not(isRejected(parent)),
    ancestors' = ancestors.put(block, ancestors.get(parent).union(Set(parent))),
    byzantine' = byzantine,
  }

  // C25, C26. The block takes precedence in C21. A dropped block is never published.
  action built(n: Node, view: int, parent: int): bool = {
    val own = 10 * view + (if (ancestors.keys().contains(10 * view)) 1 else 0)
    val m = { ...n, blocks: [own].concat(n.blocks) }
    if (view < n.view or n.log.has("notar", view) or not(n.canExtend(parent))) input(Set(), k => k)
    else all { create(own, parent), nodes' = nodes.set(n.seat, m.validate(own).sign(notar(own)).settle()) }
  }

  // C24
  action propose = {
    nondet seat = honest.filter(i => leader(nodes.get(i).view) == i).oneOf()
    val n = nodes.get(seat)
    val parents = n.valid.filter(b => n.canExtend(b))
    all { parents != Set() and not(n.log.has("notar", n.view)), n.built(n.view, highest(parents)) }
  }

  // The host answers an outdated request.
  action proposeLate = {
    nondet view = honest.map(i => nodes.get(i).view).map(v => Set(v - 1, v)).flatten()
      .filter(v => honest.exists(i => i == leader(v) and v <= nodes.get(i).view)).oneOf()
    nondet parent = ancestors.keys().filter(b => viewOf(b) < view and isValid(b)).oneOf()
    nodes.get(leader(view)).built(view, parent)
  }

  val front = highest(honest.map(i => nodes.get(i).view))

  action forge(since: int): bool = {
    nondet block = (10 * front).to(10 * front + 13)
      .filter(b => b % 10 <= 3 and byzantine.contains(leader(viewOf(b)))).oneOf()
    nondet parent = ancestors.keys().filter(b => viewOf(b) < viewOf(block) and viewOf(b) >= since - 2).oneOf()
    all { create(block, parent), nodes' = nodes }
  }

  // A block that C16 rejects, for its proposer or for its parent's view.
  action forgeHeader = {
    nondet parent = ancestors.keys().filter(b => viewOf(b) >= front - 1).oneOf()
    val block = 10 * front + (if (byzantine.contains(leader(front)) and viewOf(parent) >= front) 2 else 4)
    all { create(block, parent), nodes' = nodes }
  }

  // The Byzantine seat votes for three blocks of one view, whether or not they exist.
  action equivocate(group: Set[int]): bool = {
    nondet seat = byzantine.oneOf()
    nondet subjects = Set("notar", "final").map(kind =>
      [2, 1, 0].foldl([], (list, i) => list.append({ kind: kind, view: front, block: 10 * front + i }))).oneOf()
    input(group, n => subjects.foldl(n, (m, s) => m.count(seat, s)))
  }

  action announce(group: Set[int], since: int): bool = {
    nondet block = ancestors.keys().filter(b => b > 0 and viewOf(b) >= since).oneOf()
    input(group, n => n.store(block))
  }

  action deliverBlock(group: Set[int], since: int): bool = {
    nondet block = ancestors.keys().filter(b => b > 0 and viewOf(b) >= since - 1 and isValid(b)
      and group.exists(i => not(nodes.get(i).valid.contains(b)))).oneOf()
    input(group, n => n.store(block).validate(block))
  }

  action deliverVotes(group: Set[int], since: int): bool = {
    nondet subject = voted.filter(s => s.view >= since - 1).oneOf()
    nondet voters = Set(signers(subject), byzantine, signers(subject).exclude(byzantine)).oneOf()
    input(group, n => range(0, 4).select(i => voters.contains(i)).foldl(n, (m, i) => m.count(i, subject)))
  }

  action deliverCertificate(group: Set[int], since: int): bool = {
    nondet subject = certified.filter(s => s.view >= since - 1
      and group.exists(i => not(nodes.get(i).certs.contains(s)))).oneOf()
    input(group, n => n.receive(subject))
  }

  // C23
  action timeout(group: Set[int]): bool = input(group, n =>
    if (n.log.has("skip", n.view) or n.log.has("final", n.view)) n else n.sign(skip(n.view)))

  // A crash loses the memory, and possibly the latest certificates and the headers. If it interrupts
  // a step, a certificate can be on disk without the vote that follows from it.
  action restart = {
    nondet seat = honest.oneOf()
    val n = nodes.get(seat)
    nondet stored = n.durable.to(n.relayed.length()).map(kept => n.relayed.slice(0, kept))
      .union(certified.filter(s => s.view == n.view).map(s => n.relayed.append(s))).oneOf()
    nondet headers = Set([], n.blocks.select(b => b > n.applied)).oneOf()
    input(Set(seat), _ => headers.foldl(boot(seat, n.applied, n.signed, stored), store))
  }

  // The dice favor recent messages, large groups and few faults, so that short traces make progress.
  action step = {
    nondet dice = 0.to(44).oneOf()
    nondet group = honest.powerset().filter(g => g.size() > dice % 2).oneOf()
    val since = if (dice % 7 == 0) 0 else front
    if (dice < 3) any { restart }
    else if (dice > 41) any { proposeLate, forgeHeader, equivocate(group) }
    else if (dice < 12) any { timeout(group), announce(group, since), deliverVotes(group, since) }
    else any {
      propose, forge(since), deliverBlock(group, since), deliverCertificate(group, since),
      deliverVotes(group, since),
    }
  }

  val notarized = certified.filter(s => s.kind == "notar").map(s => s.block)
  // Includes every block for which the Byzantine seat could show a certificate to a verifier.
  val finals = certified.filter(s => s.kind == "final").map(s => s.block)
    .union(honest.map(i => nodes.get(i).root))

  // D1, D9: the final blocks are on one chain.
  val agreement = finals.forall(a => finals.forall(b => a < b or a.extends(b)))
  // D6: a final block's view is never skipped, and no later notarized block omits it.
  val finality = finals.forall(a => not(certified.contains(skip(viewOf(a))))
    and notarized.forall(b => viewOf(b) < viewOf(a) or b.extends(a)))
  // D5: a final block can be applied completely, and so can its ancestors.
  val validity = finals.forall(isValid)
  // C9: no evidence exists against an honest seat.
  val noEvidence = honest.forall(i => sent.get(i).forall(s => s.kind == "skip" or
    sent.get(i).forall(t => t.view != s.view or
      (if (t.kind == s.kind) t == s else s.kind == "notar" or t.kind == "notar"))))

  // Witnesses: some trace reaches each of these states.
  val threeFinalBlocks = finals.exclude(Set(0)).size() >= 3
  val finalAfterSkip = finals.exists(b => viewOf(b) > viewOf(parentOf(b)) + 1)
  val skippedViewInChain = finals.exists(b => certified.contains(skip(viewOf(parentOf(b)))))
  val notarizedFork = notarized.exists(a => finals.exists(b => a < b and not(b.extends(a))))
  val splitVote = voted.exists(s => voted.exists(t => s.view == t.view and s.block > t.block and t.block > 0))
  val unseenRoot = honest.exists(i => not(nodes.get(i).knows(nodes.get(i).root)))
  val restartedAfterVoting = honest.exists(i =>
    nodes.get(i).log.exists(s => s.kind == "notar" and not(nodes.get(i).valid.contains(s.block))))
}
