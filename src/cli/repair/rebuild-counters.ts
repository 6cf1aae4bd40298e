/**
 * Rebuilds the counter rows that hold the next ids to assign. An id must never be reused, even if
 * its owner was deleted, so the new values are far above all ids that are found.
 */
import type { Key } from "../../base/key.ts";
import { keyAfterPrefix, encodeKeyU32, readKeyU32 } from "../../base/key.ts";
import {
  catalogCountersKey as eventsKey,
  groupsPrefix,
  encodeJsonRowValue,
  perTopicPrefixes,
  prefixUpperBound,
  decodeJsonRowValue,
  namespacedTopicPrefix,
  globalTopicRowPrefix,
} from "../../models/events/topics/rows.ts";
import { rowPrefixByKind } from "../../models/keys/rows.ts";
import { baseNamespaceId, NUMBERED_DATABASE_IDS_START } from "../../models/namespaces/databases.ts";
import {
  childNamespacesRange,
  decodeNamespace,
  nextNamespaceIdKey,
} from "../../models/namespaces/rows.ts";
import {
  catalogIdCountersKey as seriesKey,
  databasePrefix,
  measurementPrefix,
} from "../../models/series/catalog/catalog-rows.ts";
import type { CatalogIdCounters, DatabaseRow } from "../../models/series/catalog/catalog-rows.ts";
import type { ReadView } from "../../store/base-tree.ts";

const ID_MARGIN = 1_000_000;

/** Returns a new value for `row`, or undefined if it is not a counter row. */
export function rebuildCounterRow(view: ReadView, row: Key): Uint8Array | undefined {
  if (row === eventsKey) return encodeJsonRowValue(eventsCounters(view));
  if (row === seriesKey) return encodeJsonRowValue(seriesCounters(view));
  if (row !== nextNamespaceIdKey) return undefined;
  const next = Buffer.alloc(4);
  next.writeUInt32LE(ID_MARGIN + newestNamespace(view));
  return next;
}

function eventsCounters(view: ReadView): { nextTopicId: number; nextGroupId: number } {
  const topics = perTopicPrefixes.map((prefix) => highestIdInKeys(view, prefix, 2));
  const groupRows = groupsPrefix(0).slice(0, 2);
  return {
    nextTopicId:
      ID_MARGIN +
      Math.max(
        ...topics,
        highestIdInValues(view, globalTopicRowPrefix),
        highestIdInValues(view, namespacedTopicPrefix),
      ),
    nextGroupId: ID_MARGIN + highestIdInValues(view, groupRows),
  };
}

function seriesCounters(view: ReadView): CatalogIdCounters {
  const end = prefixUpperBound(databasePrefix);
  const policies = Array.from(view.range(databasePrefix, end), ([, value]) => {
    return Math.max(0, ...decodeJsonRowValue<DatabaseRow>(value).policies.map(({ id }) => id));
  });
  return {
    database: ID_MARGIN + highestIdInValues(view, databasePrefix),
    policy: ID_MARGIN + Math.max(0, ...policies),
    measurement: ID_MARGIN + highestIdInValues(view, measurementPrefix),
  };
}

function newestNamespace(view: ReadView): number {
  const prefix = childNamespacesRange(0).start.slice(0, 2);
  let newest = 0;
  for (const kind of [rowPrefixByKind.header, "Z", namespacedTopicPrefix]) {
    for (const end of [kind + encodeKeyU32(NUMBERED_DATABASE_IDS_START), keyAfterPrefix(kind)]) {
      const [last] = view.range(kind, end, { reverse: true, limit: 1 });
      if (last !== undefined)
        newest = Math.max(newest, baseNamespaceId(readKeyU32(last[0], kind.length)));
    }
  }
  for (const [, value] of view.range(prefix, keyAfterPrefix(prefix))) {
    newest = Math.max(newest, decodeNamespace(value).id);
  }
  return newest;
}

/**
 * Returns the highest id at offset `at` of the keys with `prefix`. The keys are sorted by that id.
 */
function highestIdInKeys(view: ReadView, prefix: Key, at: number): number {
  const [last] = view.range(prefix, keyAfterPrefix(prefix), { reverse: true, limit: 1 });
  return last === undefined ? 0 : readKeyU32(last[0], at);
}

/** Returns the highest `id` field in the JSON rows with `prefix`. */
function highestIdInValues(view: ReadView, prefix: Key): number {
  let greatest = 0;
  for (const [, value] of view.range(prefix, keyAfterPrefix(prefix))) {
    greatest = Math.max(greatest, decodeJsonRowValue<{ readonly id: number }>(value).id);
  }
  return greatest;
}
