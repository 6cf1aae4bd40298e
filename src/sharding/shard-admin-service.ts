/** Implements the operator's commands that show and change the shards. Runs on the meta shard. */
import { CronosError } from "../base/errors.ts";
import { nodesStoringShard } from "../cluster/assignment.ts";
import type { ReplicaCount } from "../cluster/assignment.ts";
import { findShardLeader } from "../cluster/roster.ts";
import { META_SHARD } from "../cluster/slot-map.ts";
import type { BucketMoveRequest } from "./documents/sharded-documents.ts";
import type { LeaderReconciler } from "./leader-reconciler.ts";
import {
  withAddedShards,
  withDrainedShard,
  withMovedSlots,
  withRebalancedSlots,
  withReplicaCount,
} from "./placement/plan.ts";
import type { ShardPlan } from "./placement/plan.ts";
import type { ReplicaReconciler } from "./replica-reconciler.ts";
import type { ShardingRuntime, TopicMove } from "./sharding-runtime.ts";

const LISTED_HOMES_MAX = 1_000;

export type ShardPlanChange =
  | { readonly kind: "add shards"; readonly count: number }
  | { readonly kind: "drain shard"; readonly shard: number }
  | { readonly kind: "move slots"; readonly shard: number; readonly slots: [number, number] }
  | { readonly kind: "add node" | "drain node"; readonly node: string }
  | { readonly kind: "move shard"; readonly shard: number; readonly node: string }
  | { readonly kind: "set replicas"; readonly count: ReplicaCount }
  | { readonly kind: "rebalance" };

export type TopicMoveRequest = TopicMove & { readonly kind: "move topic" };

export interface NamespaceMoveRequest {
  readonly kind: "move namespace";
  readonly namespace: string;
  readonly shard: number;
}

export type ShardChange =
  | ShardPlanChange
  | NamespaceMoveRequest
  | TopicMoveRequest
  | BucketMoveRequest;

export interface ShardStatus {
  readonly shard: number;
  readonly isUp: boolean;
  readonly slots: number;
  /** The number of hash slots that the shard will have when all planned moves are complete. */
  readonly plannedSlots: number;
  readonly topics: number;
  /** The number of namespaces whose home is the shard. Release 0.2.0 does not report it. */
  readonly namespaces?: number;
  /** The first of these namespaces. */
  readonly homeOf?: readonly string[];
  /** The number of keys. It is absent while the shard is down. */
  readonly keys?: number | undefined;
  readonly diskBytes?: number | undefined;
  /** The reason why the shard refuses writes, if it does. */
  readonly notWritable?: string | undefined;
  /** The errors of background tasks that are failing, if there are any. */
  readonly problems?: readonly string[] | undefined;
  /** The name of the node that leads the shard, in a cluster. */
  readonly leader?: string | undefined;
  readonly pinnedTo?: string | undefined;
  readonly followers: readonly string[];
  /** The nodes that should store the shard. If it is absent, all nodes do. */
  readonly holders?: readonly string[] | undefined;
  /** The nodes that should store the shard but are down or have not caught up. */
  readonly behind?: readonly string[] | undefined;
}

export interface ShardingStatus {
  /** Whether hash slots, topics, buckets, replicas or leaders still have to move. */
  readonly isMoving: boolean;
  /**
   * The problem that blocks the moves or, if nothing is moving, the reason why the last move of a
   * topic or bucket failed.
   */
  readonly problem?: string | undefined;
  readonly drainedNodes: readonly string[];
  /** The number of replicas per shard. If it is absent, every node stores every shard. */
  readonly replicas?: number | undefined;
  /** The running nodes that have a zone. */
  readonly zones?: readonly { readonly node: string; readonly zone: string }[];
  readonly shards: readonly ShardStatus[];
}

export interface ShardAdminDependencies {
  readonly shards: ShardingRuntime;
  /** `leaders` and `replicas` exist only in a cluster. */
  readonly leaders?: LeaderReconciler | undefined;
  readonly replicas?: ReplicaReconciler | undefined;
  /**
   * Replaces the way a change to the shard plan is stored, so that it can be delayed until it is
   * safe. By default it is stored immediately.
   */
  readonly change?: (change: (plan: ShardPlan) => ShardPlan) => Promise<void>;
}

export class ShardAdminService {
  readonly #deps: ShardAdminDependencies;

  constructor(deps: ShardAdminDependencies) {
    this.#deps = deps;
  }

  async status(): Promise<ShardingStatus> {
    const { shards: all, leaders, replicas: reconciler } = this.#deps;
    const { balancer, placer } = all;
    const isMoving = [balancer, leaders, reconciler, placer].some((each) => each?.isMoving);
    const homes = await all.namespacesByHome();
    const reports = await all.report();
    const { plan } = balancer;
    const replicas = leaders?.replicas ?? [];
    const { map, drained, pinned } = plan;
    const shards = reports.map(({ shard, slots, topics, figures }): ShardStatus => {
      const following = replicas.filter(
        (each) => each.shard === shard && each.role === "following",
      );
      const current = replicas.filter((each) => each.shard === shard && each.isCurrent === true);
      const holders = nodesStoringShard(plan, shard);
      return {
        shard,
        isUp: figures !== undefined,
        slots,
        plannedSlots: map.slotCountOf(shard),
        topics,
        namespaces: homes.get(shard)?.length ?? 0,
        homeOf: homes.get(shard)?.slice(0, LISTED_HOMES_MAX) ?? [],
        keys: figures?.keys,
        diskBytes: figures?.diskBytes,
        notWritable: figures?.notWritable,
        ...(figures?.problems?.length && { problems: figures.problems }),
        leader: findShardLeader(replicas, shard)?.node,
        pinnedTo: new Map(pinned).get(shard),
        followers: following.map(({ node }) => node).sort(),
        holders,
        behind: holders?.filter((name) => !current.some(({ node }) => node === name)),
      };
    });
    const zones = replicas
      .flatMap(({ shard, node, zone }) => (shard === META_SHARD && zone ? [{ node, zone }] : []))
      .sort((a, b) => (a.node < b.node ? -1 : 1));
    const obstacle = balancer.problem ?? leaders?.problem ?? reconciler?.problem;
    const problem = isMoving ? obstacle : placer.problem;
    return { isMoving, problem, drainedNodes: drained, replicas: plan.replicas, zones, shards };
  }

  /**
   * Resolves when the change is stored. The data moves afterwards, in the background. Throws
   * INVALID_ARGUMENT.
   */
  async change(wanted: ShardChange): Promise<void> {
    const { shards, leaders, change = (each) => shards.balancer.change(each) } = this.#deps;
    shards.placer.problem = undefined;
    if (wanted.kind === "move namespace")
      return shards.balancer.moveNamespace(wanted.namespace, wanted.shard);
    if (wanted.kind === "move bucket") {
      shards.documents.move(wanted);
      return shards.placer.whenStored("bucket");
    }
    if (wanted.kind === "move topic") {
      shards.moveTopic(wanted);
      return shards.placer.whenStored("topic");
    }
    return change((plan) => {
      const next = this.#changed(plan, wanted);
      return leaders === undefined ? next : withPeakShardCount(next, plan);
    });
  }

  #changed(plan: ShardPlan, change: ShardPlanChange): ShardPlan {
    switch (change.kind) {
      case "add shards":
        return withAddedShards(plan, change.count);
      case "drain shard":
        return withDrainedShard(plan, change.shard);
      case "move slots":
        return withMovedSlots(plan, change.slots, change.shard);
      case "rebalance":
        return withRebalancedSlots(plan);
      case "set replicas":
        return this.#setReplicas(plan, change.count);
      case "add node":
        this.#checkNode(change.node, [...plan.drained, ...this.#nodes()]);
        return { ...plan, drained: plan.drained.filter((node) => node !== change.node) };
      case "drain node":
        return this.#drainNode(plan, change.node);
      case "move shard":
        return this.#pin(plan, change);
    }
  }

  #setReplicas(plan: ShardPlan, count: ReplicaCount): ShardPlan {
    const { leaders, shards } = this.#deps;
    if (leaders === undefined) throw refused("The server is not part of a cluster");
    if (count !== "all") shards.links.requireSupport("replicaCounts", `set ${count} replicas`);
    return withReplicaCount(plan, count);
  }

  #drainNode(plan: ShardPlan, node: string): ShardPlan {
    this.#checkNode(node, [...this.#nodes(), ...(plan.holders?.flat() ?? [])]);
    const drained = [...new Set([...plan.drained, node])];
    const left = this.#nodes().filter((each) => !drained.includes(each)).length;
    if (left === 0) {
      throw refused(`Cannot drain node ${node}: no other running node can become the leader`);
    }
    if (left < (plan.replicas ?? 0)) {
      const state = `${plan.replicas} replicas need as many running nodes, not ${left}`;
      throw refused(`Cannot drain node ${node}: ${state}`);
    }
    return { ...plan, drained, pinned: plan.pinned.filter(([, pin]) => pin !== node) };
  }

  #pin(
    plan: ShardPlan,
    { shard, node }: { readonly shard: number; readonly node: string },
  ): ShardPlan {
    this.#checkNode(node, this.#nodes());
    const count = Math.max(plan.kept, plan.map.shards.length);
    if (shard >= count) throw refused(`Shard must be from 0 to ${count - 1}: got ${shard}`);
    if (plan.drained.includes(node)) throw refused(`Node ${node} is drained: add it again first`);
    return { ...plan, pinned: [...new Map(plan.pinned).set(shard, node)] };
  }

  #nodes(): string[] {
    return [...new Set(this.#deps.leaders?.replicas.map(({ node }) => node))].sort();
  }

  #checkNode(node: string, known: readonly string[]): void {
    if (this.#deps.leaders === undefined) throw refused("The server is not part of a cluster");
    if (known.includes(node)) return;
    const names = [...new Set(known)].join(", ");
    throw refused(`Node must be one of ${names}: got ${JSON.stringify(node.slice(0, 100))}`);
  }
}

/** Updates `kept` in a new plan, so that a cluster keeps running every shard that it has had. */
export function withPeakShardCount(next: ShardPlan, before: ShardPlan): ShardPlan {
  return { ...next, kept: Math.max(before.kept, before.map.shards.length, next.map.shards.length) };
}

function refused(text: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", text);
}
