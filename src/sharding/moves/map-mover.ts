/**
 * Brings ordered maps to the owners of their slots, while clients work. A range needs its whole map
 * in one place, so maps cannot be fetched on demand as keys are:
 *
 *   copy ahead   the owner-to-be pulls pieces (leaving-maps.ts); clients are served by the source
 *   arrive       the placement has changed, so the source refuses them. They wait at the owner for
 *                the last changes, and the row that says so
 *   sweep        all shards drop the maps that they do not own
 *
 * How far a copy has got is only in memory: after a restart or a lost link it begins again.
 */
import { CronosError } from "../../base/errors.ts";
import { keyU8 } from "../../base/key.ts";
import type { Service } from "../../cluster/links.ts";
import { jsonValue, readJson } from "../../models/events/topics/rows.ts";
import { mapOfRow } from "../../models/zmap/rows.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { notDone } from "../transactions/coordinator.ts";
import { dropMaps } from "./drop-maps.ts";
import { LeavingMaps } from "./leaving-maps.ts";
import type { MapChange, MapPiece } from "./leaving-maps.ts";
import { executeWithoutQuotas, notRun } from "../links/own-shard.ts";
import type { OwnShard } from "../links/own-shard.ts";
import { Placement } from "../../engine/layout/placement.ts";
import type { StoredPlacement } from "../../engine/layout/placement.ts";
import { aheadKey, arrivedKind, placementIn } from "../../engine/layout/rows.ts";

/** The second one gets what was written while other shards took longer. */
const ROUNDS_AHEAD = 2;

interface Calls {
  copyAhead(next: StoredPlacement): void;
  arrive(version: number): void;
  sweep(version: number): void;
  /** From an owner to a source. */
  begin(next: StoredPlacement): void;
  /** With a version: the source goes by that, and takes no more writes. */
  piece(version: number | undefined): MapPiece & { readonly stamp: Uint8Array };
}

/** At a source. `lastIndex` is known when nobody can write any more. */
interface Leaving {
  readonly maps: LeavingMaps;
  lastIndex?: number;
}

export class MapMover {
  readonly #own: OwnShard;
  readonly #service: Service<Calls>;
  /** By owner. */
  readonly #leaving = new Map<number, Leaving>();
  /** By source: the placement, as JSON, that the copy here is for. */
  readonly #coming = new Map<number, { readonly of: string }>();
  readonly #arrivals = new Map<number, Promise<void>>();
  /** Sweeps and copies that were begun: an older sweep must not drop a newer copy. */
  #jobs = 0;

  constructor(own: OwnShard) {
    this.#own = own;
    const { links, routes, zmapWatches } = own;
    this.#service = links.offer<Calls>("maps", {
      copyAhead: (_from, stored) => {
        routes.check(stored.version - 1);
        const next = new Placement(stored);
        return allEnded(next.mapSourcesOf(links.own).map((source) => this.#pull(source, next)));
      },
      arrive: async (_from, version) => {
        routes.check(version);
        await allEnded(this.awaited.map((source) => this.#arrival(source)));
        // In any fsync-mode: a power loss must not undo a move after the source has swept.
        await own.log.sync();
      },
      sweep: (_from, version) => this.#sweep(version),
      begin: (from, stored) => {
        this.#endLeaving(from);
        const maps = new LeavingMaps(own.shard, moving(new Placement(stored), links.own, from));
        this.#leaving.set(from, { maps });
      },
      piece: (from, version) => this.#piece(from, version),
    });
    links.onDown((other) => this.#endLeaving(other));
    routes.onChange(() => {
      zmapWatches.wake((row) => routes.map.ownerOfMap(mapOfRow(row) as number) !== links.own);
    });
  }

  /** On the meta shard, before a placement is stored. */
  async copyAhead(next: Placement): Promise<void> {
    if (!next.maps.isMoving) return;
    await this.#own.shard.execute((tx) => {
      tx.useReserve();
      tx.put(aheadKey, jsonValue(next));
    });
    for (let round = 0; round < ROUNDS_AHEAD; round++) {
      const { owners } = next.maps;
      await allEnded(owners.map((owner) => this.#service.call(owner, "copyAhead", next.toJSON())));
    }
  }

  /** On the meta shard: ends the move of the placement, or removes the copies for one given up. */
  async finish(): Promise<void> {
    const { routes, shard } = this.#own;
    const [{ maps, version }, ahead] = [routes.map, shard.tip.get(aheadKey)];
    if (ahead === undefined) return;
    const { shards } = placementIn(ahead);
    const arriving = maps.isMoving ? maps.owners : [];
    await allEnded(arriving.map((owner) => this.#service.call(owner, "arrive", version)));
    await this.#own.log.sync();
    await allEnded(shards.map((each) => this.#service.call(each, "sweep", version)));
    await shard.execute((tx) => tx.delete(aheadKey));
  }

  get isFinished(): boolean {
    return this.#own.shard.tip.get(aheadKey) === undefined;
  }

  /** The sources whose maps have not arrived here. */
  get awaited(): readonly number[] {
    const { routes, links, shard } = this.#own;
    if (!routes.map.maps.isMoving) return [];
    return routes.map.mapSourcesOf(links.own).filter((source) => {
      const row = shard.durable.get(arrivedKind + keyU8(source));
      return row === undefined || readJson<number>(row) < routes.map.version;
    });
  }

  /** At the owner: what to wait for until a map is here. */
  fetch(namespaceId: number): Promise<void> | undefined {
    const source = this.#own.routes.map.sourceOfMap(namespaceId);
    if (source === undefined || !this.awaited.includes(source)) return undefined;
    return this.#arrival(source).catch((error: unknown) => Promise.reject(notRun(notDone(error))));
  }

  #arrival(source: number): Promise<void> {
    const known = this.#arrivals.get(source);
    if (known !== undefined) return known;
    const arrival = this.#arrive(source).finally(() => this.#arrivals.delete(source));
    this.#arrivals.set(source, arrival);
    return arrival;
  }

  async #arrive(source: number): Promise<void> {
    const { routes, links, shard } = this.#own;
    const { map } = routes;
    await links.whenUp(source);
    // The source may have forgotten the copy.
    const stamp = await this.#pull(source, map).catch(() => this.#pull(source, map));
    await executeWithoutQuotas(shard, (tx) => {
      tx.useReserve();
      shard.stamps.pass(tx, stamp);
      tx.put(arrivedKind + keyU8(source), jsonValue(map.version));
    });
  }

  /** Goes on with the copy if there is one. Resolves with a stamp behind all of the source. */
  async #pull(source: number, next: Placement): Promise<Uint8Array> {
    const { routes, links, shard } = this.#own;
    const [of, known] = [JSON.stringify(next), this.#coming.get(source)];
    const coming = known?.of === of ? known : { of };
    const { version } = routes.map;
    this.#coming.set(source, coming);
    this.#jobs++;
    const goesOn = (): true => {
      if (this.#coming.get(source) !== coming) throw givenUp();
      routes.check(version);
      return true;
    };
    try {
      if (coming !== known) {
        const isComing = moving(next, source, links.own);
        await dropMaps(this.#own, (id) => goesOn() && isComing(id));
        goesOn();
        await this.#service.call(source, "begin", next.toJSON());
      }
      for (;;) {
        goesOn();
        const final = version === next.version ? version : undefined;
        const { changes, isLast, stamp } = await this.#service.call(source, "piece", final);
        await executeWithoutQuotas(shard, (tx) => goesOn() && apply(tx, changes));
        if (isLast) return stamp;
      }
    } catch (error) {
      if (this.#coming.get(source) === coming) this.#coming.delete(source);
      throw error;
    }
  }

  async #piece(owner: number, version: number | undefined): Promise<ReturnType<Calls["piece"]>> {
    const { routes, locks, shard } = this.#own;
    const leaving = this.#leaving.get(owner);
    if (leaving === undefined) throw givenUp();
    if (version !== undefined && leaving.lastIndex === undefined) {
      await routes.reached(version);
      routes.check(version);
      // Transactions that were routed by the placement before may still write.
      await locks.inTurn({ names: undefined, isWrite: true }, () => shard.tipDurable());
      leaving.lastIndex = shard.durableIndex;
    }
    const piece = await leaving.maps.next(leaving.lastIndex ?? shard.durableIndex);
    return { ...piece, stamp: shard.stamps.next() };
  }

  async #sweep(version: number): Promise<void> {
    const { routes, links } = this.#own;
    routes.check(version);
    const job = ++this.#jobs;
    this.#coming.clear();
    for (const owner of this.#leaving.keys()) this.#endLeaving(owner);
    await dropMaps(this.#own, (id) => {
      if (job !== this.#jobs) throw givenUp();
      routes.check(version);
      return routes.map.ownerOfMap(id) !== links.own;
    });
  }

  #endLeaving(owner: number): void {
    this.#leaving.get(owner)?.maps.close();
    this.#leaving.delete(owner);
  }
}

function moving(next: Placement, source: number, owner: number): (namespaceId: number) => boolean {
  return (id) => next.sourceOfMap(id) === source && next.ownerOfMap(id) === owner;
}

function apply(tx: Transaction, changes: readonly MapChange[]): void {
  for (const [row, what] of changes) {
    if (what === undefined) tx.delete(row);
    else if (typeof what === "string") tx.deleteRange(row, what);
    else tx.put(row, what);
  }
}

/** Nothing of a try may still run when the next one begins. */
async function allEnded(all: readonly Promise<unknown>[]): Promise<void> {
  await Promise.allSettled(all);
  await Promise.all(all);
}

function givenUp(): CronosError {
  const text = "Nothing was done, send it again: the copying of ordered maps was interrupted";
  return new CronosError("UNAVAILABLE", text, { details: { wasRun: false } });
}
