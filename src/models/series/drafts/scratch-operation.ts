/** An operation that belongs to no shard, so that the usual code can write the rows of a draft. */
import { AssertionError } from "../../../base/assert.ts";
import type { ShardTimeMs } from "../../../base/ids.ts";
import type { Key } from "../../../base/key.ts";
import { MutationArena } from "../../../log/mutation-arena.ts";
import { OperationTransaction } from "../../../shard/operation.ts";
import type { ReadView } from "../../../store/base-tree.ts";

/** Its hooks never run. The operation that copies its rows checks their size. */
export class ScratchOperation extends OperationTransaction {
  constructor(below: ReadView) {
    super(below, Infinity, unsupported);
    this.begin(new MutationArena(), 0 as ShardTimeMs);
  }

  /** Returns the last value of each written row. */
  writtenRows(): ReadonlyMap<Key, Uint8Array> {
    const rows = new Map<Key, Uint8Array>();
    const put = (key: Key, value: Uint8Array): void => void rows.set(key, value);
    this.peek({ put, delete: unsupported, deleteRange: unsupported });
    return rows;
  }
}

function unsupported(): never {
  throw new AssertionError("A draft of points must only put rows");
}
