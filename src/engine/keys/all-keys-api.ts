/** The keys of all shards, which the monitor lists and its jobs delete. */
import type { Key } from "../../base/key.ts";
import type { KeySlice, ListedKey, Taking } from "../../models/keys/key-levels.ts";

export interface KeysPlace {
  readonly namespace: string;
  readonly prefix: Key;
}

export interface AllKeysApi {
  /** As scanKeySlice(). */
  slice(
    place: KeysPlace,
    scan: { readonly from: Key; readonly take: (key: ListedKey) => Taking },
  ): Promise<KeySlice>;
  /** As neighbourOf(). */
  neighbour(
    place: KeysPlace,
    search: { readonly reverse: boolean; readonly isWanted: (key: Key) => boolean },
  ): Promise<Key | undefined>;
  delete(namespace: string, keys: readonly Key[]): Promise<void>;
}
