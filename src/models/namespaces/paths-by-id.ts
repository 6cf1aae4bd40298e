/** Finds the paths of namespaces by their ids. The stored rows only lead from a path to an id. */
import { keyAfterPrefix, readKeyU32 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { pushToMapList } from "../../base/maps.ts";
import { forEachInSteps, StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { IdTable } from "../../shard/row-id-index.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { NAMESPACE_DEPTH_MAX } from "./namespace-path.ts";
import {
  decodeNamespace,
  globalNamespaceId,
  globalNamespaceName,
  namespaceNameFromKey,
  namespaceRowPrefix,
  ROOT_PARENT_ID,
} from "./rows.ts";

export const namespaceIdTable: IdTable = {
  prefix: namespaceRowPrefix,
  idsOf: (row) => [decodeNamespace(row).id],
};

/**
 * Returns the path of a live namespace, and reads one row for each level. `keysOf` returns the keys
 * at which a namespace's row may be.
 */
export function namespacePathOf(
  view: ReadView,
  namespaceId: number,
  keysOf: (id: number) => Iterable<Key>,
): string | undefined {
  const names: string[] = [];
  let id = namespaceId;
  while (id !== ROOT_PARENT_ID && id !== globalNamespaceId) {
    const key = liveRowKey(view, id, keysOf(id));
    // The limit ends a cycle, which a partly stored copy of the tree can have.
    if (key === undefined || names.unshift(namespaceNameFromKey(key)) > NAMESPACE_DEPTH_MAX)
      return undefined;
    id = parentIdOf(key);
  }
  return (id === globalNamespaceId ? [globalNamespaceName, ...names] : names).join(".");
}

/** Whether a namespace is `ancestorId` or below it. It reads no rows, and includes removed ones. */
export function isInSubtree(
  namespaceId: number,
  ancestorId: number,
  keyOf: (id: number) => Key | undefined,
): boolean {
  let id = namespaceId;
  for (let depth = 0; depth <= NAMESPACE_DEPTH_MAX; depth++) {
    if (id === ancestorId) return true;
    const key = id === ROOT_PARENT_ID || id === globalNamespaceId ? undefined : keyOf(id);
    if (key === undefined) break;
    id = parentIdOf(key);
  }
  return false;
}

/** Calls `visit` for all live namespaces, parents before their children. `view` must not change. */
export function* forEachNamespace(
  view: ReadView,
  visit: (id: number, path: string) => void,
): Steps<void> {
  // One scan is several times faster than a scan for the children of each namespace.
  const children = new Map<number, (readonly [id: number, name: string])[]>();
  const rows = view.range(namespaceRowPrefix, keyAfterPrefix(namespaceRowPrefix));
  yield* forEachInSteps(rows, ([key, bytes]) => {
    const { id, isRemoved } = decodeNamespace(bytes);
    if (!isRemoved) pushToMapList(children, parentIdOf(key), [id, namespaceNameFromKey(key)]);
    return key.length;
  });
  const meter = new StepMeter();
  function* visitBelow(parentId: number, prefix: string): Steps<void> {
    for (const [id, name] of children.get(parentId) ?? []) {
      visit(id, prefix + name);
      if (meter.add(0)) yield;
      if (children.has(id)) yield* visitBelow(id, `${prefix}${name}.`);
    }
  }
  visit(globalNamespaceId, globalNamespaceName);
  yield* visitBelow(ROOT_PARENT_ID, "");
  yield* visitBelow(globalNamespaceId, `${globalNamespaceName}.`);
}

function liveRowKey(view: ReadView, id: number, keys: Iterable<Key>): Key | undefined {
  for (const key of keys) {
    const bytes = view.get(key);
    const row = bytes && decodeNamespace(bytes);
    if (row?.id === id) return row.isRemoved ? undefined : key;
  }
  return undefined;
}

function parentIdOf(key: Key): number {
  return readKeyU32(key, namespaceRowPrefix.length);
}
