/**
 * Maps the names of renamed tags to their stored names. The rows of a series keep the original tag
 * names, so a rename writes one row and applies atomically to any number of series:
 *
 *   "Si" 9, measurement id u32    JSON: pairs of a visible name and its stored name
 *
 * A rename swaps the stored names of the old name and the unused new name, so the mapping remains
 * one-to-one.
 */
import { readKeyU32 } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { encodeJsonBytes, decodeJsonBytes } from "../catalog/catalog-rows.ts";
import { prefixUpperBound, renamedTagsKey, renamedTagsPrefix } from "./index-rows.ts";
import { sortedTags } from "./series-tags.ts";
import type { Tag } from "./series-tags.ts";

/** The mapping in both directions. Names that are stored unchanged are omitted. */
interface Names {
  readonly stored: ReadonlyMap<string, string>;
  readonly named: ReadonlyMap<string, string>;
}

/** Translates between visible and stored tag names. All names are binary strings. */
export class TagRenameMap {
  /** The mappings, keyed by measurement id. */
  readonly #names = new Map<number, Names>();

  rebuild(view: ReadView): void {
    this.#names.clear();
    for (const [key, bytes] of view.range(renamedTagsPrefix, prefixUpperBound(renamedTagsPrefix))) {
      this.#names.set(
        readKeyU32(key, renamedTagsPrefix.length),
        namesOf(decodeJsonBytes<Tag[]>(bytes)),
      );
    }
  }

  /** Returns the stored name for a visible name. */
  storedName(measurementId: number, name: string): string {
    return this.#names.get(measurementId)?.stored.get(name) ?? name;
  }

  /** Returns the visible name for a stored name. */
  visibleName(measurementId: number, stored: string): string {
    return this.#names.get(measurementId)?.named.get(stored) ?? stored;
  }

  storedTags(measurementId: number, tags: readonly Tag[]): readonly Tag[] {
    return replaced(tags, this.#names.get(measurementId)?.stored);
  }

  /** Returns the tags with their visible names, sorted by those names. */
  visibleTags(measurementId: number, tags: readonly Tag[]): readonly Tag[] {
    return replaced(tags, this.#names.get(measurementId)?.named);
  }

  /** Renames a tag. The caller ensures that no series has a tag named `to`. */
  rename(tx: Transaction, measurementId: number, { from, to }: { from: string; to: string }): void {
    const before = this.#names.get(measurementId);
    const stored = new Map(before?.stored);
    stored.set(to, this.storedName(measurementId, from));
    stored.set(from, this.storedName(measurementId, to));
    const pairs = [...stored].filter(([name, as]) => name !== as);
    if (pairs.length === 0) tx.delete(renamedTagsKey(measurementId));
    else tx.put(renamedTagsKey(measurementId), encodeJsonBytes(pairs));
    this.#names.set(measurementId, namesOf(pairs));
    tx.onUndone(() => this.#restore(measurementId, before));
  }

  /** Discards the mapping of a dropped measurement. The caller deletes its row. */
  forget(tx: Transaction, measurementId: number): void {
    const before = this.#names.get(measurementId);
    if (before === undefined) return;
    this.#names.delete(measurementId);
    tx.onUndone(() => this.#restore(measurementId, before));
  }

  #restore(measurementId: number, before: Names | undefined): void {
    if (before === undefined) this.#names.delete(measurementId);
    else this.#names.set(measurementId, before);
  }
}

function namesOf(pairs: readonly Tag[]): Names {
  return { stored: new Map(pairs), named: new Map(pairs.map(([name, as]) => [as, name])) };
}

function replaced(
  tags: readonly Tag[],
  names: ReadonlyMap<string, string> | undefined,
): readonly Tag[] {
  if (names === undefined || names.size === 0) return tags;
  return sortedTags(tags.map(([key, value]): Tag => [names.get(key) ?? key, value]));
}
