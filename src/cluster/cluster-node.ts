/**
 * A node of a cluster: follows the log that another one writes, and leads when it is its turn. One
 * loop, and a tick beside it that keeps the lease and tells the others how far this node is.
 *
 *   joining ──> following ── lease taken ──> taking over ──> leading
 *      ^          │   ^                           │             │
 *      ├ trimmed ─┤   └─ lease lost, or cut off, or fenced, or failed, or handed over
 *      └ diverged ┘ the log has lost records of this node (divergence.ts)
 *
 * The rows (a Replica) stay open all the time; a follower and what leads have them in turn. What
 * leads is made by the owner of the node (`lead`): it opens a shard on the replica, and whatever it
 * likes on the shard. docs/operations/cluster.md has the reasons.
 */
import { CronosError, isCronosError, toCronosError } from "../base/errors.ts";
import { logIndex } from "../base/ids.ts";
import type { LogIndex } from "../base/ids.ts";
import { openStreamLog } from "../log/jetstream/jetstream-log.ts";
import type { StreamLog } from "../log/jetstream/jetstream-log.ts";
import { hasDiverged } from "../log/jetstream/own-history.ts";
import type { Timer } from "../ports/clock.ts";
import { within } from "../ports/sleep.ts";
import { DiskWatch } from "./disk-watch.ts";
import { Following } from "./following.ts";
import { FollowServers, noRows } from "./follow-servers.ts";
import type { Snapshot } from "../store/base-tree.ts";
import { lacksRows } from "./cluster-view.ts";
import type { ClusterView, NodeView, Role } from "./cluster-view.ts";
import { copyFromOthers } from "./copy-from-others.ts";
import { CutOffWatch } from "./cut-off-watch.ts";
import { defaultDeadlines, leaderWaitMs } from "./deadlines.ts";
import { Divergence } from "./divergence.ts";
import { findSuccessor } from "./find-successor.ts";
import { untilReady, untilTakenOver } from "./hand-over-waits.ts";
import { NodeRows } from "./node-rows.ts";
import { nodeViews } from "./node-views.ts";
import { LeaderLease } from "./leader-lease.ts";
import { LogHolds } from "./log-holds.ts";
import type { HeldLog } from "./log-holds.ts";
import { LogRoom } from "./log-room.ts";
import { encodeNews, Members } from "./members.ts";
import type { ClusterNodeOptions, Leader } from "./node-options.ts";
import { answerRequest, askNode, requestOf } from "./node-request.ts";
import type { NodeRequest } from "./node-request.ts";
import { ReplicaCheck } from "./replica-check.ts";
import { pageOf } from "./row-pages.ts";
import { TakeoverBackOff } from "./takeover-back-off.ts";
import { turnMs } from "./whose-turn.ts";

/** The lease is renewed as often, and may miss some renewals. */
const TICK_MS = 400;
/** Calls about the lease that are not answered yet. */
const ASKING_MAX = 5;
/** Pause after an error, and between attempts of a leader with a full disk to hand over. */
const RETRY_MS = 500;
const LEAVE_AGAIN_MS = 10_000;
/** How long a leader that is closed in order waits for appends in doubt. */
const CLOSE_MS_MAX = 10_000;

export class ClusterNode {
  readonly check: ReplicaCheck;
  readonly #options: ClusterNodeOptions;
  readonly #timeoutMs: number;
  readonly #lease: LeaderLease;
  readonly #members: Members;
  readonly #room: LogRoom;
  readonly #holds = new LogHolds();
  readonly #rows: NodeRows;
  readonly #divergence: Divergence;
  #role: Role = "following";
  /** The log while this node leads. */
  #log: StreamLog | undefined;
  #leader: Leader | undefined;
  readonly #following: Following;
  /** The lease was taken, and nothing came of it yet. */
  #isElected = false;
  #epochSeen = 0;
  #isPaused = false;
  #leavesNotBefore = 0;
  #timer: Timer | undefined;
  #asking = 0;
  #isTaking = false;
  /** The node that is to lead instead of this one. */
  #next: string | undefined;
  #stopPassingOn: (() => void) | undefined;
  #isClosed = false;
  /** It is closed, or about to be: it does not lead again. */
  #isRetired = false;
  /** From a takeover until the lease is given back. */
  #term: Promise<void> | undefined;
  readonly #servers: FollowServers;
  readonly #disk: DiskWatch;
  readonly #backOff: TakeoverBackOff;
  readonly #contact: CutOffWatch;
  /** Ends what the loop waits for. */
  #interrupt: () => void = () => {};
  readonly #running: Promise<void>;

  private constructor(options: ClusterNodeOptions, rows: NodeRows) {
    this.#options = options;
    const { base, clock, name, peers } = options;
    this.#timeoutMs = (options.deadlines ?? defaultDeadlines).timeoutMs;
    this.#room = new LogRoom({
      ...options,
      stream: options.log,
      log: () => this.#log,
      applied: () => ({ own: base.appliedIndex, others: this.#members.appliedOfLive }),
      held: (index) => this.#holds.oldest(index),
    });
    const stream = this.#room.watch(options.leases);
    const databaseId = () => options.databaseIdOf?.(rows.replica.store.tip);
    this.#lease = new LeaderLease({ ...options, stream, node: name, databaseId });
    this.#members = new Members(clock, name, this.#timeoutMs);
    this.#servers = new FollowServers(options);
    this.#disk = new DiskWatch(options.disk, base);
    this.#backOff = new TakeoverBackOff(clock);
    this.#contact = new CutOffWatch(clock, this.#members, TICK_MS);
    this.#rows = rows;
    this.#divergence = new Divergence(options, rows, this.#members);
    this.check = new ReplicaCheck({
      ...options,
      members: this.#members,
      timeoutMs: this.#timeoutMs,
      rows: () => (this.answers ? this.#leader?.durableRows?.() : undefined),
      followed: () => (rows.isChecked && rows.isWhole ? this.#following.follower : undefined),
      leader: () => this.leader,
    });
    this.#following = new Following(options, {
      rows,
      servers: this.#servers,
      gate: this.check.gate,
      onChecked: () => {
        this.#become("following");
        this.#tellOthers();
      },
      onEpoch: (epoch) => (this.#epochSeen = Math.max(this.#epochSeen, epoch)),
    });
    peers.onNews((bytes) => {
      const news = this.#members.hear(bytes);
      // Forwarded clients would otherwise wait for the next tick.
      const isNewLeader = news?.role === "taking over" && news.node !== this.lastLeader;
      if (isNewLeader && !this.#leads) void this.#guard(() => this.#keepLease());
    });
    peers.onQuestion(async (question) => {
      const request = requestOf(question);
      if (request) return answerRequest(() => this.check.answer(request) ?? this.#answer(request));
      this.#assertCopyable();
      return pageOf(base, question, rows.history.newest);
    });
    void this.#tick();
    this.#running = this.#run();
  }

  static async start(options: ClusterNodeOptions): Promise<ClusterNode> {
    return new ClusterNode(options, await NodeRows.open(options));
  }

  get role(): Role {
    return this.#role;
  }

  /** It leads, and its lease holds: only then it answers. */
  get answers(): boolean {
    return this.#role === "leading" && this.#lease.isHeld;
  }

  /** The same, also while it takes over. */
  get holdsLease(): boolean {
    return this.#lease.isHeld;
  }

  /** That of the newest leader that is known. */
  get epoch(): number {
    return this.#lease.claim.epoch;
  }

  /** The newest record that this node has. */
  get index(): LogIndex {
    return this.#log?.head ?? this.#rows.replica.index;
  }

  /** `isWhole`: the node has all rows, and they have the history of the log. */
  get storage(): { readonly isWhole: boolean; readonly isFull: boolean } {
    return { isWhole: this.#rows.isWhole && this.#rows.isChecked, isFull: this.#disk.isFull };
  }

  get olderNode(): string | undefined {
    return this.#members.older;
  }

  keepLogFor(holders: readonly string[]): void {
    this.#members.forgetSilent(holders);
  }

  /** How many records others are known to have that this node has not. */
  get recordsBehind(): number {
    return Math.max(0, this.#members.newestIndex - this.index);
  }

  /** The node that leads, as far as is known. */
  get leader(): string | undefined {
    return this.#lease.freeForMs < 0 || this.#lease.isHeld ? this.#lease.claim.node : undefined;
  }

  /** The same, also when its lease is over as far as this node knows. */
  get lastLeader(): string | undefined {
    return this.#lease.claim.node || undefined;
  }

  get lagMs(): number {
    return this.#members.lagMs(this.index);
  }

  /** The cluster as this node sees it. */
  get view(): ClusterView {
    const { name, addresses = {} } = this.#options;
    const { index, lagMs, recordsBehind } = this;
    const role = this.#shownRole;
    const { isFull } = this.#disk;
    const own: NodeView = { name, role, index, recordsBehind, lagMs, addresses, isFull };
    const nodes = nodeViews(own, this.#members, this.leader);
    const {
      ageMs,
      claim: { epoch },
    } = this.#lease;
    const about = { leaseAgeMs: Math.round(ageMs), differing: this.check.differing };
    return { node: name, leader: this.leader, epoch, ...about, nodes };
  }

  get #shownRole(): NodeView["role"] {
    if (this.#role === "following" && !this.#rows.isChecked) return "joining";
    const isPaused = this.#role === "leading" && !this.#lease.isHeld && this.#lease.isOurs;
    return isPaused ? "paused" : this.#role;
  }

  #tellPause(): void {
    const isPaused = this.#shownRole === "paused";
    const isNews = isPaused !== this.#isPaused && (isPaused || this.answers);
    if (isNews) this.#options.onPause?.(isPaused);
    this.#isPaused = isPaused;
  }

  /** A leader that cannot expect to get its lease back ends, so that its clients move on. */
  #watchContact(): void {
    const { isCutOff: wasCutOff } = this.#contact;
    this.#contact.look({ hasLeader: this.leader !== undefined, ...this.#options.brokers });
    const { isCutOff } = this.#contact;
    if (isCutOff !== wasCutOff) this.#options.onCutOff?.(isCutOff);
    if (this.#log === undefined || !this.#isHopeless) return;
    this.#lease.end();
    this.#log.abandon();
    this.#interrupt();
  }

  get #isHopeless(): boolean {
    const { isCutOff, leaderlessMs } = this.#contact;
    return isCutOff || leaderlessMs >= leaderWaitMs(this.#options.deadlines);
  }

  /** What a follower has, which may be old; undefined while it has nothing whole. */
  snapshot(): Snapshot | undefined {
    const { isWhole, isChecked } = this.#rows;
    return isWhole && isChecked ? this.#following.follower?.snapshot() : undefined;
  }

  /**
   * Keeps the log behind a record, by default behind the rows on disk, whichever node leads. Throws
   * UNAVAILABLE while the node copies the rows.
   */
  holdLog(after: number = this.#options.base.appliedIndex): HeldLog {
    this.#assertCopyable();
    const stream = this.#options.log;
    const { wholeFrom } = this.#rows;
    const newest = Math.max(this.index, this.#members.newestIndex);
    return { stream, wholeFrom, newest, release: this.#holds.add(after) };
  }

  #assertCopyable(): void {
    if (this.#rows.mayBeCopied) return;
    const state = this.#rows.mustCopy ? "is still copying another node's rows" : "is not in sync";
    throw new CronosError("UNAVAILABLE", `Node ${this.#options.name} ${state}`);
  }

  /** Before close(): hands over, and only follows from then on. False: it did not lead. */
  async retire(): Promise<boolean> {
    this.#isRetired = true;
    if (this.#term === undefined) return false;
    this.#interrupt();
    await this.#term.catch(() => undefined);
    return true;
  }

  /** Ends in order: another node can lead at once. */
  async close(): Promise<void> {
    this.#isRetired = true;
    this.#isClosed = true;
    this.#interrupt();
    await this.#running;
    this.#timer?.cancel();
    this.#stopPassingOn?.();
    await this.#servers.closed();
    this.#options.peers.close();
    if (this.#rows.isWhole && this.#role !== "stopped") {
      await this.#options.onRowsLeft?.(this.#rows.replica, this.#rows.history);
      await this.#rows.forgetCopy();
    }
    this.#become("stopped");
  }

  /**
   * Has another node lead: `to`, or the one that is most advanced. Any node can be asked. Resolves
   * with the name of the one that has taken over. Throws INVALID_ARGUMENT when `to` is not there,
   * UNAVAILABLE when nobody leads, or the node cannot. A caller that the leader itself must answer
   * before it can end does not wait (`isAwaited`) until the other node has taken over.
   */
  async transfer(to?: string, isAwaited = true): Promise<string> {
    const { clock, name, peers } = this.#options;
    const { leader } = this;
    if (leader === undefined) throw new CronosError("UNAVAILABLE", "There is currently no leader");
    const next = await (leader === name
      ? this.#handOver(to)
      : askNode(peers, leader, { kind: "transfer", to }));
    const isClosed = (): boolean => this.#isClosed;
    if (isAwaited) await untilTakenOver(next, { clock, isClosed, lease: this.#lease });
    return next;
  }

  /** Resolves with the node that will lead, when it can. */
  async #handOver(to: string | undefined): Promise<string> {
    if (this.answers && to === this.#options.name) return to;
    const next = this.answers ? await this.#findNext(to) : "";
    // It may have ended meanwhile.
    if (!this.answers) throw new CronosError("UNAVAILABLE", "This node is not the leader");
    this.#next = next;
    this.#interrupt();
    return next;
  }

  #findNext(to?: string): Promise<string> {
    const { clock, peers } = this.#options;
    const own = { members: this.#members, leader: this.#leader, index: () => this.index };
    return findSuccessor({ ...own, clock, peers, timeoutMs: this.#timeoutMs }, to);
  }

  async #answer(request: NodeRequest): Promise<string> {
    if (request.kind === "present") return this.#options.name;
    if (request.kind === "index") return String(this.index);
    if (request.kind === "transfer") return this.#handOver(request.to);
    if (request.kind === "lead") await this.#runForLeader();
    else if (request.kind === "ready") await this.#ready(request.index);
    return this.#options.name;
  }

  async #ready(index: number): Promise<void> {
    const { clock, name } = this.#options;
    const obstacle = (): string | undefined => {
      if (this.#mayLead && this.index >= index) return undefined;
      const restS = Math.ceil(this.#backOff.leftMs / 1_000);
      if (restS > 0) return `it has just failed to take over, and may try again in ${restS} s`;
      return `it is ${this.#role}, at record ${this.index} of ${index}`;
    };
    const isClosed = (): boolean => this.#isRetired;
    await untilReady({ clock, name, timeoutMs: this.#timeoutMs, obstacle, isClosed });
    // A takeover would have to wait for it.
    await this.#following.follower?.idle();
  }

  async #run(): Promise<void> {
    while (!this.#isClosed && this.#role !== "stopped") {
      try {
        if (this.#rows.mustCopy) await this.#copy();
        else await this.#follow();
        if (!this.#isElected) continue;
        await (this.#term = this.#lead().finally(() => (this.#term = undefined)));
      } catch (error) {
        await this.#failed(toCronosError(error));
      }
    }
  }

  async #failed(error: CronosError): Promise<void> {
    if (this.#isClosed) return;
    if (hasDiverged(error)) {
      this.#rows.isChecked = false;
      this.#become("diverged");
      await this.#guard(() => this.#divergence.handle(error));
    } else this.#options.onError?.(error);
    await this.#pause(RETRY_MS);
  }

  #become(role: Role): void {
    if (role === this.#role) return;
    // Without rows it still passes clients on, and answers for its status.
    if (!lacksRows(role)) this.#stopPassingOn?.();
    else if (!lacksRows(this.#role)) this.#stopPassingOn = this.#servers.serve(noRows);
    this.#role = role;
    this.#options.onRole?.(role);
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#options.clock.after(ms, resolve);
      this.#interrupt = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  async #copy(): Promise<void> {
    this.#become("joining");
    const tick = () => this.#pause(TICK_MS);
    const isClosed = () => this.#isClosed;
    await copyFromOthers(this.#rows, { members: this.#members, tick, isClosed });
  }

  async #follow(): Promise<void> {
    if (this.#isClosed || this.#isElected) return;
    this.#interrupt = () => this.#following.stop();
    if (this.#role !== "diverged") this.#become("following");
    await this.#following.run();
  }

  async #lead(): Promise<void> {
    this.#become("taking over");
    this.#tellOthers();
    this.#isElected = false;
    const ended = new Promise<void>((resolve) => {
      this.#interrupt = resolve;
    });
    const { epoch } = this.#lease.claim;
    try {
      // Lost already, while the follower ended.
      if (this.#isRetired || !this.#lease.isOurs) return;
      const { clock, random } = this.#options;
      const stream = this.#room.watch(this.#options.log);
      const onEnd = (): void => this.#interrupt();
      const { replica, history } = this.#rows;
      const log = await openStreamLog({ stream, clock, random, epoch, onEnd, history });
      this.#log = log;
      // The next look at the log tells that the rows must be copied.
      if (replica.index + 1 < log.first) return;
      this.#leader = await this.#options.lead(log, {
        epoch,
        replica,
        leadership: this.#lease,
        othersNeedFrom: () => logIndex(this.#holds.oldest(this.#members.neededFrom - 1) + 1),
      });
      this.#backOff.succeeded();
      if (!this.#isRetired) this.#become("leading");
      await ended;
    } catch (error) {
      const { epochInLog } = toCronosError(error).details;
      if (typeof epochInLog === "number") this.#epochSeen = Math.max(this.#epochSeen, epochInLog);
      else this.#backOff.failed({ hadLease: this.#lease.isHeld });
      throw error;
    } finally {
      await this.#endLeading();
    }
  }

  async #endLeading(): Promise<void> {
    const { clock } = this.#options;
    const leader = this.#leader;
    const log = this.#log;
    // In order, what is on its way is answered first. Else another node may lead already.
    const isInOrder = (this.#isRetired || this.#next !== undefined) && this.#lease.isHeld;
    if (!isInOrder) this.#lease.end();
    else if (leader !== undefined && this.#next === undefined) {
      this.#next = await this.#findNext().catch(() => undefined);
    }
    const giveUp = clock.after(isInOrder ? CLOSE_MS_MAX : 0, () => void log?.close());
    try {
      await (leader ?? log)?.close();
    } catch (error) {
      // Nobody knows what still has the rows: only another process can go on with them.
      this.#become("stopped");
      throw error;
    } finally {
      giveUp.cancel();
      this.#leader = undefined;
      this.#log = undefined;
      await this.#giveLease();
    }
  }

  async #giveLease(): Promise<void> {
    const { clock, peers } = this.#options;
    const next = this.#next;
    this.#next = undefined;
    // It has run out, and the attempt would only delay the start of the follower.
    if (this.#isHopeless && !this.#lease.isHeld) return this.#lease.end();
    const wasOurs = this.#lease.isOurs;
    await this.#lease.giveBack(next);
    if (next === undefined || !wasOurs) return;
    // It would find out by itself, but later.
    const taking = askNode(peers, next, { kind: "lead" });
    await within(clock, this.#timeoutMs, taking).catch(() => undefined);
  }

  async #tick(): Promise<void> {
    const { clock } = this.#options;
    const startedAt = clock.monotonic();
    // Not waited for: the lease is short, and one lost answer must not hold up the next call.
    void this.#guard(() => this.#keepLease());
    this.#tellPause();
    this.#watchContact();
    await this.#guard(async () => {
      await this.#disk.look();
      this.#members.isFull = this.#disk.isFull;
      this.#leaveToOthers();
      this.#tellOthers();
      this.#persist();
      this.check.tick();
      this.#room.tick();
      await this.#rows.forgetCopy();
    });
    if (this.#role === "stopped" || (this.#isClosed && this.#log === undefined)) return;
    const leftMs = startedAt + this.#tickMs - clock.monotonic();
    this.#timer = clock.after(Math.max(0, leftMs), () => void this.#tick());
  }

  async #guard(run: () => Promise<void>): Promise<void> {
    try {
      await run();
    } catch (error) {
      if (!isCronosError(error, "UNAVAILABLE")) this.#options.onError?.(toCronosError(error));
    }
  }

  /** Until the next tick, or until the lease can be taken. */
  get #tickMs(): number {
    const dueMs = Math.ceil(this.#turnMs - this.#lease.freeForMs);
    return this.#role === "following" && dueMs > 0 ? Math.min(dueMs, TICK_MS) : TICK_MS;
  }

  get #turnMs(): number {
    return turnMs(this.#lease, this.#members, this.index);
  }

  #persist(): void {
    const isEnding = this.#isRetired || this.#next !== undefined;
    if (isEnding || this.#disk.isFull) return;
    const owner = this.#role === "leading" ? this.#leader : this.#following.follower;
    this.#rows.persist(this.index, owner);
  }

  /** A leader whose disk is full lets another node lead that has room. */
  #leaveToOthers(): void {
    const now = this.#options.clock.monotonic();
    if (!this.#disk.isFull || !this.answers || now < this.#leavesNotBefore) return;
    if (!this.#members.live.some(({ isFull, isJoining }) => !isFull && !isJoining)) return;
    this.#leavesNotBefore = now + LEAVE_AGAIN_MS;
    void this.#guard(async () => void (await this.#handOver(undefined)));
  }

  #tellOthers(): void {
    const { name, base, peers, addresses = {} } = this.#options;
    const { index, lagMs } = this;
    const isJoining = !this.#rows.mayBeCopied;
    // All of the log is needed until it is known from where on.
    const applied = this.#rows.mustCopy ? 0 : this.#holds.oldest(base.appliedIndex);
    const about = { role: this.#shownRole, lagMs, addresses, isFull: this.#disk.isFull };
    const is = { isJoining, leads: this.#leads, differing: this.check.differing };
    peers.tell(encodeNews({ node: name, index, applied, ...is, ...about }));
  }

  async #keepLease(): Promise<void> {
    if (this.#asking >= ASKING_MAX) return;
    this.#asking++;
    try {
      if (this.#leads) await this.#renew();
      else if (this.#role !== "stopped") await this.#runForLeader();
    } finally {
      this.#asking--;
    }
  }

  get #leads(): boolean {
    return this.#isElected || this.#role === "leading" || this.#role === "taking over";
  }

  async #renew(): Promise<void> {
    await this.#lease.renew();
    if (!this.#lease.isOurs && this.#leads) this.#interrupt();
  }

  async #runForLeader(): Promise<void> {
    await this.#lease.look();
    if (this.#isTaking || !this.#mayLead || this.#lease.freeForMs < this.#turnMs) return;
    this.#isTaking = true;
    const isTaken = await this.#lease.take(this.#epochSeen).finally(() => {
      this.#isTaking = false;
    });
    if (!isTaken || !this.#mayLead) return;
    this.#isElected = true;
    this.#interrupt();
  }

  get #mayLead(): boolean {
    const isFree = this.#role === "following" && !this.#isRetired && !this.#isElected;
    return isFree && this.#rows.isChecked && this.#backOff.leftMs === 0;
  }
}
