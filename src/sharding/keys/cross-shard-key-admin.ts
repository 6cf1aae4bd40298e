/** Lists and deletes keys across all shards, for the monitor and its bulk tasks. */
import { keyAfterPrefix } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import type {
  CrossShardKeysApi,
  NamespacedKeyPrefix,
} from "../../engine/keys/cross-shard-keys-api.ts";
import type {
  KeyScanProgress,
  ListedKey,
  KeyScanDecision,
} from "../../models/keys/list-keys-by-prefix.ts";
import { shortenLongName } from "../../models/keys/rows.ts";
import type { CoordinatorRunner } from "./routed-keys.ts";
import { deleteOrCountAcrossShards, listKeysAcrossShards, withKeysLocked } from "./several-keys.ts";

const SLICE_KEYS = 256;

export class CrossShardKeyAdmin implements CrossShardKeysApi {
  readonly #run: CoordinatorRunner;

  constructor(run: CoordinatorRunner) {
    this.#run = run;
  }

  async slice(
    { namespace: name, prefix }: NamespacedKeyPrefix,
    { from, take }: { readonly from: Key; readonly take: (key: ListedKey) => KeyScanDecision },
  ): Promise<KeyScanProgress> {
    const request = { prefix, from, limit: SLICE_KEYS };
    const { keys, next } = await this.#run((each) => listKeysAcrossShards(each, { name }, request));
    let level: Key | undefined;
    for (const [scanned, listed] of keys.entries()) {
      if (level !== undefined && listed.key.startsWith(level)) continue;
      const taking = take(listed);
      if (taking === "stop") return { scanned, next: shortenLongName(listed.key) };
      level = taking === "taken" ? undefined : taking.level;
    }
    const isInLevel = level !== undefined && next?.startsWith(level) === true;
    return { scanned: keys.length, next: isInLevel ? keyAfterPrefix(level as Key) : next };
  }

  neighbour(
    { namespace, prefix }: NamespacedKeyPrefix,
    { reverse, isWanted }: { readonly reverse: boolean; readonly isWanted: (key: Key) => boolean },
  ): Promise<Key | undefined> {
    return this.#run(async (coordinator) => {
      const near = coordinator.map.shards.map((shard) => {
        const use = { shard, namespace, keys: [], isWrite: false };
        return coordinator.operate(use, "neighbours", prefix, reverse);
      });
      const keys = (await Promise.all(near)).flat().filter(isWanted).sort();
      return keys.at(reverse ? -1 : 0);
    });
  }

  async delete(namespace: string, keys: readonly Key[]): Promise<void> {
    await this.#run((coordinator) => {
      const work = () => deleteOrCountAcrossShards(coordinator, "delete", { namespace, keys });
      return withKeysLocked(coordinator, { namespace, keys, isWrite: true }, work);
    });
  }
}
