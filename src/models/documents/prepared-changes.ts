/**
 * Serializes the unwatched writes of a statement in a prepared transaction, so that they can be
 * recorded when the transaction finishes.
 */
import { readDocument } from "../../bson/read.ts";
import { bsonDocumentFromFields } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import type { WrittenDocument } from "./bucket-writer.ts";
import type { ChangedBucket } from "./changes.ts";
import { UnwatchedWriteCollector } from "./recent-changes.ts";

interface Head extends Omit<ChangedBucket, "uuid"> {
  readonly uuid?: string;
  /** The comma-separated kinds of the writes. It is absent if they exceeded the memory limit. */
  readonly kinds?: string;
}

/** The encoding of "no document". It is unambiguous because every stored document has an _id. */
const none = encodeDocument(new Map());

export function encodeUnwatchedWrites(
  changedBucket: ChangedBucket,
  { fits, written }: UnwatchedWriteCollector,
): Buffer {
  const { namespace, namespaceId, bucket } = changedBucket;
  const kinds = fits ? written.map(({ kind }) => kind).join() : undefined;
  const head = bsonDocumentFromFields({
    namespace,
    namespaceId,
    bucket,
    uuid: changedBucket.uuid?.toString("hex"),
    kinds,
  });
  const parts = [encodeDocument(head)];
  for (const { before = none, after = none } of written) parts.push(before, after);
  return Buffer.concat(parts);
}

export function decodeUnwatchedWrites(bytes: Buffer): [ChangedBucket, UnwatchedWriteCollector] {
  let at = bytes.readInt32LE();
  const head = Object.fromEntries(readDocument(bytes.subarray(0, at))) as unknown as Head;
  const next = (): Buffer | undefined => {
    const length = bytes.readInt32LE(at);
    at += length;
    return length === none.length ? undefined : bytes.subarray(at - length, at);
  };
  const { namespace, namespaceId, bucket, kinds } = head;
  const writes = new UnwatchedWriteCollector();
  if (kinds === undefined) writes.count = Infinity;
  for (const kind of kinds?.split(",") ?? []) {
    writes.add({ kind: kind as WrittenDocument["kind"], before: next(), after: next() });
  }
  const uuid = head.uuid === undefined ? undefined : Buffer.from(head.uuid, "hex");
  return [{ namespace, namespaceId, bucket, uuid }, writes];
}
