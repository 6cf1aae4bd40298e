/**
 * Runs in the meta shard's process. It applies --processes and --replicas to the sharding plan, and
 * notifies the supervisor of the processes that the plan needs.
 */
import { CronosError, toCronosError } from "../../base/errors.ts";
import { shardsStoredBy } from "../../cluster/assignment.ts";
import type { ReplicaAssignment, ReplicaCount } from "../../cluster/assignment.ts";
import type { Engine } from "../../engine/engine.ts";
import { firstHomeRows } from "../../sharding/links/home-rows.ts";
import {
  readShardPlan,
  requiredShardProcessCount,
  withShardCount,
  withoutClusterSettings,
  withReplicaCount,
} from "../../sharding/placement/plan.ts";
import type { ShardPlan } from "../../sharding/placement/plan.ts";
import { shardPlanKey, storedShardCount } from "../../engine/layout/rows.ts";
import { withPeakShardCount } from "../../sharding/shard-admin-service.ts";
import type { ShardingRuntime } from "../../sharding/sharding-runtime.ts";
import { countAllKeys } from "../../models/keys/keys.ts";
import type { Clock } from "../../ports/clock.ts";
import { processCountOf } from "../config/shard-settings.ts";
import type { ProcessCountSetting } from "../config/shard-settings.ts";
import type { ServerLog } from "../server.ts";
import type { ProcessPlanMessage } from "./messages.ts";

/** How often a follower polls the sharding plan. */
const POLL_MS = 250;

export interface ProcessPlannerDependencies {
  readonly clock: Clock;
  readonly log: ServerLog;
  /**
   * The --processes setting. After a restart by the supervisor it is "last", except in a cluster.
   */
  readonly processes: ProcessCountSetting;
  readonly isNode: boolean;
  readonly nodeId: string;
  readonly replicas?: ReplicaCount | undefined;
  readonly tell: (planned: ProcessPlanMessage) => void;
}

export class ProcessPlanner {
  /** Whether this start brings a restored or standalone database into a cluster. */
  isJoiningCluster = false;
  readonly #deps: ProcessPlannerDependencies;
  #lastReported = "";
  /** The plan changes that wait until the supervisor has acknowledged all reported plans. */
  readonly #waiting: (() => void)[] = [];
  #unacknowledged = 0;

  constructor(deps: ProcessPlannerDependencies) {
    this.#deps = deps;
  }

  /**
   * Applies the settings and starts reporting the plan, when this process becomes the meta shard's
   * leader.
   */
  async lead(engine: Engine, { balancer }: ShardingRuntime): Promise<void> {
    const { log } = this.#deps;
    const changes = [this.#wanted(engine), this.#wantedReplicas(engine)];
    this.isJoiningCluster = false;
    if (changes.some((change) => change !== undefined)) {
      const wanted = (plan: ShardPlan) =>
        changes.reduce((next, change) => change?.(next) ?? next, plan);
      await balancer.change(wanted).catch((error: unknown) => {
        log.warn({}, `The number of shards is unchanged: ${toCronosError(error).message}`);
      });
    }
    let wasMoving = false;
    balancer.onChange = () => {
      const { isMoving, plan } = balancer;
      const text = isMoving ? "Keys are moving to their shards" : "All keys are on their shards";
      const about = { shards: plan.map.owners.length };
      if (isMoving !== wasMoving) log.info(about, `${text} (time-series points too)`);
      wasMoving = isMoving;
      this.#report(engine, !isMoving);
    };
    balancer.resume();
  }

  /**
   * Reports the plan on a follower, until the returned function is called. The leader's `announced`
   * assignment takes precedence, because the local copy of the plan may be outdated.
   */
  follow(engine: Engine, announced: () => ReplicaAssignment | undefined): () => void {
    const { clock } = this.#deps;
    const poll = (): void => {
      engine.refresh("keys");
      this.#report(engine, false, announced());
      timer = clock.after(POLL_MS, poll);
    };
    let timer = clock.after(POLL_MS, poll);
    this.#report(engine, false, announced());
    return () => timer.cancel();
  }

  acknowledged(): void {
    if (--this.#unacknowledged === 0) for (const resume of this.#waiting.splice(0)) resume();
  }

  /**
   * Changes the sharding plan once the supervisor has caught up, so that a shard being removed gets
   * no hash slots.
   */
  async change(
    { balancer }: ShardingRuntime,
    change: (plan: ShardPlan) => ShardPlan,
  ): Promise<void> {
    if (this.#unacknowledged > 0) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    return balancer.change((plan) => {
      if (this.#unacknowledged === 0) return change(plan);
      throw new CronosError("UNAVAILABLE", "Processes are starting or stopping: try again");
    });
  }

  /**
   * Returns the plan change that --processes requires, if any. The nodes of a cluster may have
   * different settings, so only the node that creates the plan applies its setting.
   */
  #wanted({ shardParts: { shard } }: Engine): ((plan: ShardPlan) => ShardPlan) | undefined {
    const { processes, isNode, log } = this.#deps;
    const count = processCountOf(processes);
    const stored = readShardPlan(shard.tip);
    const hasLeft = !isNode && withoutClusterSettings(stored) !== stored;
    if (count === "last") return hasLeft ? withoutClusterSettings : undefined;
    if (!isNode) return (plan) => withShardCount(withoutClusterSettings(plan), count);
    const { length } = stored.map.owners;
    if (length === 1 && shard.tip.get(shardPlanKey) === undefined) {
      return (plan) => withPeakShardCount(withShardCount(plan, count), plan);
    }
    const text = `The cluster keeps its ${length} shards: use cronosdb cluster add or drain`;
    if (count !== length) log.info({ processes }, text);
    return undefined;
  }

  #wantedReplicas({ shardParts: { shard } }: Engine): ((plan: ShardPlan) => ShardPlan) | undefined {
    const { isNode, log } = this.#deps;
    const stored = readShardPlan(shard.tip).replicas ?? "all";
    const { replicas = stored } = this.#deps;
    if (!isNode || (stored === "all" && replicas === "all")) return undefined;
    if (this.isJoiningCluster || shard.tip.get(shardPlanKey) === undefined) {
      // Clear the node assignments, because a plan restored from a backup names another cluster's
      // nodes.
      return (plan) =>
        withReplicaCount({ ...plan, holders: [], drained: [], pinned: [] }, replicas);
    }
    const text = `The cluster keeps each shard on ${stored} nodes: use cronosdb cluster replicas`;
    if (replicas !== stored) log.warn({ replicas }, text);
    return undefined;
  }

  /**
   * Reports the sharding plan to the supervisor if it has changed. It includes changes that are not
   * durable yet, because such a change may need a shard again.
   */
  #report(engine: Engine, isReached: boolean, announced?: ReplicaAssignment): void {
    const {
      shardParts: {
        shard: { tip },
      },
      seriesModels,
    } = engine;
    const assignment = this.#deps.isNode ? (announced ?? readShardPlan(tip)) : {};
    const stored = storedShardCount(tip);
    const count = countAllKeys(tip) + seriesModels.catalog.databases.length;
    const planned: ProcessPlanMessage = {
      kind: "planned",
      count: requiredShardProcessCount(tip),
      held: shardsStoredBy(assignment, this.#deps.nodeId, requiredShardProcessCount(tip)),
      stored,
      wanted: readShardPlan(tip).map.shards.length,
      isReached,
      isEmpty: stored === 1 && count === 0 && firstHomeRows(tip) === undefined,
    };
    if (JSON.stringify(planned) === this.#lastReported) return;
    this.#lastReported = JSON.stringify(planned);
    this.#unacknowledged++;
    this.#deps.tell(planned);
  }
}
