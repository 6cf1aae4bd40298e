/** In the process of the meta shard: tells the supervisor how many processes the plan needs. */
import { availableParallelism } from "node:os";
import { CronosError, toCronosError } from "../../base/errors.ts";
import { SHARDS_MAX } from "../../cluster/slot-map.ts";
import type { Engine } from "../../engine/engine.ts";
import { firstMap } from "../../sharding/moves/drop-maps.ts";
import {
  planIn,
  processesNeeded,
  spreadOver,
  withoutCluster,
} from "../../sharding/placement/plan.ts";
import type { Plan } from "../../sharding/placement/plan.ts";
import { planKey, storedShards } from "../../engine/layout/rows.ts";
import { keepingShards } from "../../sharding/shard-control.ts";
import type { Shards } from "../../sharding/shards.ts";
import { countAllKeys } from "../../models/keys/keys.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Processes } from "../config/shard-settings.ts";
import type { ServerLog } from "../server.ts";
import type { Planned } from "./messages.ts";

/** How often a node that follows looks at the plan. */
const LOOK_MS = 250;

export interface PlannerParts {
  readonly clock: Clock;
  readonly log: ServerLog;
  /** What the settings say. A process that is started again has "last". */
  readonly processes: Processes;
  readonly isNode: boolean;
  readonly tell: (planned: Planned) => void;
}

export class Planner {
  readonly #parts: PlannerParts;
  #told = "";
  /** What waits until the supervisor has followed all that it was told. */
  readonly #waiting: (() => void)[] = [];
  #unfollowed = 0;

  constructor(parts: PlannerParts) {
    this.#parts = parts;
  }

  /** This process leads the meta shard from now on. */
  async lead(engine: Engine, { balancer }: Shards): Promise<void> {
    const { log } = this.#parts;
    const wanted = this.#wanted(engine);
    if (wanted !== undefined) {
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
      this.#tell(engine, !isMoving);
    };
    balancer.resume();
  }

  /** The same while it follows; the result ends that. */
  follow(engine: Engine): () => void {
    const { clock } = this.#parts;
    const look = (): void => {
      engine.refresh("keys");
      this.#tell(engine, false);
      timer = clock.after(LOOK_MS, look);
    };
    let timer = clock.after(LOOK_MS, look);
    this.#tell(engine, false);
    return () => timer.cancel();
  }

  followed(): void {
    if (--this.#unfollowed === 0) for (const goOn of this.#waiting.splice(0)) goOn();
  }

  /** A shard whose directory is being removed must not be given slots again. */
  async change({ balancer }: Shards, change: (plan: Plan) => Plan): Promise<void> {
    if (this.#unfollowed > 0) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    return balancer.change((plan) => {
      if (this.#unfollowed === 0) return change(plan);
      throw new CronosError("UNAVAILABLE", "Processes are starting or stopping: try again");
    });
  }

  /** The nodes of a cluster may say different things, so there only the first one counts. */
  #wanted({ shardParts: { shard } }: Engine): ((plan: Plan) => Plan) | undefined {
    const { processes, isNode, log } = this.#parts;
    const count = processes === "auto" ? Math.min(availableParallelism(), SHARDS_MAX) : processes;
    const hasLeft = !isNode && planIn(shard.tip).kept > 1;
    if (count === "last") return hasLeft ? withoutCluster : undefined;
    if (!isNode) return (plan) => spreadOver(withoutCluster(plan), count);
    const { length } = planIn(shard.tip).map.owners;
    if (length === 1 && shard.tip.get(planKey) === undefined) {
      return (plan) => keepingShards(spreadOver(plan, count), plan);
    }
    const text = `The cluster keeps its ${length} shards: use cronosdb cluster add or drain`;
    if (count !== length) log.info({ processes }, text);
    return undefined;
  }

  /** By the tip: a change that is not durable yet may need a shard again. */
  #tell({ shardParts: { shard }, seriesModels }: Engine, isReached: boolean): void {
    const { tip } = shard;
    const stored = storedShards(tip);
    const count = countAllKeys(tip) + seriesModels.catalog.databases.length;
    const planned: Planned = {
      kind: "planned",
      count: processesNeeded(tip),
      stored,
      wanted: planIn(tip).map.shards.length,
      isReached,
      isEmpty: stored === 1 && count === 0 && firstMap(tip) === undefined,
    };
    if (JSON.stringify(planned) === this.#told) return;
    this.#told = JSON.stringify(planned);
    this.#unfollowed++;
    this.#parts.tell(planned);
  }
}
