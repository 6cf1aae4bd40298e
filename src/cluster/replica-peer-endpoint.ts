/**
 * Represents one replica (one shard on one node) to the processes of all shards. It announces
 * itself on the roster, provides the network for links while it is the leader, and handles these
 * requests:
 *
 *   transfer   hand leadership over to another node
 *   compare    compare a range of the shard's rows on all nodes
 *   hold       retain the log for a backup; the hold expires unless it is renewed
 *   read       return the next piece of the store's files to the backup that owns a hold
 *   release    end a hold
 *
 * A response is JSON, optionally followed by a line feed and raw bytes.
 */
import { must } from "../base/assert.ts";
import { CronosError, toCronosError } from "../base/errors.ts";
import type { ErrorCode } from "../base/errors.ts";
import type { Clock, Timer } from "../ports/clock.ts";
import type { Random } from "../ports/random.ts";
import { nodesStoringShard, nodeStoresShard } from "./assignment.ts";
import type { ReplicaAssignment } from "./assignment.ts";
import type { ClusterNode } from "./cluster-node.ts";
import { roleHasNoServableData } from "./cluster-view.ts";
import type { ClusterView } from "./cluster-view.ts";
import { ShardLeaderNetwork } from "./shard-leader-network.ts";
import type { ShardLinkManagerDependencies } from "./shard-link-manager.ts";
import type { AppliedIndexRange, LogRetentionHandle, StoreFileChunks } from "./log-retention.ts";
import type { PeerMessaging } from "./peers.ts";
import type { RangeComparison, ReplicaConsistencyChecker } from "./replica-consistency-checker.ts";
import { ReplicaLagTracker } from "./replica-lag-tracker.ts";
import { findShardLeader, replicaPeerName, ReplicaRoster } from "./roster.ts";
import type { ShardReplica } from "./roster.ts";
import { META_SHARD } from "./slot-map.ts";

const HOLD_RENEWAL_MS = 5_000;
const HOLD_MS = 30_000;

type ReplicaRequest =
  | { readonly kind: "transfer"; readonly to: string }
  | { readonly kind: "hold"; readonly id: string; readonly after?: number | undefined }
  | { readonly kind: "flush" }
  | { readonly kind: "compare"; readonly start: string }
  | { readonly kind: "read"; readonly id: string; readonly piece: number }
  | { readonly kind: "release"; readonly id: string };

type RetainedLogRange = Pick<LogRetentionHandle, "wholeFrom" | "newest">;
type Peer = Pick<ShardReplica, "shard" | "node">;

interface Hold {
  readonly log: LogRetentionHandle;
  timer?: Timer;
  store?: StoreFileChunks;
  piecesRead: number;
}

interface ReplicaResponse {
  readonly path?: string;
  readonly bytes?: Uint8Array;
  readonly applied?: AppliedIndexRange;
  readonly held?: RetainedLogRange;
  readonly compared?: RangeComparison;
  readonly error?: { readonly code: ErrorCode; readonly message: string };
}

export interface ReplicaPeerEndpointDependencies {
  readonly shard: number;
  readonly name: string;
  readonly node: Pick<
    ClusterNode,
    | ("role" | "checkedRole" | "epoch" | "index" | "holdsLease" | "storage" | "capabilities")
    | ("transfer" | "holdLog" | "keepLogFor" | "flush" | "isCatchingUp")
  > & { readonly check: Pick<ReplicaConsistencyChecker, "differing" | "compare"> };
  /** The messaging with the processes of all shards. */
  readonly peers: PeerMessaging;
  readonly clock: Clock;
  readonly random: Random;
  readonly zone?: string | undefined;
  readonly mongo?: string | undefined;
  readonly readStore?: () => StoreFileChunks;
  /**
   * Called once when other nodes have replaced this replica, which should then be closed and
   * deleted.
   */
  readonly onSurplus?: (() => void) | undefined;
}

export class ReplicaPeerEndpoint {
  readonly roster: ReplicaRoster;
  readonly network: ShardLeaderNetwork;
  readonly #deps: ReplicaPeerEndpointDependencies;
  readonly #holds = new Map<string, Hold>();
  readonly #progress: ReplicaLagTracker;
  /** The newest replica assignment that a leader of the meta shard has announced. */
  #announced: Pick<ShardReplica, "epoch" | "index" | "assignment"> = { epoch: 0, index: 0 };
  #isStopping = false;

  constructor(deps: ReplicaPeerEndpointDependencies) {
    const { node, peers, clock } = deps;
    const own = (): ShardReplica => this.#localState();
    this.#deps = deps;
    this.#progress = new ReplicaLagTracker(clock, () => node.index);
    this.roster = new ReplicaRoster(peers, clock, own);
    this.roster.onHeartbeat((replica) => this.#onHeartbeat(replica));
    const holdsLease = (): boolean => node.holdsLease;
    this.network = new ShardLeaderNetwork({ ...deps, roster: this.roster, own, holdsLease });
    peers.onRequest(async (question) => {
      const { bytes, ...answer } = await this.#answer(question).catch(
        (error: unknown): ReplicaResponse => {
          const { code, message } = toCronosError(error);
          return { error: { code, message } };
        },
      );
      const text = JSON.stringify(answer);
      return bytes ? Buffer.concat([Buffer.from(`${text}\n`), bytes]) : Buffer.from(text);
    });
  }

  /**
   * The dependencies that ShardLinkManager needs to connect to the other shards while this process
   * is the leader.
   */
  get linkParts(): Pick<ShardLinkManagerDependencies, "network" | "addressOf" | "capabilities"> {
    const { capabilities } = this.#deps.node;
    return { network: this.network, addressOf: String, capabilities };
  }

  /**
   * The cluster's status as the meta shard sees it. Processes of other shards reconstruct it from
   * the heartbeats of that shard's replicas.
   */
  get metaView(): ClusterView {
    const replicas = this.roster.replicas.filter(({ shard }) => shard === META_SHARD);
    const nodes = replicas.map(({ node: name, role, index, mongo, isFull = false }) => {
      const addresses = mongo === undefined ? {} : { mongo };
      return { name, role, index, addresses, isFull, recordsBehind: 0, lagMs: 0 };
    });
    const { node: leader, epoch = 0 } = findShardLeader(replicas, META_SHARD) ?? {};
    return { node: this.#deps.name, leader, epoch, leaseAgeMs: 0, nodes };
  }

  /** The replica assignment, or undefined until a leader of the meta shard has announced it. */
  get assignment(): ReplicaAssignment | undefined {
    return this.#announced.assignment;
  }

  /**
   * Sets the assignment of replicas to nodes that this process announces in its heartbeats. Only
   * the leader of the meta shard calls this, with an assignment that is already durable.
   */
  announce({ replicas, holders }: ReplicaAssignment): void {
    const { epoch, index, holdsLease } = this.#deps.node;
    if (holdsLease) this.#announced = { epoch, index, assignment: { replicas, holders } };
  }

  /**
   * Asks `leader` to hand over to node `to`, and resolves when that node is ready. Throws like
   * ClusterNode.transfer().
   */
  async transfer(leader: ShardReplica, to: string): Promise<void> {
    await this.#ask(leader, { kind: "transfer", to });
  }

  /**
   * Returns the node from which to read a shard: this node if it has the shard's data, and
   * otherwise preferably a follower.
   */
  sourceOf(shard: number): string {
    const { name } = this.#deps;
    const all = this.roster.replicas.filter((each) => {
      return each.shard === shard && !roleHasNoServableData(each.role);
    });
    const holders = all.filter(({ node }) => nodeStoresShard(this.assignment ?? {}, shard, node));
    const source =
      holders.find(({ node }) => node === name) ??
      holders.find(({ role, isCurrent }) => role === "following" && isCurrent === true) ??
      findShardLeader(all, shard) ??
      all[0];
    if (source !== undefined) return source.node;
    // Fall back to this node if the shard is assigned to it. Its process may have just started, and
    // not have sent a heartbeat yet.
    if (nodeStoresShard(this.assignment ?? {}, shard, name)) return name;
    throw new CronosError("UNAVAILABLE", `No running node has shard ${shard}`);
  }

  /**
   * Keeps another shard's log from being trimmed, by calling ClusterNode.holdLog() in that shard's
   * process. The request expires there, so it is renewed until release() is called.
   */
  async holdLog(
    shard: number,
    after?: number,
    source = this.#deps.name,
  ): Promise<Omit<LogRetentionHandle, "stream">> {
    const { name, clock, random } = this.#deps;
    // The last increment of a stopping node needs no store. The node's own processes, which already
    // announce that they have stopped, wait for it. Other nodes may be stopping too, and do not.
    const isLastIncrement = this.#isStopping && after !== undefined;
    const isLocal = isLastIncrement && nodeStoresShard(this.assignment ?? {}, shard, name);
    const node = isLocal ? name : source;
    const id = Buffer.from(random.bytes(9)).toString("base64");
    const ask = (kind: "hold" | "release") => this.#ask({ shard, node }, { kind, id, after });
    const { held = { wholeFrom: 0, newest: 0 } } = await ask("hold");
    let timer = clock.after(HOLD_RENEWAL_MS, function again() {
      // Ignore a failed renewal. If the log is trimmed as a result, the backup reports that.
      ask("hold").catch(() => {});
      timer = clock.after(HOLD_RENEWAL_MS, again);
    });
    const release = (): void => {
      timer.cancel();
      ask("release").catch(() => {});
    };
    const readStore = node === name ? undefined : () => this.#fetchStore({ shard, node }, id);
    return { ...held, release, readStore };
  }

  /** Calls ClusterNode.flush() on the replica that sourceOf() names. Release 0.2.0 ignores it. */
  async flush(shard: number): Promise<void> {
    await this.#ask({ shard, node: this.sourceOf(shard) }, { kind: "flush" });
  }

  /** Calls ReplicaConsistencyChecker.compare() in a process of the given shard. */
  async compare(shard: number, start: string): Promise<RangeComparison> {
    const node = this.sourceOf(shard);
    const answer = await this.#ask({ shard, node }, { kind: "compare", start });
    return must(answer.compared);
  }

  /** Announces that the node is about to stop, so that no shard is handed over to it. */
  stopping(): void {
    this.#isStopping = true;
    this.roster.sendHeartbeat();
  }

  close(): void {
    this.stopping();
    this.roster.close();
    this.network.close();
    for (const id of this.#holds.keys()) this.#release(id);
    this.#deps.peers.close();
  }

  #localState(): ShardReplica {
    const { shard, name, node, zone, mongo } = this.#deps;
    const {
      epoch,
      index,
      check: { differing },
    } = node;
    const role = this.#isStopping && node.role !== "leading" ? "stopped" : node.checkedRole;
    const announces = shard === META_SHARD && role === "leading" && this.#announced.epoch === epoch;
    const replica = { shard, node: name, role, epoch, index, zone, isCurrent: this.#isCurrent };
    return {
      ...replica,
      ...(mongo !== undefined && { mongo }),
      ...(node.isCatchingUp && { isCatchingUp: true }),
      ...(node.storage.isFull && { isFull: true }),
      ...(differing.length > 0 && { differing }),
      ...(announces && { assignment: this.assignment }),
    };
  }

  /**
   * Whether this replica is up to date and knows that the shard is assigned to its node. Without
   * the second condition, two replicas could both delete themselves, each counting on the other to
   * keep the data.
   */
  get #isCurrent(): boolean {
    const { shard, name, node } = this.#deps;
    const { assignment } = this;
    if (this.#isStopping || !assignment || !nodeStoresShard(assignment, shard, name)) return false;
    if (node.check.differing.includes(name)) return false;
    return node.role === "leading" || (node.storage.isWhole && this.#progress.keepsUp);
  }

  #onHeartbeat(other: ShardReplica): void {
    const { shard, node, onSurplus } = this.#deps;
    const leads = other.shard === shard && other.role === "leading" && other.epoch >= node.epoch;
    if (leads) this.#progress.leaderIsAt(other.index);
    const { epoch, index } = this.#announced;
    if (!other.assignment || (other.epoch - epoch || other.index - index) < 0) return;
    this.#announced = other;
    const holders = nodesStoringShard(other.assignment, shard) ?? [];
    if (holders.length === 0) return;
    node.keepLogFor(holders);
    if (!this.#isSurplus(holders, must(other.assignment.replicas))) return;
    this.stopping();
    onSurplus?.();
  }

  /**
   * Returns whether this replica can be deleted. Being unassigned is not enough: `wanted` assigned
   * replicas must also be up to date, because they may have failed since the assignment changed.
   */
  #isSurplus(holders: readonly string[], wanted: number): boolean {
    const { shard, name, node } = this.#deps;
    if (this.#isStopping || holders.includes(name) || this.#holds.size > 0) return false;
    // Keep a follower's data until it has been compared with the log, because it may include writes
    // that the log has lost.
    const mayGo = node.role === "joining" || (node.role === "following" && node.storage.isWhole);
    const current = this.roster.replicas.filter((each) => {
      return each.shard === shard && each.isCurrent === true && holders.includes(each.node);
    });
    return mayGo && current.length >= wanted;
  }

  async *#fetchStore(from: Peer, id: string): StoreFileChunks {
    for (let piece = 0; ; piece++) {
      const { path, bytes, applied } = await this.#ask(from, { kind: "read", id, piece });
      if (applied !== undefined) return applied;
      if (path !== undefined) yield { kind: "file", path };
      else if (bytes !== undefined) yield { kind: "bytes", bytes };
      else {
        const text = `Node ${from.node} runs a version that cannot send shard ${from.shard}`;
        throw new CronosError("UNAVAILABLE", text);
      }
    }
  }

  async #readStore(id: string, piece: number): Promise<ReplicaResponse> {
    const { shard, name, readStore } = this.#deps;
    const hold = this.#holds.get(id);
    // Serve a chunk of the store's files only if it is the next one in order. A restart or an
    // expired backup session loses the read position, and the backup would otherwise silently
    // receive the first file again.
    if (hold?.piecesRead === piece) {
      hold.piecesRead++;
      const next = await (hold.store ??= must(readStore)()).next();
      return next.done === true ? { applied: next.value } : next.value;
    }
    throw new CronosError("UNAVAILABLE", `Node ${name} was interrupted in sending shard ${shard}`);
  }

  async #ask(whom: Peer, question: ReplicaRequest): Promise<ReplicaResponse> {
    const bytes = await this.#deps.peers.request(
      replicaPeerName(whom),
      Buffer.from(JSON.stringify(question)),
    );
    const end = bytes.indexOf("\n");
    const answer = JSON.parse(
      bytes.toString("utf8", 0, end < 0 ? undefined : end),
    ) as ReplicaResponse;
    if (answer.error !== undefined) throw new CronosError(answer.error.code, answer.error.message);
    return end < 0 ? answer : { ...answer, bytes: bytes.subarray(end + 1) };
  }

  async #answer(bytes: Buffer): Promise<ReplicaResponse> {
    const { node, clock } = this.#deps;
    const question = JSON.parse(bytes.toString()) as ReplicaRequest;
    if (question.kind === "transfer") await node.transfer(question.to, false);
    if (question.kind === "flush") await node.flush();
    if (question.kind === "compare") return { compared: await node.check.compare(question.start) };
    if (question.kind === "read") return this.#readStore(question.id, question.piece);
    if (question.kind === "release") this.#release(question.id);
    if (question.kind !== "hold") return {};
    const { id, after } = question;
    const hold = this.#holds.get(id) ?? { log: node.holdLog(after), piecesRead: 0 };
    hold.timer?.cancel();
    hold.timer = clock.after(HOLD_MS, () => this.#release(id));
    this.#holds.set(id, hold);
    return { held: { wholeFrom: hold.log.wholeFrom, newest: hold.log.newest } };
  }

  #release(id: string): void {
    const { log, timer, store } = this.#holds.get(id) ?? {};
    this.#holds.delete(id);
    timer?.cancel();
    log?.release();
    // End the generator to close its files. The return value is not used.
    store?.return({ min: 0, max: 0 }).catch(() => {});
  }
}
