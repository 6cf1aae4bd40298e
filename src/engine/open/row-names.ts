/**
 * Describes a damaged row by looking up its namespace and topic directly in the store. No caches
 * are used, because damage is rare and may be found before the services are open. Names whose rows
 * are unreadable are omitted.
 */
import { readKeyU32 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { tryOrUndefined } from "../../base/or-undefined.ts";
import {
  prefixUpperBound,
  decodeJsonRowValue,
  decodeTopicRowKey,
  namespacedTopicPrefix,
  globalTopicRowPrefix,
} from "../../models/events/topics/rows.ts";
import { topicRefName } from "../../models/events/messages/topic-ref.ts";
import { collectionIdFromHeader } from "../../models/keys/header.ts";
import { keyTypeInfoOfHeader } from "../../models/keys/key-types.ts";
import { elementRowPrefix, Keyspace } from "../../models/keys/rows.ts";
import { namespacePathFromId } from "../../models/namespaces/databases.ts";
import {
  namespaceNameFromKey,
  childNamespacesRange,
  decodeNamespace,
  globalNamespaceId,
  globalNamespaceName,
  ROOT_PARENT_ID,
} from "../../models/namespaces/rows.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { describeRow } from "../common/row-name.ts";

/** The maximum number of namespaces, topics or keys scanned to find one name. */
const ROWS_MAX = 10_000;

/** Returns a user-facing description of `row`, looking up names in `view`. */
export function describeRowInView(view: ReadView, row: Key): string {
  const isElement = row.startsWith(elementRowPrefix);
  const header = isElement ? tryOrUndefined(() => findOwner(view, row)) : undefined;
  if (header !== undefined) return `a row of ${describeRowInView(view, header)}`;
  return describeRow(
    row,
    (id) => tryOrUndefined(() => namespacePathFromId(id, (base) => findNamespaceName(view, base))),
    (id) => tryOrUndefined(() => findTopicName(view, id)),
  );
}

/** Returns the header row of the collection that this element row belongs to. */
function findOwner(view: ReadView, row: Key): Key | undefined {
  const { headers, headersEnd, elements } = new Keyspace(readKeyU32(row, elementRowPrefix.length));
  for (const [key, header] of view.range(headers, headersEnd, { limit: ROWS_MAX })) {
    const hasId = keyTypeInfoOfHeader(header).rowsBy === "id";
    if (hasId && row.startsWith(elements + collectionIdFromHeader(header))) return key;
  }
  return undefined;
}

function findNamespaceName(view: ReadView, id: number): string | undefined {
  let looked = 0;
  const search = (parentId: number, path: string): string | undefined => {
    const { start, end } = childNamespacesRange(parentId);
    for (const [key, value] of view.range(start, end)) {
      if (looked++ > ROWS_MAX) return undefined;
      const name = path + namespaceNameFromKey(key);
      const child = decodeNamespace(value);
      const found = child.id === id ? name : search(child.id, `${name}.`);
      if (found !== undefined) return found;
    }
    return undefined;
  };
  return id === globalNamespaceId
    ? globalNamespaceName
    : (search(ROOT_PARENT_ID, "") ?? search(globalNamespaceId, `${globalNamespaceName}.`));
}

function findTopicName(view: ReadView, id: number): string | undefined {
  let looked = 0;
  for (const prefix of [globalTopicRowPrefix, namespacedTopicPrefix]) {
    for (const [key, value] of view.range(prefix, prefixUpperBound(prefix))) {
      if (looked++ > ROWS_MAX) return undefined;
      if (decodeJsonRowValue<{ readonly id: number }>(value).id === id)
        return topicRefName(decodeTopicRowKey(key));
    }
  }
  return undefined;
}
