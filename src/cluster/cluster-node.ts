/**
 * The state machine of a cluster node. The node follows the leader's log, and becomes the leader
 * when it acquires the lease. A main loop performs the current role, and a periodic tick maintains
 * the lease and sends heartbeats.
 *
 *   joining ──> following ── lease taken ──> taking over ──> leading
 *      ^          │   ^                           │             │
 *      ├ trimmed ─┤   └─ lease lost, or cut off, or fenced, or failed, or handed over
 *      └ diverged ┘ the log has lost records of this node (divergence.ts)
 *
 * The node's Replica stays open throughout, and is used by either the follower or the leader. The
 * `lead` option creates the leader: it opens a shard on the replica, and any services on that
 * shard. docs/design/cluster.md explains the design.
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

/** The interval between heartbeats and lease renewals. The lease survives a few missed renewals. */
const TICK_MS = 400;
/** The maximum number of lease requests in flight. */
const ASKING_MAX = 5;
/**
 * The delay after an error, and the interval at which a leader with a full disk tries to hand over.
 */
const RETRY_MS = 500;
const LEAVE_AGAIN_MS = 10_000;
/** How long a leader that steps down gracefully waits for appends with an unknown outcome. */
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
  /** The writable log, which exists only while this node is the leader. */
  #log: StreamLog | undefined;
  #leader: Leader | undefined;
  readonly #following: Following;
  /** Whether the node has acquired the lease but not yet started the takeover. */
  #isElected = false;
  #epochSeen = 0;
  #isPaused = false;
  #leavesNotBefore = 0;
  #timer: Timer | undefined;
  #asking = 0;
  #isTaking = false;
  /** The node that the leader is handing over to. */
  #next: string | undefined;
  #stopPassingOn: (() => void) | undefined;
  #isClosed = false;
  /** Whether the node is closed or about to close, and must not become the leader again. */
  #isRetired = false;
  /** The current term as leader, from the start of the takeover until the lease is released. */
  #term: Promise<void> | undefined;
  readonly #servers: FollowServers;
  readonly #disk: DiskWatch;
  readonly #backOff: TakeoverBackOff;
  readonly #contact: CutOffWatch;
  /** Interrupts the main loop's current wait. */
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
      // Read the lease now, or forwarded clients would wait for the next tick to reach the new
      // leader.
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

  /** Whether the node is the leader and holds a valid lease. Only then may it serve requests. */
  get answers(): boolean {
    return this.#role === "leading" && this.#lease.isHeld;
  }

  /** Whether the node holds a valid lease, which is also the case during its takeover. */
  get holdsLease(): boolean {
    return this.#lease.isHeld;
  }

  /** The epoch of the newest known leader. */
  get epoch(): number {
    return this.#lease.claim.epoch;
  }

  /** The newest record that this node has. */
  get index(): LogIndex {
    return this.#log?.head ?? this.#rows.replica.index;
  }

  /**
   * The state of the local data. `isWhole` means that the node has all rows and that they match the
   * log's history.
   */
  get storage(): { readonly isWhole: boolean; readonly isFull: boolean } {
    return { isWhole: this.#rows.isWhole && this.#rows.isChecked, isFull: this.#disk.isFull };
  }

  get olderNode(): string | undefined {
    return this.#members.older;
  }

  keepLogFor(holders: readonly string[]): void {
    this.#members.forgetSilent(holders);
  }

  /** The number of records by which this node trails the most advanced node. */
  get recordsBehind(): number {
    return Math.max(0, this.#members.newestIndex - this.index);
  }

  /** The name of the current leader, or undefined if no valid lease is known. */
  get leader(): string | undefined {
    return this.#lease.freeForMs < 0 || this.#lease.isHeld ? this.#lease.claim.node : undefined;
  }

  /** The name of the last known leader, even if its lease seems to have expired. */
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

  /**
   * Makes a leader step down if it cannot expect to regain its lease, so that its clients try
   * another node.
   */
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

  /**
   * Returns a possibly stale snapshot of a follower's rows, or undefined if they are incomplete or
   * unverified.
   */
  snapshot(): Snapshot | undefined {
    const { isWhole, isChecked } = this.#rows;
    return isWhole && isChecked ? this.#following.follower?.snapshot() : undefined;
  }

  /**
   * Makes the leader, whichever node that is, retain the log after the given record. The default is
   * the last flushed record. Throws UNAVAILABLE while this node is copying rows.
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

  /**
   * Hands over before close(), and remains a follower from then on. Returns false if this node was
   * not the leader.
   */
  async retire(): Promise<boolean> {
    this.#isRetired = true;
    if (this.#term === undefined) return false;
    this.#interrupt();
    await this.#term.catch(() => undefined);
    return true;
  }

  /** Shuts the node down gracefully, so that another node can take over at once. */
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
   * Transfers leadership to `to`, or to the most advanced node, and resolves with the new leader's
   * name. It can be called on any node. Throws INVALID_ARGUMENT if `to` is not available, and
   * UNAVAILABLE if there is no leader or the successor cannot take over.
   *
   * If `isAwaited` is false, it does not wait for the takeover. That is necessary for a request
   * that the old leader must answer before it can step down.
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

  /** Starts a handover, and resolves with the successor's name once that node is ready. */
  async #handOver(to: string | undefined): Promise<string> {
    if (this.answers && to === this.#options.name) return to;
    const next = this.answers ? await this.#findNext(to) : "";
    // This node may have lost leadership in the meantime.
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
    // Wait for a running flush now, because it would otherwise delay the takeover.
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
    // A node without usable rows still forwards clients and reports its status.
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
      // The lease may have been lost while the follower was stopping.
      if (this.#isRetired || !this.#lease.isOurs) return;
      const { clock, random } = this.#options;
      const stream = this.#room.watch(this.#options.log);
      const onEnd = (): void => this.#interrupt();
      const { replica, history } = this.#rows;
      const log = await openStreamLog({ stream, clock, random, epoch, onEnd, history });
      this.#log = log;
      // The log no longer goes back to these rows. The follower will detect that and copy them
      // again.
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
    // A graceful handover first answers the requests in flight. Otherwise another node may already
    // be the leader, so the lease ends at once.
    const isInOrder = (this.#isRetired || this.#next !== undefined) && this.#lease.isHeld;
    if (!isInOrder) this.#lease.end();
    else if (leader !== undefined && this.#next === undefined) {
      this.#next = await this.#findNext().catch(() => undefined);
    }
    const giveUp = clock.after(isInOrder ? CLOSE_MS_MAX : 0, () => void log?.close());
    try {
      await (leader ?? log)?.close();
    } catch (error) {
      // The failed leader may still be using the replica, so only a new process can safely
      // continue.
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
    // The lease has expired, and trying to release it would only delay the start of the follower.
    if (this.#isHopeless && !this.#lease.isHeld) return this.#lease.end();
    const wasOurs = this.#lease.isOurs;
    await this.#lease.giveBack(next);
    if (next === undefined || !wasOurs) return;
    // Notify the successor, which would otherwise notice only at its next tick.
    const taking = askNode(peers, next, { kind: "lead" });
    await within(clock, this.#timeoutMs, taking).catch(() => undefined);
  }

  async #tick(): Promise<void> {
    const { clock } = this.#options;
    const startedAt = clock.monotonic();
    // Do not await this call. The lease is short, and a lost response must not delay the next
    // renewal.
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

  /** The interval until the next tick. It is shortened if the lease can be claimed sooner. */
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

  /** Hands over to a node with free disk space if this leader's disk is full. */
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
    // A node that is copying rows does not know yet which records it needs, so it holds the whole
    // log.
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
