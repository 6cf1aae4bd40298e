/** Access to keys across all shards, for the monitor's listings and bulk deletions. */
import type { Key } from "../../base/key.ts";
import type {
  KeyScanProgress,
  ListedKey,
  KeyScanDecision,
} from "../../models/keys/list-keys-by-prefix.ts";

export interface NamespacedKeyPrefix {
  readonly namespace: string;
  readonly prefix: Key;
}

export interface CrossShardKeysApi {
  /** Like scanKeyBatchByPrefix(), across all shards. */
  slice(
    place: NamespacedKeyPrefix,
    scan: { readonly from: Key; readonly take: (key: ListedKey) => KeyScanDecision },
  ): Promise<KeyScanProgress>;
  /** Like findKeyNearestToPrefix(), across all shards. */
  neighbour(
    place: NamespacedKeyPrefix,
    search: { readonly reverse: boolean; readonly isWanted: (key: Key) => boolean },
  ): Promise<Key | undefined>;
  delete(namespace: string, keys: readonly Key[]): Promise<void>;
}
