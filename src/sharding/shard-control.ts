/** What an operator sees of the shards, and changes about them. On the meta shard. */
import { CronosError } from "../base/errors.ts";
import { leaderAmong } from "../cluster/roster.ts";
import type { LeaderKeeper } from "./leader-keeper.ts";
import { addShards, drainShard, moveSlots, rebalance } from "./placement/plan.ts";
import type { Plan } from "./placement/plan.ts";
import type { Shards, TopicMove } from "./shards.ts";

export type ShardChange =
  | { readonly kind: "add shards"; readonly count: number }
  | { readonly kind: "drain shard"; readonly shard: number }
  | { readonly kind: "move slots"; readonly shard: number; readonly slots: [number, number] }
  | { readonly kind: "add node" | "drain node"; readonly node: string }
  | { readonly kind: "move shard"; readonly shard: number; readonly node: string }
  | { readonly kind: "rebalance" };

export type TopicChange = TopicMove & { readonly kind: "move topic" };

export interface ShardStatus {
  readonly shard: number;
  readonly isUp: boolean;
  readonly slots: number;
  /** When the plan is reached. */
  readonly plannedSlots: number;
  readonly topics: number;
  /** Absent while it is not up. */
  readonly keys?: number | undefined;
  readonly diskBytes?: number | undefined;
  /** Why it takes no writes, if so. */
  readonly notWritable?: string | undefined;
  /** In a cluster: names of nodes. */
  readonly leader?: string | undefined;
  readonly pinnedTo?: string | undefined;
  readonly followers: readonly string[];
}

export interface ShardsStatus {
  /** Slots, topics or leaders are not yet where they are to be. */
  readonly isMoving: boolean;
  /** What holds that up; at rest, why the last topic that was to move did not. */
  readonly problem?: string | undefined;
  readonly drainedNodes: readonly string[];
  readonly shards: readonly ShardStatus[];
}

export interface ControlParts {
  readonly shards: Shards;
  /** In a cluster. */
  readonly leaders?: LeaderKeeper | undefined;
  /** Stores a plan, once that is safe. Default: at once. */
  readonly change?: (change: (plan: Plan) => Plan) => Promise<void>;
}

export class ShardControl {
  readonly #parts: ControlParts;

  constructor(parts: ControlParts) {
    this.#parts = parts;
  }

  async status(): Promise<ShardsStatus> {
    const { shards: all, leaders } = this.#parts;
    const {
      balancer,
      topics: { placer },
    } = all;
    const isMoving = [balancer, leaders, placer].some((each) => each?.isMoving === true);
    const reports = await all.report();
    const [{ map, drained, pinned }, replicas] = [balancer.plan, leaders?.replicas ?? []];
    const shards = reports.map(({ shard, slots, topics, figures }): ShardStatus => {
      const following = replicas.filter(
        (each) => each.shard === shard && each.role === "following",
      );
      return {
        shard,
        isUp: figures !== undefined,
        slots,
        plannedSlots: map.slotCountOf(shard),
        topics,
        keys: figures?.keys,
        diskBytes: figures?.diskBytes,
        notWritable: figures?.notWritable,
        leader: leaderAmong(replicas, shard)?.node,
        pinnedTo: new Map(pinned).get(shard),
        followers: following.map(({ node }) => node).sort(),
      };
    });
    const problem = isMoving ? (balancer.problem ?? leaders?.problem) : placer?.problem;
    return { isMoving, problem, drainedNodes: drained, shards };
  }

  /** Resolves when the plan is stored; the work goes on after that. Throws INVALID_ARGUMENT. */
  async change(wanted: ShardChange | TopicChange): Promise<void> {
    const { shards, leaders, change = (each) => shards.balancer.change(each) } = this.#parts;
    if (wanted.kind === "move topic") return shards.moveTopic(wanted);
    return change((plan) => {
      const next = this.#changed(plan, wanted);
      return leaders === undefined ? next : keepingShards(next, plan);
    });
  }

  #changed(plan: Plan, change: ShardChange): Plan {
    switch (change.kind) {
      case "add shards":
        return addShards(plan, change.count);
      case "drain shard":
        return drainShard(plan, change.shard);
      case "move slots":
        return moveSlots(plan, change.slots, change.shard);
      case "rebalance":
        return rebalance(plan);
      case "add node":
        this.#checkNode(change.node, [...plan.drained, ...this.#nodes()]);
        return { ...plan, drained: plan.drained.filter((node) => node !== change.node) };
      case "drain node":
        return this.#drainNode(plan, change.node);
      case "move shard":
        return this.#pin(plan, change);
    }
  }

  #drainNode(plan: Plan, node: string): Plan {
    this.#checkNode(node, this.#nodes());
    const drained = [...new Set([...plan.drained, node])];
    if (this.#nodes().every((each) => drained.includes(each))) {
      throw refused(`Cannot drain node ${node}: no other running node can become the leader`);
    }
    return { ...plan, drained, pinned: plan.pinned.filter(([, pin]) => pin !== node) };
  }

  #pin(plan: Plan, { shard, node }: { readonly shard: number; readonly node: string }): Plan {
    this.#checkNode(node, this.#nodes());
    const count = Math.max(plan.kept, plan.map.shards.length);
    if (shard >= count) throw refused(`Shard must be from 0 to ${count - 1}: got ${shard}`);
    if (plan.drained.includes(node)) throw refused(`Node ${node} is drained: add it again first`);
    return { ...plan, pinned: [...new Map(plan.pinned).set(shard, node)] };
  }

  #nodes(): string[] {
    return [...new Set(this.#parts.leaders?.replicas.map(({ node }) => node))].sort();
  }

  #checkNode(node: string, known: readonly string[]): void {
    if (this.#parts.leaders === undefined) throw refused("The server is not part of a cluster");
    if (known.includes(node)) return;
    const names = [...new Set(known)].join(", ");
    throw refused(`Node must be one of ${names}: got ${JSON.stringify(node.slice(0, 100))}`);
  }
}

/** For a cluster: see Plan.kept. */
export function keepingShards(next: Plan, before: Plan): Plan {
  return { ...next, kept: Math.max(before.kept, before.map.shards.length, next.map.shards.length) };
}

function refused(text: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", text);
}
