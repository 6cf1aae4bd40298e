/**
 * On the meta shard: spreads the slots evenly over so many shards. It stores only the map, and goes
 * on from that after a restart.
 *
 *   hold commands ─▶ store the map that moves ─▶ drain its sources ─▶ store the settled map
 */
import { toCronosError } from "../../base/errors.ts";
import type { Service } from "../../cluster/links.ts";
import type { SlotMap } from "../../cluster/slot-map.ts";
import { jsonValue } from "../../models/events/topics/rows.ts";
import type { Mover } from "./mover.ts";
import { persist } from "./own-shard.ts";
import type { OwnShard } from "./own-shard.ts";
import { mapKey } from "./rows.ts";

/** Tries after which the log says why slots do not move. */
const QUIET_TRIES = 80;

interface Calls {
  ready(): void;
  hold(): void;
}

export class Balancer {
  readonly #own: OwnShard;
  readonly #mover: Mover;
  readonly #service: Service<Calls>;

  constructor(own: OwnShard, mover: Mover) {
    this.#own = own;
    this.#mover = mover;
    this.#service = own.links.offer<Calls>("balancer", {
      // A shard that is in the map must know after a crash whose it is.
      ready: () => own.shard.tipDurable(),
      hold: () => own.routes.hold(),
    });
  }

  /** Resolves when all keys are where they belong, or the shard is closed. */
  spreadOver(count: number): Promise<void> {
    let tries = 0;
    return persist(this.#own, () => {
      return this.#spread(count).catch((error: unknown) => {
        const { message } = toCronosError(error);
        if (++tries % QUIET_TRIES === 0) this.#own.warn(`Slots cannot move now: ${message}`);
        throw error;
      });
    });
  }

  async #spread(count: number): Promise<void> {
    const { routes, links } = this.#own;
    await this.#settle();
    const next = routes.map.spreadOver(count);
    if (next === routes.map) return;
    await Promise.all(next.shards.map((shard) => this.#service.call(shard, "ready")));
    const all = [links.own, ...links.others];
    await Promise.all(all.map((shard) => this.#service.call(shard, "hold")));
    await this.#store(next);
    await this.#settle();
  }

  async #settle(): Promise<void> {
    const { map } = this.#own.routes;
    if (!map.isMoving) return;
    const drains = map.sources.map((source) => this.#mover.drain(source));
    await Promise.allSettled(drains);
    await Promise.all(drains);
    await this.#store(map.settled());
  }

  /** All processes adopt it with the record: see meta-copy.ts. */
  #store(map: SlotMap): Promise<void> {
    return this.#own.shard.execute((tx) => {
      tx.useReserve();
      tx.put(mapKey, jsonValue(map));
    });
  }
}
