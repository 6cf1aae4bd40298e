/**
 * The stored sources of scripts: two bounded queues, from which the oldest script is removed first.
 *
 *   row key                        value
 *   "Plg"                          the generation: how often scripts were flushed, in decimal
 *   "P" + queue + "h"              JSON of QueueHead
 *   "P" + queue + "q" + u32        the SHA-1 of the script with this number
 *   "P" + queue + "s" + SHA-1      the source
 *
 * Queue "l" has the scripts of SCRIPT LOAD, and is copied from the meta shard to the others. Each
 * shard writes its own queue "e" for EVAL, which counts as empty if it is of an older generation.
 */
import { keyAfterPrefix, keyFromBytes, keyToBytes, encodeKeyU32 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";

export const loadedScriptsPrefix: Key = "Pl";
const generationKey: Key = "Plg";
const MiB = 1024 * 1024;

interface QueueHead {
  readonly generation: number;
  /** The sequence number of the oldest script. */
  first: number;
  count: number;
  bytes: number;
}

function textAt(view: ReadView, key: Key): string | undefined {
  const value = view.get(key);
  return value && keyFromBytes(value);
}

export function readScriptCacheGeneration(view: ReadView): number {
  return Number(textAt(view, generationKey) ?? 0);
}

class BoundedScriptStore {
  readonly #prefix: Key;
  readonly #max: Pick<QueueHead, "count" | "bytes">;

  constructor(prefix: Key, max: Pick<QueueHead, "count" | "bytes">) {
    this.#prefix = prefix;
    this.#max = max;
  }

  source(view: ReadView, sha: string): string | undefined {
    return this.#head(view) && textAt(view, this.#sourceKey(sha));
  }

  add(tx: Transaction, sha: string, source: string): void {
    if (this.source(tx, sha) !== undefined) return;
    const known = this.#head(tx);
    if (known === undefined) this.clear(tx);
    const head = known ?? {
      generation: readScriptCacheGeneration(tx),
      first: 0,
      count: 0,
      bytes: 0,
    };
    tx.put(this.#sourceKey(sha), keyToBytes(source));
    tx.put(this.#numberKey(head.first + head.count++), keyToBytes(sha));
    head.bytes += source.length;
    while (head.count > this.#max.count || (head.bytes > this.#max.bytes && head.count > 1)) {
      const numberKey = this.#numberKey(head.first++);
      const sourceKey = this.#sourceKey(textAt(tx, numberKey) ?? "");
      head.bytes -= tx.get(sourceKey)?.length ?? 0;
      head.count--;
      tx.delete(numberKey);
      tx.delete(sourceKey);
    }
    tx.put(`${this.#prefix}h`, keyToBytes(JSON.stringify(head)));
  }

  clear(tx: Transaction): void {
    tx.deleteRange(`${this.#prefix}h`, keyAfterPrefix(this.#prefix));
  }

  #head(view: ReadView): QueueHead | undefined {
    const head = JSON.parse(textAt(view, `${this.#prefix}h`) ?? "null") as QueueHead | null;
    return head?.generation === readScriptCacheGeneration(view) ? head : undefined;
  }

  #sourceKey(sha: string): Key {
    return `${this.#prefix}s${sha}`;
  }

  #numberKey(number: number): Key {
    return `${this.#prefix}q${encodeKeyU32(number >>> 0)}`;
  }
}

export const loadedScriptStore = new BoundedScriptStore(loadedScriptsPrefix, {
  count: 1e4,
  bytes: 16 * MiB,
});
export const evalScriptStore = new BoundedScriptStore("Pe", { count: 500, bytes: 8 * MiB });

export function storedScriptSource(view: ReadView, sha: string): string | undefined {
  return loadedScriptStore.source(view, sha) ?? evalScriptStore.source(view, sha);
}

export function deleteAllScripts(tx: Transaction): void {
  tx.useReserve();
  loadedScriptStore.clear(tx);
  evalScriptStore.clear(tx);
  tx.put(generationKey, keyToBytes(String(readScriptCacheGeneration(tx) + 1)));
}
