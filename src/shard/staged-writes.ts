/**
 * Many writes, prepared in steps so that one short operation can apply them: encoded for the log,
 * indexed for reads and conflict checks, and inserted into a memtable of their own, which becomes the
 * store's newest layer. Preparing depends on nothing but the writes, so other operations may run
 * between the steps. See docs/design/scheduler.md.
 */
import type { Key } from "../base/key.ts";
import type { Steps } from "../base/steps.ts";
import { MutationArena } from "../log/mutation-arena.ts";
import type { LayerSnapshot } from "../store/layer-snapshot.ts";
import { Memtable } from "../store/memtable.ts";
import { isRowKey } from "../store/store.ts";
import type { WriteOverlay } from "./write-overlay.ts";

export interface StagedWrites {
  /** The writes in their order. They must not change any more. */
  readonly list: WriteOverlay;
  readonly index: LayerSnapshot;
  readonly arena: MutationArena;
  /** The store takes this over when the writes are applied, so they can be applied only once. */
  readonly memtable: Memtable;
}

/** The keys must have passed checkRowKey(). */
export function* stageWrites(list: WriteOverlay): Steps<StagedWrites> {
  const arena = new MutationArena();
  const memtable = new Memtable();
  yield* list.replayInSteps({
    put: (key, value) => memtable.set(key, arena.put(key, value)),
    delete: (key) => {
      arena.delete(key);
      if (isRowKey(key)) memtable.set(key, null);
    },
    deleteRange: (start, end) => {
      arena.deleteRange(start, end);
      memtable.deleteRange(start, end);
    },
  });
  return { list, index: yield* list.indexInSteps(), arena, memtable };
}

/** Puts writes into the staged memtable as if they had been made before the staged ones. */
export function addEarlierWrites({ memtable }: StagedWrites, earlier: WriteOverlay): void {
  const add = (key: Key, value: Uint8Array | null): void => {
    if (isRowKey(key) && memtable.lookup(key) === undefined) memtable.set(key, value);
  };
  earlier.replayNewestFirst({
    put: add,
    delete: (key) => add(key, null),
    deleteRange: (start, end) => memtable.hideLowerLayers(start, end),
  });
}
