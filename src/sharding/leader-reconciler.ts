/**
 * Transfers the leadership of shards between cluster nodes, one shard at a time, until it matches
 * the plan. Runs on the meta shard.
 */
import { CronosError, toCronosError } from "../base/errors.ts";
import { planLeadershipHandOvers } from "../cluster/hand-overs.ts";
import type { LeadershipHandOver } from "../cluster/hand-overs.ts";
import type { ReplicaPeerEndpoint } from "../cluster/replica-peer-endpoint.ts";
import { findShardLeader } from "../cluster/roster.ts";
import type { ShardReplica } from "../cluster/roster.ts";
import { META_SHARD } from "../cluster/slot-map.ts";
import type { Clock } from "../ports/clock.ts";
import { sleep } from "../ports/sleep.ts";
import type { ShardingRuntime } from "./sharding-runtime.ts";

const POLL_MS = 250;
/**
 * How long a handover waits for the new leader. A failed handover is retried after
 * `RETRY_DELAY_MS`.
 */
const TAKE_OVER_MS_MAX = 30_000;
const RETRY_DELAY_MS = 10_000;

export class LeaderReconciler {
  /** The reason why the last handover failed, if it did. */
  problem: string | undefined;
  readonly #shards: ShardingRuntime;
  readonly #process: ReplicaPeerEndpoint;
  readonly #clock: Clock;
  /**
   * The monotonic time in ms before which a failed handover is not retried, by shard and target
   * node.
   */
  readonly #retryAt = new Map<string, number>();
  #isHandingOver = false;

  /** Starts a background loop that runs until `shards` is closed. */
  constructor(shards: ShardingRuntime, process: ReplicaPeerEndpoint, clock: Clock) {
    this.#shards = shards;
    this.#process = process;
    this.#clock = clock;
    void this.#run();
  }

  get replicas(): readonly ShardReplica[] {
    return this.#process.roster.replicas;
  }

  get isMoving(): boolean {
    return this.#isHandingOver || this.#wanted().length > 0;
  }

  #wanted(): LeadershipHandOver[] {
    const { plan } = this.#shards.balancer;
    return planLeadershipHandOvers(this.replicas, {
      ...plan,
      busy: [META_SHARD, ...plan.map.owners],
    });
  }

  async #run(): Promise<void> {
    const clock = this.#clock;
    for (;;) {
      await sleep(clock, POLL_MS);
      if (this.#shards.links.isClosed) return;
      const wanted = this.#wanted();
      if (wanted.length === 0) this.problem = undefined;
      const next = wanted.find((each) => {
        return clock.monotonic() >= (this.#retryAt.get(nameOf(each)) ?? -Infinity);
      });
      if (next === undefined) continue;
      this.#isHandingOver = true;
      await this.#handOver(next).catch((error: unknown) => {
        const { message } = toCronosError(error);
        this.problem = `Shard ${next.leader.shard} cannot move to node ${next.to}: ${message}`;
        this.#retryAt.set(nameOf(next), clock.monotonic() + RETRY_DELAY_MS);
      });
      this.#isHandingOver = false;
    }
  }

  async #handOver({ leader, to }: LeadershipHandOver): Promise<void> {
    const clock = this.#clock;
    const { links } = this.#shards;
    const { shard, epoch } = leader;
    await this.#process.transfer(leader, to);
    const isOver = (): boolean => {
      const isNew = (findShardLeader(this.replicas, shard)?.epoch ?? 0) > epoch;
      return links.isClosed || (isNew && links.linkToken(shard) !== undefined);
    };
    const until = clock.monotonic() + TAKE_OVER_MS_MAX;
    while (!isOver() && clock.monotonic() < until) await sleep(clock, POLL_MS);
    if (findShardLeader(this.replicas, shard)?.node !== to)
      throw new CronosError("UNAVAILABLE", "It has not taken over");
  }
}

function nameOf({ leader, to }: LeadershipHandOver): string {
  return `${leader.shard} ${to}`;
}
