/**
 * The balancer runs on the meta shard and moves data to the shards that the plan assigns: first
 * the topics and buckets of drained shards, then keys and ordered maps, then points. Topics and
 * buckets follow their homes in the placer's queue. It stores only the plan and the slot maps, and
 * resumes from them after a restart. Keys move in these steps:
 *
 *   pause commands ─▶ store a map with old and new owners ─▶ move the keys ─▶ store the final map
 */
import { CronosError, toCronosError } from "../base/errors.ts";
import type { ShardRpcClient } from "../cluster/shard-link-manager.ts";
import type { SlotMap } from "../cluster/slot-map.ts";
import { allSettledOrThrow } from "../engine/common/all-settled-or-throw.ts";
import { homeSlotOf } from "../engine/layout/placement.ts";
import { encodeJsonRowValue } from "../models/events/topics/rows.ts";
import type { Transaction } from "../shard/transaction.ts";
import { runDataMove } from "./moves/run-move.ts";
import type { Placer } from "./placement/placer.ts";
import type { TransactionPauser } from "./placement/transaction-pauser.ts";
import type { CommitOutcomeService } from "./transactions/commit-outcomes.ts";
import type { PointMover } from "./points/point-mover.ts";
import type { OrderedMapMover } from "./moves/map-mover.ts";
import type { KeyMover } from "./moves/key-mover.ts";
import type { LocalShardServices } from "./links/local-shard.ts";
import { plannedHomes, readHomeSlots, withEvenHomes, withHome } from "./placement/homes.ts";
import type { HomeSlots } from "./placement/homes.ts";
import { readShardPlan } from "./placement/plan.ts";
import type { ShardPlan } from "./placement/plan.ts";
import {
  isSlotMigrationComplete,
  slotMapKey,
  shardPlanKey,
  completedSlotMapVersionKey,
} from "../engine/layout/rows.ts";

/** The number of failed attempts between two warnings that hash slots cannot move. */
const FAILURES_PER_WARNING = 80;

interface Calls {
  ready(): void;
  hold(): void;
}

interface Movers {
  readonly keys: KeyMover;
  readonly maps: OrderedMapMover;
  readonly points: PointMover;
  readonly outcomes: CommitOutcomeService;
  readonly outboxes: readonly { flushAll(): Promise<void> }[];
  readonly placer: Placer;
  readonly pauser: TransactionPauser;
}

export class ShardPlanExecutor {
  /** Called when the shard plan has changed, and when the data has finished moving to match it. */
  onChange: () => void = () => {};
  /** The error message of the last failed attempt, while hash slots cannot move. */
  problem: string | undefined;
  /** The number of consecutive failed attempts to move the data as the shard plan requires. */
  failures = 0;
  readonly #own: LocalShardServices;
  readonly #keys: KeyMover;
  readonly #maps: OrderedMapMover;
  readonly #points: PointMover;
  readonly #outcomes: CommitOutcomeService;
  readonly #outboxes: Movers["outboxes"];
  readonly #placer: Placer;
  readonly #pauser: TransactionPauser;
  readonly #service: ShardRpcClient<Calls>;
  #working: Promise<void> | undefined;

  constructor(
    own: LocalShardServices,
    { keys, maps, points, outcomes, outboxes, placer, pauser }: Movers,
  ) {
    this.#own = own;
    this.#keys = keys;
    this.#maps = maps;
    this.#points = points;
    this.#outcomes = outcomes;
    this.#outboxes = outboxes;
    this.#placer = placer;
    this.#pauser = pauser;
    this.#service = own.links.offer<Calls>("balancer", {
      // Reply only when this shard's writes are durable. The row with its database id and shard
      // number must be on disk before the slot map lists the shard, or after a crash its directory
      // would be refused as empty.
      ready: () => own.shard.tipDurable(),
      hold: () => own.routes.hold(),
    });
  }

  get plan(): ShardPlan {
    return readShardPlan(this.#own.shard.durable);
  }

  /** The shards that own hash slots both now and in the shard plan. */
  get owners(): readonly number[] {
    const now = this.#own.routes.map.owners;
    return this.plan.map.owners.filter((shard) => now.includes(shard));
  }

  get isMoving(): boolean {
    const { plan } = this;
    if (!this.#maps.isFinished) return true;
    const isReached = this.#own.routes.map.hasReached(plan.map, plannedHomes(plan));
    return !isReached || !this.#points.hasReached(plan.map);
  }

  /**
   * Resolves when the new plan is stored. If `change` reassigns slots, it is called again after the
   * namespaces have been read, and must write nothing.
   */
  async change(change: (plan: ShardPlan, tx: Transaction) => ShardPlan): Promise<void> {
    const { shard, namespaces } = this.#own;
    const store = (tx: Transaction, slots?: HomeSlots): boolean => {
      const plan = readShardPlan(tx);
      let next = change(plan, tx);
      if (next.map !== plan.map && next.homes === undefined) {
        if (slots === undefined) return false;
        next = withEvenHomes(next, plannedHomes(plan), slots);
      }
      tx.useReserve();
      if (next !== plan) tx.put(shardPlanKey, encodeJsonRowValue(next));
      return true;
    };
    if (!(await shard.execute((tx) => store(tx)))) {
      const slots = await readHomeSlots(namespaces, shard.tip);
      await shard.execute((tx) => store(tx, slots));
    }
    this.resume();
  }

  /** Starts moving a namespace with all its undivided topics and buckets, wherever they are. */
  async moveNamespace(path: string, shard: number): Promise<void> {
    const { links, namespaces } = this.#own;
    links.requireSupport("homeShards", `move namespace ${path}`);
    await this.change((plan, tx) => {
      const { id } = namespaces.find(tx, path);
      const next = withHome(plan, id, shard);
      this.#placer.gather(tx, id, shard);
      return next;
    });
  }

  /** Changes a home for the load balancer, unless long transactions would be aborted. */
  async moveHome(namespaceId: number, shard: number): Promise<void> {
    const endPause = await this.#pauseSlots((slot) => slot === homeSlotOf(namespaceId));
    if (endPause === undefined) throw new CronosError("UNAVAILABLE", "Transactions stay open");
    endPause();
    await this.change((plan) => withHome(plan, namespaceId, shard));
    await this.whenReached();
  }

  /** Calls `onChange` and starts working towards the plan, unless the shard has been closed. */
  resume(): void {
    if (this.#own.links.isClosed) return;
    this.onChange();
    void this.whenReached();
  }

  /** Resolves when all data is where the plan assigns it, or when the shard is closed. */
  async whenReached(): Promise<void> {
    while (!this.#own.links.isClosed && this.isMoving) await (this.#working ??= this.#work());
    // Record that the moves are complete, and ignore a failure. Until the next start records it,
    // stale reads are served by the leaders instead of local replicas.
    await this.#storeReachedVersion().catch(() => {});
  }

  /**
   * Stores the version of the slot map whose moves are complete. Every shard copies this row, so a
   * follower that has the row also has all data that was moved to its shard.
   */
  async #storeReachedVersion(): Promise<void> {
    const { shard, routes, links } = this.#own;
    if (links.isClosed || isSlotMigrationComplete(shard.tip, routes.map.version)) return;
    await shard.execute((tx) => {
      tx.useReserve();
      if (!this.isMoving)
        tx.put(completedSlotMapVersionKey, encodeJsonRowValue(routes.map.version));
    });
  }

  async #work(): Promise<void> {
    await this.#own.tasks.retryUntilDone("Moving slots", () => {
      return this.#move(this.plan).catch((error: unknown) => {
        this.problem = toCronosError(error).message;
        const shouldWarn = ++this.failures % FAILURES_PER_WARNING === 0;
        if (shouldWarn) this.#own.warn(`Slots cannot move now: ${this.problem}`);
        throw error;
      });
    });
    this.#working = this.problem = undefined;
    this.failures = 0;
    if (!this.#own.links.isClosed) this.onChange();
  }

  async #move(plan: ShardPlan): Promise<void> {
    const { routes, links } = this.#own;
    await this.#finishSlotMoves();
    // Topics and buckets move first, so that they are never on a shard that is missing from the
    // stored slot map.
    await this.#placer.evacuate();
    const next = routes.map.towards(plan.map, plannedHomes(plan));
    if (next !== routes.map) {
      await Promise.all(next.shards.map((shard) => this.#service.call(shard, "ready")));
      this.problem = undefined;
      let endPause: (() => void) | undefined;
      await runDataMove(this.#own, {
        begin: () => this.#maps.begin(next),
        copy: (round) => this.#maps.copyAhead(next, round),
        hold: async () => {
          // If no keys move, the affected transactions can wait for the whole change.
          if (next.sources.length === 0)
            endPause = await this.#pauseSlots((slot) => next.maps.sourceOf(slot) !== undefined);
          const all = [links.own, ...links.others];
          await Promise.all(all.map((shard) => this.#service.call(shard, "hold")));
          return next;
        },
        switchTo: async (map) => {
          if (routes.map.version < map.version) await this.#store(map);
        },
        settle: () => this.#finishSlotMoves().finally(endPause),
      });
    }
    await this.#points.moveTo(plan.map);
  }

  /** Pauses the transactions of the namespaces whose home slots are moving. */
  async #pauseSlots(isMoving: (slot: number) => boolean): Promise<(() => void) | undefined> {
    const paths: string[] = [];
    await this.#own.namespaces.forEach((id, path) => {
      if (isMoving(homeSlotOf(id))) paths.push(path);
    });
    return this.#pauser.pause(paths);
  }

  async #finishSlotMoves(): Promise<void> {
    const { map } = this.#own.routes;
    if (!map.isMoving) return this.#maps.finish();
    const drains = [this.#maps.finish(), ...map.sources.map((source) => this.#keys.drain(source))];
    await allSettledOrThrow(drains);
    const settled = map.settled();
    // A leaving shard may have queued messages until its last rows moved.
    if (settled.shards.length < map.shards.length)
      for (const each of this.#outboxes) await each.flushAll();
    for (const leaving of map.shards.slice(settled.shards.length))
      await this.#outcomes.takeOver(leaving);
    await this.#store(settled, (tx) => this.#placer.followHomes(tx, map));
  }

  /**
   * Stores the slot map. All processes adopt it when the record commits (see
   * meta-row-replicator.ts).
   */
  #store(map: SlotMap, also?: (tx: Transaction) => void): Promise<void> {
    return this.#own.shard.execute((tx) => {
      tx.useReserve();
      tx.put(slotMapKey, encodeJsonRowValue(map));
      also?.(tx);
    });
  }
}
