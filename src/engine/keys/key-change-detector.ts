/** Detects that keys were written or have expired, or that their keyspace was emptied or replaced. */
import { keyAfterPrefix } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { findLiveKeyHeader } from "../../models/keys/keys.ts";
import type { KeyOperationContext } from "../../models/keys/keys.ts";
import type { Keyspace } from "../../models/keys/rows.ts";
import type { RowWatchHandle, WatchedRange } from "../../shard/row-watch-registry.ts";
import type { Shard } from "../../shard/shard.ts";
import { expiryFromHeader } from "../../models/keys/header.ts";

export class KeyChangeDetector {
  readonly #namespaceId: number;
  readonly #rows: RowWatchHandle;
  #firstExpiry = Number.POSITIVE_INFINITY;

  /** Watches the same names in each keyspace. The first one is that of the client. */
  constructor(
    shard: Shard,
    contexts: readonly [KeyOperationContext, ...KeyOperationContext[]],
    names: readonly Key[],
  ) {
    this.#namespaceId = contexts[0].space.namespaceId;
    const ranges: WatchedRange[] = [];
    for (const keys of contexts) {
      for (const key of names) {
        // No range is marked as empty, so that FLUSHDB counts as a change even of a missing key.
        ranges.push(...watchedRowsOfKey(keys.space, key));
        const header = findLiveKeyHeader(shard.tip, keys, key);
        const expiry = header === undefined ? 0 : expiryFromHeader(header);
        if (expiry !== 0) this.#firstExpiry = Math.min(this.#firstExpiry, expiry);
      }
    }
    this.#rows = shard.watched.watch(ranges);
  }

  hasChanged({ space, now }: KeyOperationContext): boolean {
    return (
      this.#rows.isTouched || now >= this.#firstExpiry || space.namespaceId !== this.#namespaceId
    );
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
