/**
 * Moves ordered maps to the owners of their hash slots, while clients use them. A range needs its
 * whole map in one place, so maps cannot be fetched on demand as keys are:
 *
 *   copy ahead   the future owner pulls pieces (row-mover.ts); the source serves the clients
 *   arrive       the placement has changed, so the source rejects calls. They wait at the owner for
 *                the last changes, and for the row that records the arrival
 *   sweep        all shards drop the maps that they do not own
 *
 * The other rows of home-rows.ts move with the map of their namespace.
 */
import { assert, must } from "../../base/assert.ts";
import type { CronosError } from "../../base/errors.ts";
import { encodeKeyU8 } from "../../base/key.ts";
import { getOrCreate } from "../../base/maps.ts";
import { notRunError } from "../../base/outcome.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { allSettledOrThrow } from "../../engine/common/all-settled-or-throw.ts";
import { encodeJsonRowValue, decodeJsonRowValue } from "../../models/events/topics/rows.ts";
import { namespaceIdOfMapRow } from "../../models/zmap/rows.ts";
import { dropOrderedMaps } from "../links/drop-maps.ts";
import { homeRowRanges, homeRowsAround } from "../links/home-rows.ts";
import { RowMover } from "./row-mover.ts";
import type { IncomingRowTransfer } from "./row-mover.ts";
import type { MovingRowSelection } from "./row-sender.ts";
import {
  executeWithoutQuotas,
  convertUnknownOutcomeToAbort,
  convertAbortToNotRunError,
} from "../links/local-shard.ts";
import type { LocalShardServices } from "../links/local-shard.ts";
import { ShardPlacement } from "../../engine/layout/placement.ts";
import type { StoredPlacement } from "../../engine/layout/placement.ts";
import {
  pendingShardPlacementKey,
  zmapMigrationReceiptPrefix,
  decodePlacement,
} from "../../engine/layout/rows.ts";

/**
 * The number of copy rounds before the ordered maps change their owner. The second round copies
 * what was written while other shards finished the first.
 */
const ROUNDS_AHEAD = 2;
const PIECE_ROWS = 1_024;

interface Calls {
  copyAhead(next: StoredPlacement): void;
  arrive(version: number): void;
  sweep(version: number): void;
}

export class OrderedMapMover {
  /** Called when has() has become true for more namespaces. */
  readonly onArrived = new Set<() => void>();
  readonly #own: LocalShardServices;
  readonly #service: ShardRpcClient<Calls>;
  /**
   * Copies the rows of ordered maps between shards. With each batch, the source shard sends a
   * commit stamp that is later than all its writes, so that the new owner can continue with later
   * stamps.
   */
  readonly #rows: RowMover<StoredPlacement, Uint8Array>;
  readonly #arrivals = new Map<number, Promise<void>>();
  /**
   * Counts the copies and cleanups of ordered maps that have started. A cleanup stops when this
   * changes, so that it cannot drop newly copied rows.
   */
  #jobs = 0;

  constructor(own: LocalShardServices) {
    this.#own = own;
    const { links, routes, zmapWatches } = own;
    this.#rows = new RowMover<StoredPlacement, Uint8Array>(own, {
      name: "map rows",
      interrupted,
      rowsOf: (next, owner) =>
        selectMovingOrderedMapRows(moving(new ShardPlacement(next), links.own, owner)),
      stateOf: () => own.shard.stamps.next(),
      lastWrite: async ({ version }) => {
        await routes.whenVersion(version);
        routes.check(version);
        // Wait for transactions that were routed with the previous slot map, because they may still
        // write to the moving maps.
        await own.locks.whenReleased();
        await own.shard.tipDurable();
      },
    });
    this.#service = links.offer<Calls>("maps", {
      copyAhead: async (_from, stored) => {
        routes.check(stored.version - 1);
        const next = new ShardPlacement(stored);
        await allSettledOrThrow(
          next.mapSourcesOf(links.own).map((source) => this.#pull(source, next)),
        );
      },
      arrive: async (_from, version) => {
        routes.check(version);
        await allSettledOrThrow(this.awaited.map((source) => this.#arrival(source)));
        // Sync in every fsync mode, because a power loss must not undo a move after the source has
        // deleted its rows.
        await own.log.sync();
      },
      sweep: (_from, version) => this.#sweep(version),
    });
    routes.onChange(() => {
      zmapWatches.wake(
        (row) => routes.map.ownerOfMap(namespaceIdOfMapRow(row) as number) !== links.own,
      );
    });
  }

  /**
   * Records the planned placement on the meta shard, so that after a restart finish() knows which
   * shards may have copies of ordered maps to remove.
   */
  async begin(next: ShardPlacement): Promise<void> {
    if (!next.maps.isMoving) return;
    await this.#own.shard.execute((tx) => {
      tx.useReserve();
      tx.put(pendingShardPlacementKey, encodeJsonRowValue(next));
    });
  }

  /**
   * Makes the future owners copy their ordered maps while the current owners still serve them.
   * Returns true when no further round is needed. Implements DataMoveSteps.copy() on the meta
   * shard.
   */
  async copyAhead(next: ShardPlacement, round: number): Promise<boolean> {
    const { owners, isMoving } = next.maps;
    if (!isMoving) return true;
    await allSettledOrThrow(
      owners.map((owner) => this.#service.call(owner, "copyAhead", next.toJSON())),
    );
    return round === ROUNDS_AHEAD;
  }

  /**
   * Completes the current move, or removes the copies of an abandoned move. Runs on the meta shard.
   */
  async finish(): Promise<void> {
    const { routes, shard } = this.#own;
    const { maps, version } = routes.map;
    const ahead = shard.tip.get(pendingShardPlacementKey);
    if (ahead === undefined) return;
    const { shards } = decodePlacement(ahead);
    const arriving = maps.isMoving ? maps.owners : [];
    await allSettledOrThrow(arriving.map((owner) => this.#service.call(owner, "arrive", version)));
    await this.#own.log.sync();
    await allSettledOrThrow(shards.map((each) => this.#service.call(each, "sweep", version)));
    await shard.execute((tx) => tx.delete(pendingShardPlacementKey));
  }

  get isFinished(): boolean {
    return this.#own.shard.tip.get(pendingShardPlacementKey) === undefined;
  }

  /** The source shards whose ordered maps have not arrived on this shard yet. */
  get awaited(): readonly number[] {
    const { routes, links, shard } = this.#own;
    if (!routes.map.maps.isMoving) return [];
    return routes.map.mapSourcesOf(links.own).filter((source) => {
      const row = shard.durable.get(zmapMigrationReceiptPrefix + encodeKeyU8(source));
      return row === undefined || decodeJsonRowValue<number>(row) < routes.map.version;
    });
  }

  /** Returns whether this shard owns the namespace's rows, and has all of them. */
  has(namespaceId: number): boolean {
    const { routes, links } = this.#own;
    if (routes.map.ownerOfMap(namespaceId) !== links.own) return false;
    const source = routes.map.sourceOfMap(namespaceId);
    return source === undefined || !this.awaited.includes(source);
  }

  /**
   * Waits on the new owner until the namespace's ordered map has arrived. Returns undefined if it
   * is already here.
   */
  fetch(namespaceId: number): Promise<void> | undefined {
    const source = this.#own.routes.map.sourceOfMap(namespaceId);
    if (source === undefined || !this.awaited.includes(source)) return undefined;
    return this.#arrival(source).catch((error: unknown) =>
      Promise.reject(convertAbortToNotRunError(convertUnknownOutcomeToAbort(error))),
    );
  }

  #arrival(source: number): Promise<void> {
    return getOrCreate(this.#arrivals, source, () => {
      return this.#arrive(source).finally(() => this.#arrivals.delete(source));
    });
  }

  async #arrive(source: number): Promise<void> {
    const { routes, links, shard } = this.#own;
    const { map } = routes;
    await links.whenUp(source);
    // If resuming the earlier copy fails, copy once more from the start, because the source shard
    // may have lost track of its progress.
    const stamp = await this.#pull(source, map).catch(() => this.#pull(source, map));
    await executeWithoutQuotas(shard, (tx) => {
      tx.useReserve();
      shard.stamps.advancePast(tx, stamp);
      tx.put(zmapMigrationReceiptPrefix + encodeKeyU8(source), encodeJsonRowValue(map.version));
    });
    for (const listener of this.onArrived) listener();
  }

  /**
   * Pulls the maps from a source, resuming an earlier copy if possible. Returns the source's last
   * commit stamp.
   */
  async #pull(source: number, next: ShardPlacement): Promise<Uint8Array> {
    const { routes } = this.#own;
    const { version } = routes.map;
    const options = { isFinal: version === next.version, check: () => routes.check(version) };
    this.#jobs++;
    const known = this.#rows.copyFrom(source);
    const isKnown = known !== undefined && JSON.stringify(known.what) === JSON.stringify(next);
    const copy = isKnown ? known : await this.#begin(source, next, options.check);
    for (;;) {
      const { isLast, state } = await this.#rows.pull(copy, options);
      if (isLast) return state;
    }
  }

  #begin(
    source: number,
    next: ShardPlacement,
    check: () => void,
  ): Promise<IncomingRowTransfer<StoredPlacement>> {
    // A copy first deletes the local rows of the incoming maps. If this shard were also the source,
    // that would destroy the data.
    assert(source !== this.#own.links.own, "A shard must not copy ordered maps from itself");
    const isComing = moving(next, source, this.#own.links.own);
    return this.#rows.begin(source, next.toJSON(), (checkCopy) => {
      return dropOrderedMaps(this.#own, (id) => {
        checkCopy();
        check();
        return isComing(id);
      });
    });
  }

  async #sweep(version: number): Promise<void> {
    const { routes, links } = this.#own;
    routes.check(version);
    const job = ++this.#jobs;
    this.#rows.end();
    await dropOrderedMaps(this.#own, (id) => {
      if (job !== this.#jobs) throw interrupted();
      routes.check(version);
      return routes.map.ownerOfMap(id) !== links.own;
    });
  }
}

function moving(
  next: ShardPlacement,
  source: number,
  owner: number,
): (namespaceId: number) => boolean {
  return (id) => next.sourceOfMap(id) === source && next.ownerOfMap(id) === owner;
}

export function selectMovingOrderedMapRows(
  isMoving: (namespaceId: number) => boolean,
): MovingRowSelection {
  return {
    ranges: homeRowRanges,
    pieceRows: PIECE_ROWS,
    has: (row) => {
      const id = homeRowsAround(row)?.namespaceId;
      return id !== undefined && isMoving(id);
    },
    skip: (row) => must(homeRowsAround(row)).end,
    partsOf: (deleted) => [deleted],
  };
}

function interrupted(): CronosError {
  const text = "Nothing was done, send it again: the copying of ordered maps was interrupted";
  return notRunError(text);
}
