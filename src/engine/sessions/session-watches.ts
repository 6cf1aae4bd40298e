/**
 * The keys that a session watches between WATCH and EXEC, and a flag of the shard for the rows of
 * each. Watching keeps no old state alive, so it costs little when a client forgets it.
 *
 * A key that expires counts as changed; the later removal of the expired key does not.
 */
import { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { keyAfterPrefix } from "../../base/key.ts";
import { typeRowOf } from "../../models/keys/key-types.ts";
import { findHeader } from "../../models/keys/keys.ts";
import type { KeyContext } from "../../models/keys/keys.ts";
import type { Shard } from "../../shard/shard.ts";
import { Area } from "../../shard/turns.ts";
import type { Footprint } from "../../shard/turns.ts";
import type { RowsWatch, WatchedRange } from "../../shard/watched-rows.ts";

/** Keys that a session watches at a time. */
const KEYS_MAX = 100_000;

interface WatchedKey {
  readonly space: KeyContext["space"];
  readonly key: Key;
  readonly wasThere: boolean;
}

export class SessionWatches {
  readonly #shard: Shard;
  readonly #rows: RowsWatch[] = [];
  #keys: WatchedKey[] = [];

  constructor(shard: Shard) {
    this.#shard = shard;
  }

  /** How many keys are watched. */
  get size(): number {
    return this.#keys.length;
  }

  /** Watches keys from their newest state on. */
  add(keys: KeyContext, names: readonly Key[]): void {
    if (this.#keys.length + names.length > KEYS_MAX) {
      throw new CronosError("TOO_LARGE", `WATCH must be given at most ${KEYS_MAX} keys`);
    }
    const { tip } = this.#shard;
    const { space } = keys;
    const ranges: WatchedRange[] = [];
    for (const key of new Set(names)) {
      const wasThere = findHeader(tip, keys, key) !== undefined;
      this.#keys.push({ space, key, wasThere });
      // Removing a key that has expired already must not count as a change.
      if (wasThere || tip.get(space.header(key)) === undefined) {
        ranges.push(...rowsOf(keys, key).map((range) => ({ ...range, isEmpty: !wasThere })));
      }
    }
    this.#rows.push(this.#shard.watched.watch(ranges));
  }

  /** What a transaction that watches the keys reads and writes. */
  footprint(keys: KeyContext, names: readonly Key[]): Footprint {
    const area = new Area();
    for (const key of names) {
      for (const { start, end } of rowsOf(keys, key)) area.deleteRange(start, end);
    }
    return { reads: area, writes: area };
  }

  /** Whether something written to the keys is not durable yet, so that reads may not show it. */
  isInFlight(keys: KeyContext, names: readonly Key[]): boolean {
    const { pending, tip, durable } = this.#shard;
    if (pending === undefined) return false;
    return names.some((key) => {
      const row = keys.space.header(key);
      const newest = tip.get(row);
      const shown = durable.get(row);
      if (newest === undefined || shown === undefined) return newest !== shown;
      // Elements may change while the header keeps its bytes.
      if (typeRowOf(newest).rowsBy !== undefined) return true;
      return newest !== shown && Buffer.compare(newest, shown) !== 0;
    });
  }

  /** Something watched is not what it was. */
  haveChanged({ now, watcher }: Omit<KeyContext, "space">): boolean {
    if (this.#rows.some(({ isTouched }) => isTouched)) return true;
    return this.#keys.some(({ space, key, wasThere }) => {
      const row = findHeader(this.#shard.tip, { space, now, watcher }, key);
      return (row !== undefined) !== wasThere;
    });
  }

  clear(): void {
    if (this.#keys.length === 0) return;
    for (const rows of this.#rows.splice(0)) rows.close();
    this.#keys = [];
  }
}

function rowsOf({ space }: KeyContext, key: Key): readonly WatchedRange[] {
  const row = space.header(key);
  const fields = space.hashFields(key);
  return [
    { start: row, end: `${row}\0` },
    { start: fields, end: keyAfterPrefix(fields) as Key },
  ];
}
