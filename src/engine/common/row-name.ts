/**
 * Describes a storage row in the user's terms: the key, field, topic or namespace that it belongs
 * to. Error messages about transaction conflicts and corruption use these descriptions.
 */
import type { Key } from "../../base/key.ts";
import { keyToBytes, readKeyBytes, readKeyU32 } from "../../base/key.ts";
import {
  bucketDefinitionRange,
  documentModelKeyPrefix,
  parseBucketDefinitionKey,
} from "../../models/documents/rows.ts";
import {
  perTopicPrefixes,
  decodeTopicRowKey,
  namespacedTopicPrefix,
  globalTopicRowPrefix,
} from "../../models/events/topics/rows.ts";
import { topicRefName, topicRefNamespaceId } from "../../models/events/messages/topic-ref.ts";
import {
  SHORTENED_NAME_BYTES,
  decodeExpiryRowKey,
  rowPrefixByKind,
} from "../../models/keys/rows.ts";
import { catalogPrefix } from "../../models/series/catalog/catalog-rows.ts";
import {
  pointBlockPrefix,
  pointChunkRowPrefix,
  readWindowStatsKey,
} from "../../models/series/catalog/rows.ts";

/** The maximum number of characters shown of a name. */
const SHOWN_MAX = 200;

/** Returns the name that belongs to an id, if it is known. */
export type NameLookup = (id: number) => string | undefined;

/** Returns a description of the row. Its namespace is mentioned unless it is "global". */
export function describeRow(
  row: Key,
  namespaceName: NameLookup,
  topicName: NameLookup = () => undefined,
): string {
  const inNamespace = (name: string, id: number): string => {
    if (id === 0) return name;
    return `${name} in namespace ${namespaceName(id) ?? `number ${id}`}`;
  };
  if (row.startsWith("Z") && row.length >= 5) {
    return inNamespace(`key ${printable(row.slice(5))} of the ordered map`, readKeyU32(row, 1));
  }
  if (row.startsWith("N")) {
    return row.length < 6 ? "namespaces" : `namespace ${printable(row.slice(6))}`;
  }
  if (row.startsWith("E")) return eventsRowName(row, inNamespace, topicName);
  if (row.startsWith(documentModelKeyPrefix)) return documentsRowName(row, inNamespace);
  if (row.startsWith("S")) return seriesRowName(row);
  if (row.startsWith("A")) return `user ${printable(row.slice(1))}`;
  if (row.startsWith("L")) return `limits of ${printable(row.slice(1))}`;
  if (row.startsWith("T")) return "outcome of a transaction";
  if (row.startsWith("O\x01")) return "the session of a browser";
  if (row.startsWith("O\x02")) return "the note of an operator's change";
  if (!row.startsWith("K") || row.length < 6) return `row ${printable(row)}`;
  if (row.startsWith(rowPrefixByKind.expiry)) {
    const { namespaceId, tail } = decodeExpiryRowKey(row);
    return inNamespace(`expiry of key ${printable(tail)}`, namespaceId);
  }
  const id = readKeyU32(row, 2);
  const tail = row.slice(6);
  if (row.startsWith(rowPrefixByKind.count)) return inNamespace("the number of keys", id);
  if (row.startsWith(rowPrefixByKind.header)) return inNamespace(`key ${printable(tail)}`, id);
  if (row.startsWith(rowPrefixByKind.hidden)) return inNamespace("an unfinished write", id);
  if (row.startsWith(rowPrefixByKind.element)) {
    return inNamespace("an element of a list, set, sorted set or stream", id);
  }
  const { bytes: key, next } = readKeyBytes(tail, 0);
  const field = tail.slice(next);
  const name = field === "" ? "fields" : `field ${printable(field)}`;
  return inNamespace(`${name} of key ${printable(key)}`, id);
}

/** Descriptions of event rows, keyed by the row kinds of models/events/topics/rows.ts. */
const eventsRows = new Map([
  [2, "figures"],
  [3, "events"],
  [4, "due times"],
  [5, "a group"],
  [6, "a group's position"],
  [7, "a retry"],
  [8, "a dead letter"],
  [9, "a schedule"],
  [12, "ids of events"],
  [13, "order of events"],
  [24, "past runs of a schedule"],
  [25, "ids of events"],
  [26, "ids of events"],
  [27, "ids of events"],
  [38, "events"],
]);

function eventsRowName(
  row: Key,
  inNamespace: (name: string, id: number) => string,
  topicName: NameLookup,
): string {
  if (row.startsWith(globalTopicRowPrefix) || row.startsWith(namespacedTopicPrefix)) {
    const topic = decodeTopicRowKey(row);
    return inNamespace(`topic ${topicRefName(topic)}`, topicRefNamespaceId(topic));
  }
  if (!perTopicPrefixes.some((prefix) => row.startsWith(prefix)) || row.length < 6) {
    return "shared data of all topics";
  }
  const id = readKeyU32(row, 2);
  const what = eventsRows.get(row.charCodeAt(1)) ?? "state of deliveries";
  return `${what} of topic ${topicName(id) ?? `number ${id}`}`;
}

/** Descriptions of document rows, keyed by the row kinds of models/documents/rows.ts. */
const documentsRows = new Map([
  [2, "a document"],
  [3, "a value in an index of documents"],
  [4, "the number of documents"],
  [5, "a change of a document"],
  [9, "a vector of a document"],
  [11, "the result of a retryable write"],
]);

function documentsRowName(row: Key, inNamespace: (name: string, id: number) => string): string {
  if (row.startsWith(bucketDefinitionRange().start) && row.length > 6) {
    const { namespaceId, name } = parseBucketDefinitionKey(row);
    return inNamespace(`bucket ${name}`, namespaceId);
  }
  return documentsRows.get(row.charCodeAt(1)) ?? "shared data of all buckets";
}

function seriesRowName(row: Key): string {
  const isPoints = row.startsWith(pointBlockPrefix) || row.startsWith(pointChunkRowPrefix);
  if (!isPoints) return row.startsWith(catalogPrefix) ? "definition of time series" : "time series";
  if (row.startsWith(pointChunkRowPrefix) || row.length < 10) return "recently written points";
  const { startHour } = readWindowStatsKey(row);
  return `points from ${new Date(startHour * 3_600_000).toISOString()} on`;
}

/** Makes a name printable: control characters become \xhh, and invalid UTF-8 becomes "?". */
function printable(name: Key): string {
  // Treat a long name as truncated, because its row key contains only a prefix and a hash.
  const isCut = name.length >= SHORTENED_NAME_BYTES || name.length > SHOWN_MAX;
  const text = keyToBytes(name.slice(0, SHOWN_MAX)).toString("utf8");
  const readable = text.replaceAll(/[\p{Cc}\ufffd]/gu, (character) => {
    if (character === "\ufffd") return "?";
    return `\\x${character.charCodeAt(0).toString(16).padStart(2, "0")}`;
  });
  return isCut ? `${readable}…` : readable;
}
