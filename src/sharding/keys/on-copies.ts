/** Work that needs keys of several shards in one place. */
import { shardTimeMs } from "../../base/ids.ts";
import type { Key } from "../../base/key.ts";
import { copyOf, replaceKey } from "../../models/keys/key-copies.ts";
import type { KeyCopy } from "../../models/keys/key-copies.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { Coordinator } from "../transactions/coordinator.ts";
import { Trials } from "../transactions/prepared-writes.ts";
import { byOwner } from "./several-keys.ts";

type Changed = readonly [Key, KeyCopy | undefined];

const noRows: ReadView = { get: () => undefined, range: () => [] };
const trials = new Trials();

/**
 * In a transaction: runs work that uses the client's session on copies of these keys, and replaces
 * those that it has changed. Subscribers hear of the changes at commit.
 */
export async function onCopies<T>(
  coordinator: Coordinator,
  names: readonly Key[],
  work: () => T,
): Promise<T> {
  const { session } = coordinator.branch;
  const namespace = session.namespaceName;
  const items = { items: [...new Set(names)], keyOf: (key: Key) => key, isWrite: false };
  const parts = await byOwner(coordinator, items, (shard, keys) => {
    return coordinator.operate({ shard, namespace, keys, isWrite: false }, "copy", keys);
  });
  const keys = session.keys();
  const { space } = keys;
  let result: T | undefined;
  let changed: Changed[] = [];
  const { operation } = trials.run(shardTimeMs(keys.now), noRows, (tx) => {
    for (const part of parts) {
      for (const [at, key] of part.items.entries()) {
        replaceKey(tx, keys, { key, copy: part.result[at] });
      }
    }
    const before = items.items.map((key) => tx.get(space.header(key)));
    result = session.within(tx, work);
    changed = items.items.flatMap((key, at): Changed[] => {
      const header = tx.get(space.header(key));
      return header === before[at] ? [] : [[key, header && copyOf(tx, space, { key, header })]];
    });
  });
  const keyOf = ([key]: Changed): Key => key;
  await byOwner(coordinator, { items: changed, keyOf, isWrite: true }, (shard, own) => {
    const use = { shard, namespace, keys: own.map(keyOf), isWrite: true };
    return coordinator.operate(use, "replace", own);
  });
  coordinator.afterCommit(operation.takeDurableHooks());
  return result as T;
}
