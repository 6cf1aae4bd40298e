/** Detects that keys were written, or that their keyspace was emptied or replaced. */
import { keyAfterPrefix } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import type { KeyOperationContext } from "../../models/keys/keys.ts";
import type { Keyspace } from "../../models/keys/rows.ts";
import type { RowWatchHandle, WatchedRange } from "../../shard/row-watch-registry.ts";
import type { Shard } from "../../shard/shard.ts";

export class KeyChangeDetector {
  readonly #namespaceId: number;
  readonly #rows: RowWatchHandle;

  /** Watches the same names in each keyspace. The first one is that of the client. */
  constructor(
    shard: Shard,
    contexts: readonly [KeyOperationContext, ...KeyOperationContext[]],
    names: readonly Key[],
  ) {
    this.#namespaceId = contexts[0].space.namespaceId;
    const ranges: WatchedRange[] = [];
    for (const keys of contexts) {
      // No range is marked as empty, so that FLUSHDB counts as a change even of a missing key.
      for (const key of names) ranges.push(...watchedRowsOfKey(keys.space, key));
    }
    this.#rows = shard.watched.watch(ranges);
  }

  hasChanged({ space }: KeyOperationContext): boolean {
    return this.#rows.isTouched || space.namespaceId !== this.#namespaceId;
  }

  close(): void {
    this.#rows.close();
  }
}

/** Returns the ranges of which every change of the key writes at least one. */
export function watchedRowsOfKey(space: Keyspace, key: Key): readonly WatchedRange[] {
  const row = space.header(key);
  const fields = space.hashFields(key);
  return [
    { start: row, end: `${row}\0` },
    { start: fields, end: keyAfterPrefix(fields) as Key },
  ];
}
