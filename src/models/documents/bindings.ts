/**
 * Stores bindings of topics to buckets. With a binding, each due event writes a document. The row
 * key (see rows.ts) contains the topic's namespace, and the value has these fields in BSON:
 *
 *   topic or pattern, namespace (id) and bucket, filter, update, upsert and multi, user
 */
import { asBuffer } from "../../base/as-buffer.ts";
import type { Key } from "../../base/key.ts";
import { keyFromBytes, keyToBytes, encodeKeyU32 } from "../../base/key.ts";
import { readDocument } from "../../bson/read.ts";
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { bindingRowPrefix, rowRangeOfPrefix } from "./rows.ts";

const PAGE_ROWS = 64;

/** The update that each event applies to the documents that match a filter. */
export interface BindingUpdateSpec {
  readonly filter: BsonDocument;
  readonly update: BsonDocument | BsonArray;
  readonly isUpsert: boolean;
  readonly isMulti: boolean;
}

export interface TopicBucketBinding {
  /** The id of the namespace that contains the topics. */
  readonly namespaceId: number;
  readonly name: string;
  readonly topic: string;
  /** Whether `topic` is a glob pattern. */
  readonly isPattern: boolean;
  /** The bucket that the documents are written to. */
  readonly target: { readonly namespaceId: number; readonly bucket: string };
  /** The update to apply. If undefined, the event's payload is inserted as a document. */
  readonly update: BindingUpdateSpec | undefined;
  /** The user that the binding runs as, as a binary string. If undefined, it runs as the server. */
  readonly user: string | undefined;
}

/** Returns the bindings of one namespace or of all namespaces, sorted by name within each. */
export function listTopicBindings(
  view: ReadView,
  namespaceId?: number,
): readonly TopicBucketBinding[] {
  const head =
    namespaceId === undefined ? bindingRowPrefix : bindingRowPrefix + encodeKeyU32(namespaceId);
  const { start, end } = rowRangeOfPrefix(head);
  return Array.from(view.range(start, end), ([row, value]) =>
    decodeTopicBinding(row, asBuffer(value)),
  );
}

/** Yields all bindings. No view is open at a yield, so the caller may pause there. */
export function* eachTopicBinding(view: () => ReadView): Iterable<TopicBucketBinding> {
  const { start, end } = rowRangeOfPrefix(bindingRowPrefix);
  for (let from: Key | undefined = start; from !== undefined;) {
    const page: TopicBucketBinding[] = [];
    const rows = view().range(from, end);
    from = undefined;
    for (const [row, value] of rows) {
      if (page.length === PAGE_ROWS) {
        from = row;
        break;
      }
      page.push(decodeTopicBinding(row, asBuffer(value)));
    }
    yield* page;
  }
}

export function countTopicBindings(view: ReadView): number {
  const { start, end } = rowRangeOfPrefix(bindingRowPrefix);
  return Array.from(view.range(start, end), () => 0).length;
}

export function findTopicBinding(
  view: Pick<ReadView, "get">,
  namespaceId: number,
  name: string,
): TopicBucketBinding | undefined {
  const row = bindingKey(namespaceId, name);
  const value = view.get(row);
  return value && decodeTopicBinding(row, asBuffer(value));
}

export function putTopicBinding(tx: Transaction, binding: TopicBucketBinding): void {
  tx.put(bindingKey(binding.namespaceId, binding.name), encodeTopicBinding(binding));
}

/** Encodes a binding, except for its namespace id and name, which are in the row key. */
export function encodeTopicBinding(binding: TopicBucketBinding): Buffer {
  const { topic, isPattern, target, update, user } = binding;
  const fields: readonly (readonly [string, BsonValue | undefined])[] = [
    [isPattern ? "pattern" : "topic", topic],
    ["namespace", BigInt(target.namespaceId)],
    ["bucket", target.bucket],
    ["filter", update?.filter],
    ["update", update?.update],
    ["upsert", update?.isUpsert],
    ["multi", update?.isMulti],
    ["user", user],
  ];
  const given = fields.filter((field): field is [string, BsonValue] => field[1] !== undefined);
  return encodeDocument(new Map(given));
}

/** Deletes a binding. Returns false if it did not exist. */
export function deleteTopicBinding(tx: Transaction, namespaceId: number, name: string): boolean {
  const row = bindingKey(namespaceId, name);
  const isThere = tx.get(row) !== undefined;
  if (isThere) tx.delete(row);
  return isThere;
}

export function bindingKey(namespaceId: number, name: string): Key {
  return bindingRowPrefix + encodeKeyU32(namespaceId) + keyFromBytes(Buffer.from(name, "utf8"));
}

export function decodeTopicBinding(row: Key, value: Buffer): TopicBucketBinding {
  const key = keyToBytes(row.slice(bindingRowPrefix.length));
  const fields = readDocument(value);
  const pattern = fields.get("pattern");
  const isPattern = pattern !== undefined;
  return {
    namespaceId: key.readUInt32BE(0),
    name: key.toString("utf8", 4),
    topic: (pattern ?? fields.get("topic")) as string,
    isPattern,
    target: {
      namespaceId: Number(fields.get("namespace")),
      bucket: fields.get("bucket") as string,
    },
    update: updateIn(fields),
    user: fields.get("user") as string | undefined,
  };
}

function updateIn(fields: BsonDocument): BindingUpdateSpec | undefined {
  const filter = fields.get("filter");
  const update = fields.get("update");
  if (!isDocument(filter) || !(isDocument(update) || isArray(update))) return undefined;
  const isUpsert = fields.get("upsert") === true;
  const isMulti = fields.get("multi") === true;
  return { filter, update, isUpsert, isMulti };
}
