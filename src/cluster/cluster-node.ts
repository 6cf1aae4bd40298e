/**
 * The state machine of a cluster node. The node follows the leader's log, and becomes the leader
 * when it acquires the lease. A main loop performs the current role, and a periodic tick maintains
 * the lease (election.ts) and sends heartbeats. leader-term.ts starts and stops the leader.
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
import type { ClusterCapabilities } from "../base/capabilities.ts";
import { CronosError, isCronosError, toCronosError } from "../base/errors.ts";
import type { LogIndex } from "../base/ids.ts";
import { isDivergedHistoryError } from "../log/jetstream/local-history.ts";
import type { Timer } from "../ports/clock.ts";
import type { Snapshot } from "../store/base-tree.ts";
import { roleHasNoServableData } from "./cluster-view.ts";
import type { ClusterView, NodeView, NodeRole } from "./cluster-view.ts";
import { copyRowsFromPeers } from "./copy-from-others.ts";
import { NodeIsolationDetector } from "./node-isolation-detector.ts";
import { defaultClusterTimeouts, leaderWaitTimeoutMs } from "./deadlines.ts";
import { DiskFullMonitor } from "./disk-full-monitor.ts";
import { ReplicaDivergenceHandler } from "./divergence.ts";
import { Election } from "./election.ts";
import { FollowerServerLifecycle, emptyFollowerRows } from "./follower-server-lifecycle.ts";
import { FollowerLoop } from "./follower-loop.ts";
import { waitForTakeover } from "./hand-over-waits.ts";
import { LeaderLease } from "./leader-lease.ts";
import { LeaderTerm } from "./leader-term.ts";
import { LogRetentionTracker } from "./log-retention.ts";
import type { LogRetentionHandle } from "./log-retention.ts";
import { LogSpaceGuard } from "./log-space-guard.ts";
import { encodeHeartbeat, ClusterMembers } from "./members.ts";
import type { ClusterNodeOptions } from "./node-options.ts";
import { encodeNodeResponse, sendNodeRequest, decodeNodeRequest } from "./node-request.ts";
import type { NodeRequest } from "./node-request.ts";
import { ReplicaDataManager } from "./replica-data-manager.ts";
import { buildNodeViews } from "./node-views.ts";
import { ReplicaConsistencyChecker } from "./replica-consistency-checker.ts";
import { encodeRowPage } from "./row-pages.ts";
import { SilentPeerTracker } from "./silent-peers.ts";

/** The interval between heartbeats and lease renewals. The lease survives a few missed renewals. */
const TICK_MS = 400;
/** The delay before the main loop continues after an error. */
const RETRY_MS = 500;

export class ClusterNode {
  readonly check: ReplicaConsistencyChecker;
  readonly silentPeers: SilentPeerTracker;
  readonly #options: ClusterNodeOptions;
  readonly #lease: LeaderLease;
  readonly #members: ClusterMembers;
  readonly #logSpace: LogSpaceGuard;
  readonly #logRetention = new LogRetentionTracker();
  readonly #rows: ReplicaDataManager;
  readonly #divergence: ReplicaDivergenceHandler;
  #role: NodeRole = "following";
  readonly #following: FollowerLoop;
  readonly #election: Election;
  readonly #term: LeaderTerm;
  #isPaused = false;
  #timer: Timer | undefined;
  #stopForwarding: (() => void) | undefined;
  #isClosed = false;
  /** Whether the node is closed or about to close, and must not become the leader again. */
  #isRetired = false;
  /** The current term as leader, from the start of the takeover until the lease is released. */
  #leading: Promise<void> | undefined;
  readonly #servers: FollowerServerLifecycle;
  readonly #disk: DiskFullMonitor;
  readonly #isolationDetector: NodeIsolationDetector;
  /** Interrupts the main loop's current wait. */
  #interrupt: () => void = () => {};
  readonly #running: Promise<void>;

  private constructor(options: ClusterNodeOptions, rows: ReplicaDataManager) {
    this.#options = options;
    const { base, clock, name } = options;
    const { timeoutMs } = options.deadlines ?? defaultClusterTimeouts;
    this.#logSpace = new LogSpaceGuard({
      ...options,
      stream: options.log,
      log: () => this.#term.log,
      applied: () => ({ own: base.appliedIndex, others: this.#members.appliedOfLive }),
      held: (index) => this.#logRetention.oldest(index),
    });
    const stream = this.#logSpace.watch(options.leases);
    const databaseId = () => options.databaseIdOf?.(rows.replica.store.tip);
    this.#lease = new LeaderLease({ ...options, stream, node: name, databaseId });
    this.#members = new ClusterMembers(clock, name, timeoutMs);
    this.silentPeers = new SilentPeerTracker(clock);
    this.#servers = new FollowerServerLifecycle(options);
    this.#disk = new DiskFullMonitor(options.disk, base);
    this.#isolationDetector = new NodeIsolationDetector(clock, this.#members, TICK_MS);
    this.#rows = rows;
    this.#divergence = new ReplicaDivergenceHandler(options, rows, this.#members);
    const shared = {
      timeoutMs,
      rows,
      lease: this.#lease,
      members: this.#members,
      isRetired: () => this.#isRetired,
      interrupt: () => this.#interrupt(),
    };
    this.#election = new Election({ ...shared, name, clock, node: this });
    this.#term = new LeaderTerm(options, {
      ...shared,
      silentPeers: this.silentPeers,
      holds: this.#logRetention,
      index: () => this.index,
      isServing: () => this.isServingLeader,
      isLeaseUnreachable: () => this.#isLeaseUnreachable,
      stop: () => this.#become("stopped"),
    });
    this.check = new ReplicaConsistencyChecker({
      ...options,
      members: this.#members,
      timeoutMs,
      rows: () => (this.isServingLeader ? this.#term.leader?.durableRows?.() : undefined),
      followed: () => (rows.isChecked && rows.isWhole ? this.#following.follower : undefined),
      leader: () => this.leader,
    });
    this.#following = new FollowerLoop(options, {
      rows,
      servers: this.#servers,
      gate: this.check.gate,
      onChecked: () => {
        this.#become("following");
        this.#sendHeartbeat();
      },
      onEpoch: (epoch) => this.#election.observeEpoch(epoch),
    });
    this.#listen();
    void this.#tick();
    this.#running = this.#run();
  }

  static async start(options: ClusterNodeOptions): Promise<ClusterNode> {
    return new ClusterNode(options, await ReplicaDataManager.open(options));
  }

  get role(): NodeRole {
    return this.#role;
  }

  /** Whether the node is the leader and holds a valid lease. Only then may it serve requests. */
  get isServingLeader(): boolean {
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

  /** The index of the newest log record that this node has. */
  get index(): LogIndex {
    return this.#term.log?.head ?? this.#rows.replica.index;
  }

  /**
   * The state of the local replica. `isWhole` means that its data is complete and has been verified
   * against the log. `isFull` means that its disk is full.
   */
  get storage(): { readonly isWhole: boolean; readonly isFull: boolean } {
    return { isWhole: this.#rows.isWhole && this.#rows.isChecked, isFull: this.#disk.isFull };
  }

  /** Whether the node still lacks records that were written before it joined. */
  get isCatchingUp(): boolean {
    return this.index < this.#following.checkedHead;
  }

  get hasHadLeader(): boolean {
    return this.#members.hasHadLeader;
  }

  get capabilities(): ClusterCapabilities {
    return this.#members;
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
    const role = this.#reportedRole;
    const { isFull } = this.#disk;
    const own: NodeView = { name, role, index, recordsBehind, lagMs, addresses, isFull };
    const nodes = buildNodeViews(own, this.#members, this.leader);
    const {
      ageMs,
      claim: { epoch },
    } = this.#lease;
    const about = { leaseAgeMs: Math.round(ageMs), differing: this.check.differing };
    return { node: name, leader: this.leader, epoch, ...about, nodes };
  }

  /** Like `role`, but a follower is "joining" until it has checked its data against the log. */
  get checkedRole(): NodeRole {
    return this.#role === "following" && !this.#rows.isChecked ? "joining" : this.#role;
  }

  get #reportedRole(): NodeView["role"] {
    const isPaused = this.#role === "leading" && !this.#lease.isHeld && this.#lease.isOurs;
    return isPaused ? "paused" : this.checkedRole;
  }

  #reportPause(): void {
    const isPaused = this.#reportedRole === "paused";
    const hasChanged = isPaused !== this.#isPaused && (isPaused || this.isServingLeader);
    if (hasChanged) this.#options.onPause?.(isPaused);
    this.#isPaused = isPaused;
  }

  /**
   * Makes a leader step down if it cannot expect to regain its lease, so that its clients try
   * another node.
   */
  #checkIsolation(): void {
    const { isCutOff: wasCutOff } = this.#isolationDetector;
    this.#isolationDetector.update({
      hasLeader: this.leader !== undefined,
      ...this.#options.brokers,
    });
    const { isCutOff } = this.#isolationDetector;
    if (isCutOff !== wasCutOff) this.#options.onCutOff?.(isCutOff);
    if (this.#isLeaseUnreachable) this.#term.abandon();
  }

  get #isLeaseUnreachable(): boolean {
    const { isCutOff, leaderlessMs } = this.#isolationDetector;
    return isCutOff || leaderlessMs >= leaderWaitTimeoutMs(this.#options.deadlines);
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
   * the last flushed record. Throws UNAVAILABLE while this node is copying another node's data.
   */
  holdLog(after: number = this.#options.base.appliedIndex): LogRetentionHandle {
    this.#assertCopyable();
    const stream = this.#options.log;
    const { wholeFrom } = this.#rows;
    const newest = Math.max(this.index, this.#members.newestIndex);
    return { stream, wholeFrom, newest, release: this.#logRetention.add(after) };
  }

  /** Writes the rows in memory to the store, unless the disk is full or the role is changing. */
  async flush(): Promise<void> {
    await this.#flushOwner?.flush?.();
  }

  get #flushOwner(): { flush?(): Promise<void> } | undefined {
    if (this.#term.isEnding || this.#disk.isFull) return undefined;
    return this.#role === "leading" ? this.#term.leader : this.#following.follower;
  }

  #assertCopyable(): void {
    if (this.#rows.mayBeCopied) return;
    const state = this.#rows.mustCopy ? "is still copying another node's rows" : "is not in sync";
    throw new CronosError("UNAVAILABLE", `Node ${this.#options.name} ${state}`);
  }

  /**
   * Hands leadership over before close(), and remains a follower from then on. Returns false if
   * this node was not the leader.
   */
  async retire(): Promise<boolean> {
    this.#isRetired = true;
    if (this.#leading === undefined) return false;
    this.#interrupt();
    await this.#leading.catch(() => undefined);
    return true;
  }

  /** Shuts the node down gracefully, so that another node can take over at once. */
  async close(): Promise<void> {
    this.#isRetired = true;
    this.#isClosed = true;
    this.#interrupt();
    await this.#running;
    this.#timer?.cancel();
    this.#stopForwarding?.();
    await this.#servers.closed();
    this.#options.peers.close();
    if (this.#rows.isWhole && this.#role !== "stopped") {
      await this.#options.onRowsLeft?.(this.#rows.replica, this.#rows.history);
      await this.#rows.finishCopy();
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
      ? this.#term.handOver(to)
      : sendNodeRequest(peers, leader, { kind: "transfer", to }));
    const isClosed = (): boolean => this.#isClosed;
    if (isAwaited) await waitForTakeover(next, { clock, isClosed, lease: this.#lease });
    return next;
  }

  /** Subscribes to the heartbeats and requests of the other nodes. */
  #listen(): void {
    const { base, peers } = this.#options;
    peers.onBroadcast((bytes) => {
      const heartbeat = this.#members.receive(bytes);
      if (heartbeat !== undefined) this.silentPeers.recordHeartbeat(heartbeat.node);
      // When another node announces its takeover, read the lease at once. The lease determines
      // where clients are forwarded, so they would otherwise wait for the next periodic poll.
      const isNewLeader = heartbeat?.role === "taking over" && heartbeat.node !== this.lastLeader;
      if (isNewLeader && !this.#election.leads)
        void this.#guard(() => this.#election.maintainLease());
    });
    peers.onRequest(async (question) => {
      const request = decodeNodeRequest(question);
      if (request)
        return encodeNodeResponse(() => this.check.answer(request) ?? this.#handleRequest(request));
      this.#assertCopyable();
      return encodeRowPage(base, question, this.#rows.history.newest);
    });
  }

  async #handleRequest(request: NodeRequest): Promise<string> {
    if (request.kind === "present") return this.#options.name;
    if (request.kind === "index") return String(this.index);
    if (request.kind === "transfer") return this.#term.handOver(request.to);
    if (request.kind === "lead") await this.#election.runForLeader();
    else if (request.kind === "ready") await this.#ready(request.index);
    return this.#options.name;
  }

  async #ready(index: number): Promise<void> {
    await this.#election.waitUntilReady(index);
    // Wait for a running flush now, because it would otherwise delay the takeover.
    await this.#following.follower?.idle();
  }

  async #run(): Promise<void> {
    while (!this.#isClosed && this.#role !== "stopped") {
      try {
        if (this.#rows.mustCopy) await this.#copy();
        else await this.#follow();
        if (!this.#election.isElected) continue;
        await (this.#leading = this.#lead().finally(() => (this.#leading = undefined)));
      } catch (error) {
        await this.#failed(toCronosError(error));
      }
    }
  }

  async #failed(error: CronosError): Promise<void> {
    if (this.#isClosed) return;
    if (isDivergedHistoryError(error)) {
      this.#rows.isChecked = false;
      this.#become("diverged");
      await this.#guard(() => this.#divergence.handle(error));
    } else this.#options.onError?.(error);
    await this.#pause(RETRY_MS);
  }

  #become(role: NodeRole): void {
    if (role === this.#role) return;
    // While the node has no usable data, run its client-facing servers on an empty placeholder
    // replica, so that it still forwards clients to the leader and reports its status.
    if (!roleHasNoServableData(role)) this.#stopForwarding?.();
    else if (!roleHasNoServableData(this.#role))
      this.#stopForwarding = this.#servers.serve(emptyFollowerRows);
    this.#role = role;
    if (role === "leading") this.#members.hasHadLeader = true;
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
    await copyRowsFromPeers(this.#rows, { members: this.#members, tick, isClosed });
  }

  async #follow(): Promise<void> {
    if (this.#isClosed || this.#election.isElected) return;
    this.#interrupt = () => this.#following.stop();
    if (this.#role !== "diverged") this.#become("following");
    await this.#following.run();
  }

  async #lead(): Promise<void> {
    this.#become("taking over");
    this.#sendHeartbeat();
    this.#election.isElected = false;
    const ended = new Promise<void>((resolve) => {
      this.#interrupt = resolve;
    });
    const { epoch } = this.#lease.claim;
    try {
      // Check the lease again, because it may have been lost while the follower was stopping.
      if (this.#isRetired || !this.#lease.isOurs) return;
      if (!(await this.#term.begin(epoch, this.#logSpace.watch(this.#options.log)))) return;
      this.#election.takeoverSucceeded();
      if (!this.#isRetired) this.#become("leading");
      await ended;
    } catch (error) {
      this.#election.takeoverFailed(error);
      throw error;
    } finally {
      await this.#term.end();
    }
  }

  async #tick(): Promise<void> {
    const { clock } = this.#options;
    const startedAt = clock.monotonic();
    // Do not await this call. The lease is short, and a lost response must not delay the next
    // renewal.
    void this.#guard(() => this.#election.maintainLease());
    const holder = this.#lease.claim.node;
    if (holder !== "" && holder !== this.#options.name) this.silentPeers.expect(holder);
    this.#reportPause();
    this.#checkIsolation();
    await this.#guard(async () => {
      await this.#disk.check();
      this.#members.isFull = this.#disk.isFull;
      if (this.#disk.isFull) void this.#guard(() => this.#term.handOverFromFullDisk());
      this.#sendHeartbeat();
      this.#flushIfDue();
      this.check.tick();
      this.#logSpace.tick();
      await this.#rows.finishCopy();
    });
    if (this.#role === "stopped" || (this.#isClosed && this.#term.log === undefined)) return;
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

  /**
   * The delay until the next heartbeat and lease check. A follower shortens it if it may try to
   * acquire the lease sooner.
   */
  get #tickMs(): number {
    const dueMs = Math.ceil(this.#election.delayMs - this.#lease.freeForMs);
    return this.#role === "following" && dueMs > 0 ? Math.min(dueMs, TICK_MS) : TICK_MS;
  }

  #flushIfDue(): void {
    this.#rows.flushIfDue(this.index, this.#flushOwner);
  }

  #sendHeartbeat(): void {
    const { name, base, peers, addresses = {} } = this.#options;
    const { index, lagMs, hasHadLeader } = this;
    const isJoining = !this.#rows.mayBeCopied;
    // Report the record after which this node needs the log. A node that is copying another node's
    // data does not know that yet, so it reports 0, which makes the leader retain the whole log.
    const applied = this.#rows.mustCopy ? 0 : this.#logRetention.oldest(base.appliedIndex);
    const about = { role: this.#reportedRole, lagMs, addresses, isFull: this.#disk.isFull };
    const { leads } = this.#election;
    const is = { isJoining, leads, hasHadLeader, differing: this.check.differing };
    peers.broadcast(encodeHeartbeat({ node: name, index, applied, ...is, ...about }));
  }
}
