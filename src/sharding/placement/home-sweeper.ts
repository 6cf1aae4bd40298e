/**
 * Sends any number of items of one kind to their homes, on the meta shard. A *sweep* is one row that
 * describes the items, so it can be stored atomically with the change that causes it. The sweeper
 * scans the items in slices, gives the selected ones to the move queue one at a time, and then
 * deletes the row.
 *
 * The position of a scan is not stored. After a restart it begins again, and the items that have
 * arrived are no longer selected.
 *
 * A sweep must not undo a move that was requested after it. Such a request stores an *exemption*
 * for its item, which is kept until no sweep is left.
 */
import { CronosError } from "../../base/errors.ts";
import { encodeKeyU32, keyAfterPrefix, readKeyU32 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { SlotMap } from "../../cluster/slot-map.ts";
import type { StoredSlotMap } from "../../cluster/slot-map.ts";
import { homeSlotOf } from "../../engine/layout/placement.ts";
import { homeSweepPrefix, rowsWithPrefix, sweepExemptionPrefix } from "../../engine/layout/rows.ts";
import { decodeJsonRowValue, encodeJsonRowValue } from "../../models/events/topics/rows.ts";
import { nextUpkeepSlice } from "../../ports/scheduler.ts";
import { sleep } from "../../ports/sleep.ts";
import { deleteUnlessEmpty } from "../../shard/delete-unless-empty.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { executeWithoutQuotas } from "../links/local-shard.ts";
import type { LocalShardServices } from "../links/local-shard.ts";
import type { MoveQueue } from "./move-queue.ts";
import type { ItemName, LocatedItem, PlacedModel } from "./placed-model.ts";

const SWEEPS_MAX = 10_000;
/** A sweep waits while the queue has this many moves, as it does if they are all postponed. */
export const SWEEP_BACKLOG_MAX = 1_000;
export const SCANNED_ITEMS_PER_SLICE = 2_000;
const POLL_MS = 500;
const sweeping = "Moving topics and buckets to their homes";

/** Selects undivided items. */
export type SweepRequest =
  /** The items of a home slot that are not on the shard `home`. These moves are needed. */
  | { readonly slot: number; readonly home: number }
  /** The items on the shard that `moved` names as the source of their home slot. */
  | { readonly moved: StoredSlotMap };

interface Sweep {
  readonly number: number;
  readonly request: SweepRequest;
}

export interface HomeSweeperDependencies extends LocalShardServices {
  readonly model: PlacedModel;
  readonly queue: MoveQueue;
}

export class HomeSweeper {
  readonly #deps: HomeSweeperDependencies;
  readonly #sweepPrefix: Key;
  readonly #exemptionPrefix: Key;
  /** The unfinished sweeps, oldest first. Only the first one runs. */
  readonly #sweeps: Sweep[] = [];
  /** For each item id, the number of the newest sweep that must skip the item. */
  readonly #exemptions = new Map<string, number>();
  #lastNumber = 0;

  constructor(deps: HomeSweeperDependencies) {
    const { shard, model, clock } = (this.#deps = deps);
    this.#sweepPrefix = homeSweepPrefix + model.kind;
    this.#exemptionPrefix = sweepExemptionPrefix + model.kind;
    for (const [tail, row] of rowsWithPrefix(shard.tip, this.#sweepPrefix)) {
      const number = (this.#lastNumber = readKeyU32(tail, 0));
      this.#sweeps.push({ number, request: decodeJsonRowValue<SweepRequest>(row) });
    }
    for (const [id, row] of rowsWithPrefix(shard.tip, this.#exemptionPrefix)) {
      const number = decodeJsonRowValue<number>(row);
      this.#exemptions.set(id, number);
      this.#lastNumber = Math.max(this.#lastNumber, number);
    }
    if (this.isSweeping) clock.soon(() => void this.#runAll());
  }

  get isSweeping(): boolean {
    return this.#sweeps.length > 0;
  }

  /** Throws OVERLOADED if too many sweeps are waiting. */
  checkCapacity(): void {
    if (this.#sweeps.length < SWEEPS_MAX) return;
    throw new CronosError("OVERLOADED", `${SWEEPS_MAX} moves of namespaces are already waiting`);
  }

  /** Stores a sweep, which starts when the transaction is durable. */
  addWithin(tx: Transaction, request: SweepRequest): void {
    const sweep = { number: ++this.#lastNumber, request };
    this.#put(tx, this.#keyOf(sweep), request);
    tx.onDurable(() => {
      if (this.#sweeps.push(sweep) === 1) void this.#runAll();
    });
  }

  /** Keeps the existing sweeps from moving the item. */
  exempt({ id }: ItemName): void {
    if (!this.isSweeping) return;
    const number = this.#lastNumber;
    this.#exemptions.set(id, number);
    const store = (tx: Transaction): void => this.#put(tx, this.#exemptionPrefix + id, number);
    // The request that follows in the log fails too, and reports the error.
    executeWithoutQuotas(this.#deps.shard, store).catch(() => {});
  }

  #keyOf({ number }: Sweep): Key {
    return this.#sweepPrefix + encodeKeyU32(number);
  }

  #put(tx: Transaction, key: Key, value: SweepRequest | number): void {
    // A leader of an earlier release would leave the row behind, to be run much later.
    if (!this.#deps.links.supports("homeShards")) return;
    tx.useReserve();
    tx.put(key, encodeJsonRowValue(value));
  }

  async #runAll(): Promise<void> {
    const { tasks, links } = this.#deps;
    for (let [sweep] = this.#sweeps; sweep !== undefined; [sweep] = this.#sweeps) {
      const current = sweep;
      await tasks.retryUntilDone(sweeping, () => this.#run(current));
      if (links.isClosed) return;
      this.#sweeps.shift();
    }
    this.#exemptions.clear();
  }

  async #run(sweep: Sweep): Promise<void> {
    const { model, queue, shard } = this.#deps;
    await model.loaded;
    await this.#pause();
    const isSelected = selectorOf(sweep.request, queue.ids());
    // The scan can yield an item again after a failed move, which the queue repeats by itself.
    const handled = new Set<string>();
    let scanned = 0;
    for (const item of model.scan()) {
      const isExempt = (this.#exemptions.get(item.id) ?? 0) >= sweep.number;
      if (isSelected(item) && !isExempt && !handled.has(item.id)) {
        handled.add(item.id);
        await this.#move(item, "slot" in sweep.request);
      } else if (++scanned % SCANNED_ITEMS_PER_SLICE !== 0) continue;
      await this.#pause();
    }
    await executeWithoutQuotas(shard, (tx) => this.#remove(tx, sweep));
  }

  /** Resolves after the first attempt. The queue repeats or reports a move that has failed. */
  async #move(item: ItemName, isNeeded: boolean): Promise<void> {
    const { queue } = this.#deps;
    const attempt = queue.add({ item, to: "home", isNeeded }).catch(() => {});
    // If the request is not stored, the sweep must not end: a restart would forget the move.
    await Promise.all([queue.stored, attempt]);
  }

  /** Resolves in a later slice, when the queue can take a move. Rejects if the shard is closing. */
  async #pause(): Promise<void> {
    const { clock, queue, links } = this.#deps;
    await nextUpkeepSlice(clock, sweeping);
    while (queue.size >= SWEEP_BACKLOG_MAX && !links.isClosed) await sleep(clock, POLL_MS);
    if (links.isClosed) throw new CronosError("UNAVAILABLE", "Shard 0 is stopping");
  }

  #remove(tx: Transaction, sweep: Sweep): void {
    const key = this.#keyOf(sweep);
    tx.useReserve();
    if (tx.get(key) !== undefined) tx.delete(key);
    if (this.#sweeps.length > 1) return;
    const start = this.#exemptionPrefix;
    deleteUnlessEmpty(tx, { start, end: keyAfterPrefix(start) });
  }
}

/** `queued` has the ids of the items that an earlier request may still take from their home. */
function selectorOf(
  request: SweepRequest,
  queued: ReadonlySet<string>,
): (item: LocatedItem) => boolean {
  if ("moved" in request) {
    const moved = new SlotMap(request.moved);
    return ({ namespaceId, shards, isDivided }) =>
      !isDivided && shards[0] === moved.sourceOf(homeSlotOf(namespaceId));
  }
  return ({ id, namespaceId, shards, isDivided }) => {
    const mayBeAway = shards[0] !== request.home || queued.has(id);
    return !isDivided && mayBeAway && homeSlotOf(namespaceId) === request.slot;
  };
}
