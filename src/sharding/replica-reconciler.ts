/**
 * Decides which cluster nodes store each shard (its *holders*), keeps that assignment in the plan,
 * and announces it. Runs on the meta shard.
 */
import { isDeepStrictEqual } from "node:util";
import { toCronosError } from "../base/errors.ts";
import { nodeStoresShard } from "../cluster/assignment.ts";
import type { NodesByShard } from "../cluster/assignment.ts";
import { planReplicaAssignment } from "../cluster/replica-moves.ts";
import type { ReplicaPeerEndpoint } from "../cluster/replica-peer-endpoint.ts";
import { replicaPeerName } from "../cluster/roster.ts";
import type { Clock } from "../ports/clock.ts";
import { sleep } from "../ports/sleep.ts";
import type { LeaderReconciler } from "./leader-reconciler.ts";
import type { ShardPlan } from "./placement/plan.ts";
import type { ShardingRuntime } from "./sharding-runtime.ts";

const POLL_MS = 250;
/**
 * How long a replica must be down before a warning is logged. A normal start or restart takes less.
 */
const REPORT_AFTER_MS = 30_000;

export interface ReplicaReconcilerDependencies {
  readonly shards: ShardingRuntime;
  readonly process: ReplicaPeerEndpoint;
  readonly leaders: Pick<LeaderReconciler, "isMoving" | "problem">;
  readonly clock: Clock;
  readonly replaceAfterMs: number;
  readonly info: (message: string) => void;
  readonly warn: (message: string) => void;
}

export class ReplicaReconciler {
  readonly #deps: ReplicaReconcilerDependencies;
  /**
   * The monotonic time in ms since which each replica has been down, by peer name. It is kept only
   * in memory: a new leader starts counting afresh, because it may itself have been the
   * disconnected node.
   */
  #downSince = new Map<string, number>();
  #reported = new Set<string>();
  #failure: string | undefined;

  /** Starts a background loop that runs until `shards` is closed. */
  constructor(deps: ReplicaReconcilerDependencies) {
    this.#deps = deps;
    void this.#run();
  }

  get isMoving(): boolean {
    const { plan } = this.#deps.shards.balancer;
    return this.problem !== undefined || this.#next(plan) !== undefined;
  }

  /** The reason why the replicas do not match the plan yet, if any. */
  get problem(): string | undefined {
    const { plan } = this.#deps.shards.balancer;
    if (plan.replicas === undefined) return undefined;
    if (this.#failure !== undefined) return this.#failure;
    const running = this.#deps.process.roster.replicas;
    const nodes = new Set(running.map(({ node }) => node));
    const current = new Set(running.filter(({ isCurrent }) => isCurrent).map(replicaPeerName));
    const held = replicasIn(plan);
    const late = held.find((each) => nodes.has(each.node) && !current.has(replicaPeerName(each)));
    if (late !== undefined) return `Node ${late.node} has not caught up with shard ${late.shard}`;
    const leaving =
      held.find(({ node }) => plan.drained.includes(node)) ??
      running.find(({ shard, node }) => !nodeStoresShard(plan, shard, node));
    const until = `until ${plan.replicas} other nodes have it, and no backup reads it`;
    return leaving && `Node ${leaving.node} keeps shard ${leaving.shard} ${until}`;
  }

  async #run(): Promise<void> {
    const { shards, clock } = this.#deps;
    for (; !shards.links.isClosed; await sleep(clock, POLL_MS)) {
      const { plan } = shards.balancer;
      this.#deps.process.announce(plan);
      this.#recordDownReplicas(plan);
      this.#reportDown(plan);
      try {
        await this.#step(plan);
        this.#failure = undefined;
      } catch (error) {
        this.#failure = `Replicas cannot move: ${toCronosError(error).message}`;
      }
    }
  }

  #recordDownReplicas(plan: ShardPlan): void {
    const { clock } = this.#deps;
    const running = new Set(this.#deps.process.roster.replicas.map(replicaPeerName));
    const down = replicasIn(plan)
      .map(replicaPeerName)
      .filter((name) => !running.has(name));
    const since = (name: string): number => this.#downSince.get(name) ?? clock.monotonic();
    this.#downSince = new Map(down.map((name) => [name, since(name)]));
  }

  #reportDown(plan: ShardPlan): void {
    const { clock, replaceAfterMs, warn } = this.#deps;
    const before = clock.monotonic() - Math.min(REPORT_AFTER_MS, replaceAfterMs);
    const down = replicasIn(plan).filter((each) => {
      return (this.#downSince.get(replicaPeerName(each)) ?? Infinity) <= before;
    });
    for (const each of down) {
      if (this.#reported.has(replicaPeerName(each))) continue;
      const next = `it is replaced when it has been down for ${replaceAfterMs / 1_000} s`;
      warn(`The replica of shard ${each.shard} on node ${each.node} is down: ${next}`);
    }
    this.#reported = new Set(down.map(replicaPeerName));
  }

  async #step(before: ShardPlan): Promise<void> {
    const { shards, info } = this.#deps;
    let holders = this.#next(before);
    if (holders === undefined) return;
    await shards.balancer.change((plan) => {
      // Compute the assignment of shards to nodes again from the latest plan, because `before` may
      // lack an operator's change that was not durable yet.
      holders = this.#next(plan);
      return holders === undefined ? plan : { ...plan, holders };
    });
    for (const [shard, nodes] of holders?.entries() ?? []) {
      if (isDeepStrictEqual(nodes, before.holders?.[shard] ?? [])) continue;
      info(`Shard ${shard} is assigned to nodes ${nodes.join(", ")}`);
    }
  }

  /** Returns the next assignment of shards to nodes, or undefined if it is unchanged. */
  #next(plan: ShardPlan): NodesByShard | undefined {
    const { shards, leaders, clock, replaceAfterMs } = this.#deps;
    const { replicas, holders = [], map, kept } = plan;
    if (replicas === undefined) return undefined;
    const stored = shards.routes.map.shards.length;
    const count = Math.max(map.shards.length, kept, stored);
    const isLost = (shard: number, node: string): boolean => {
      const since = this.#downSince.get(replicaPeerName({ shard, node })) ?? Infinity;
      return clock.monotonic() - since >= replaceAfterMs;
    };
    const isHandingOver = leaders.isMoving && leaders.problem === undefined;
    const wishes = { ...plan, replicas, holders, count, stored, isLost, isHandingOver };
    const next = planReplicaAssignment(this.#deps.process.roster.replicas, wishes);
    return isDeepStrictEqual(next, holders) ? undefined : next;
  }
}

function replicasIn({ holders = [] }: ShardPlan) {
  return holders.flatMap((nodes, shard) => nodes.map((node) => ({ shard, node })));
}
