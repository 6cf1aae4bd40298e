/** Work that needs keys of several shards in one place. */
import { shardTimeMs } from "../../base/ids.ts";
import type { Key } from "../../base/key.ts";
import { copyOf, replaceKey } from "../../models/keys/key-copies.ts";
import type { KeyCopy } from "../../models/keys/key-copies.ts";
import { databaseOfPath, databasePath } from "../../models/namespaces/databases.ts";
import type { KeyContext } from "../../models/keys/keys.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { KeyNeed } from "../transactions/branch.ts";
import type { Coordinator } from "../transactions/coordinator.ts";
import { Trials } from "../transactions/prepared-writes.ts";
import { byOwner } from "./several-keys.ts";

type Copied = readonly [Key, KeyCopy | undefined];

const noRows: ReadView = { get: () => undefined, range: () => [] };
const trials = new Trials();

/**
 * In a transaction: runs work that uses the client's session on copies of these keys, and replaces
 * those that it has changed. Subscribers hear of the changes at commit.
 */
export async function onCopies<T>(
  coordinator: Coordinator,
  { names, databases = [] }: { readonly names: readonly Key[] } & Pick<KeyNeed, "databases">,
  work: () => T,
): Promise<T> {
  const { session } = coordinator.branch;
  const home = session.namespaceName;
  const used = [...new Set([databaseOfPath(home), ...databases])];
  // An operation on this shard leaves the session in its namespace.
  const leave = (): void => {
    if (session.namespaceName !== home) session.enterNamespace(home);
  };
  const copies: Copied[][] = [];
  for (const database of used) {
    copies.push(await read(coordinator, databasePath(home, database), names).finally(leave));
  }
  const keys = session.keys();
  let result: T | undefined;
  let changed: Copied[][] = [];
  const { operation } = trials.run(shardTimeMs(keys.now), noRows, (tx) => {
    const changes = used.map((each, at) => load(tx, keys.inDatabase(each), copies[at] ?? []));
    result = session.within(tx, work);
    changed = changes.map((find) => find());
  });
  for (const [at, database] of used.entries()) {
    await write(coordinator, databasePath(home, database), changed[at] ?? []).finally(leave);
  }
  coordinator.afterCommit(operation.takeDurableHooks());
  return result as T;
}

async function read(coordinator: Coordinator, namespace: string, names: readonly Key[]) {
  const wanted = { items: [...new Set(names)], keyOf: (key: Key) => key, isWrite: false };
  const parts = await byOwner(coordinator, wanted, (shard, keys) => {
    return coordinator.operate({ shard, namespace, keys, isWrite: false }, "copy", keys);
  });
  return parts.flatMap(({ items, result }) => items.map((key, at): Copied => [key, result[at]]));
}

/** Stores the copies. The returned function finds those that have changed since. */
function load(tx: Transaction, keys: KeyContext, copies: readonly Copied[]): () => Copied[] {
  const { space } = keys;
  for (const [key, copy] of copies) replaceKey(tx, keys, { key, copy });
  const before = copies.map(([key]) => tx.get(space.header(key)));
  return () => {
    return copies.flatMap(([key], at): Copied[] => {
      const header = tx.get(space.header(key));
      return header === before[at] ? [] : [[key, header && copyOf(tx, space, { key, header })]];
    });
  };
}

async function write(coordinator: Coordinator, namespace: string, items: readonly Copied[]) {
  const keyOf = ([key]: Copied): Key => key;
  await byOwner(coordinator, { items, keyOf, isWrite: true }, (shard, own) => {
    const use = { shard, namespace, keys: own.map(keyOf), isWrite: true };
    return coordinator.operate(use, "replace", own);
  });
}
