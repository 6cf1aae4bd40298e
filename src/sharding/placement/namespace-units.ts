/**
 * Turns the measured use of topics and buckets into the units that the load balancer can move. The
 * items at a namespace's home are one unit. An item that transactions use never moves alone, because
 * a commit on two shards costs more than the move would save.
 */
import { pushToMapList } from "../../base/maps.ts";
import { baseNamespaceId } from "../../models/namespaces/databases.ts";
import { globalNamespaceId } from "../../models/namespaces/rows.ts";
import type { LocalShardServices } from "../links/local-shard.ts";
import type { MovableUnitProvider } from "./load-balancer.ts";
import type { LoadCollector } from "./load-collector.ts";
import type { MovableUnit } from "./next-move.ts";
import type { MeasuredItem } from "./placed-model.ts";
import type { Placer } from "./placer.ts";

/** How long an item counts as used by transactions after the last one. */
const TRANSACTED_MS = 10 * 60_000;

export interface NamespaceUnitsDependencies extends LocalShardServices {
  readonly loads: LoadCollector;
  readonly placer: Placer;
  readonly moveHome: (namespaceId: number, to: number) => Promise<void>;
  /** Returns whether data is moving, so that the measured loads are about to change. */
  readonly isMoving: () => boolean;
}

export class NamespaceUnits implements MovableUnitProvider {
  readonly #deps: NamespaceUnitsDependencies;
  /** The monotonic time at which a transaction last used each item, by its id. */
  readonly #transacted = new Map<string, number>();

  constructor(deps: NamespaceUnitsDependencies) {
    this.#deps = deps;
  }

  async measure(seconds: number): Promise<MovableUnit[]> {
    const { links, loads, routes, placer, isMoving } = this.#deps;
    if (!links.supports("homeShards")) return [];
    const usages = await loads.collect([...new Set([...routes.map.shards, ...links.others])]);
    const measuring = placer.models.map(async (model) =>
      model.measure(usages[model.kind], seconds),
    );
    const all = (await Promise.all(measuring)).flat();
    this.#recordTransactions(all);
    const apart: MovableUnit[] = [];
    const atHome = new Map<number, MeasuredItem[]>();
    for (const measured of all) {
      const { namespaceId, isDivided, shards } = measured.item;
      if (isDivided || shards[0] !== routes.map.homeOf(namespaceId))
        apart.push(...this.#alone(measured));
      else pushToMapList(atHome, baseNamespaceId(namespaceId), measured);
    }
    const units = [...Array.from(atHome, ([id, items]) => this.#together(id, items)), ...apart];
    return units.length > 0 && isMoving() ? units.map(pinned) : units;
  }

  #together(namespaceId: number, items: readonly MeasuredItem[]): MovableUnit {
    const units = items.flatMap((each) => each.units);
    return {
      id: `namespace ${namespaceId}`,
      shard: this.#deps.routes.map.homeOf(namespaceId),
      load: units.reduce((sum, { load }) => sum + load, 0),
      mayMove: () => namespaceId !== globalNamespaceId && units.every((unit) => unit.mayMove()),
      move: (to) => this.#deps.moveHome(namespaceId, to),
      members: items.flatMap((each) => this.#alone(each)),
    };
  }

  #alone({ item, units }: MeasuredItem): readonly MovableUnit[] {
    return this.#transacted.has(item.id) ? units.map(pinned) : units;
  }

  #recordTransactions(all: readonly MeasuredItem[]): void {
    const times = this.#transacted;
    const now = this.#deps.clock.monotonic();
    for (const { item, usage } of all) if (usage.isTransacted) times.set(item.id, now);
    for (const [id, at] of times) if (now - at > TRANSACTED_MS) times.delete(id);
  }
}

function pinned({ id, shard, load, move }: MovableUnit): MovableUnit {
  return { id, shard, load, move, mayMove: () => false };
}
