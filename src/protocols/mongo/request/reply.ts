/**
 * Encodes the replies of commands. A command returns either a document or a function that writes
 * the reply's fields.
 */
import { bsonTypes, Double } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue, Timestamp } from "../../../bson/types.ts";
import { buildBsonDocument } from "../../../bson/write.ts";
import type { BsonWriter } from "../../../bson/write.ts";

export type CommandReply = BsonDocument | ((writer: BsonWriter) => void);

export const replyOkSuccess = new Double(1);
export const replyOkFailure = new Double(0);

/** Encodes a reply as BSON, adding `ok` and the already encoded elements in `more`. */
export function encodeReply(answer: CommandReply, more?: Buffer): Buffer {
  return buildBsonDocument((writer) => {
    if (typeof answer === "function") {
      answer(writer);
    } else {
      for (const [name, value] of answer) writer.field(name, value);
    }
    if (typeof answer === "function" || !answer.has("ok")) writer.field("ok", replyOkSuccess);
    if (more !== undefined) writer.elements(more, 0, more.length);
  });
}

/** Returns the reply with one field appended. */
export function appendReplyField(
  answer: CommandReply,
  [name, value]: readonly [string, BsonValue],
): CommandReply {
  if (typeof answer !== "function") return new Map([...answer, [name, value]]);
  return (writer) => {
    answer(writer);
    writer.field(name, value);
  };
}

/** Writes a document that is in BSON already. */
export function writeRawDocumentField(writer: BsonWriter, name: string, bytes: Buffer): void {
  writer.rawField(name, { bytes, type: bsonTypes.document, at: 0, end: bytes.length });
}

export interface CursorReply {
  readonly ns: string;
  /** The cursor's id, or 0 if the cursor is exhausted. */
  readonly id: bigint;
  readonly documents: readonly Buffer[];
  readonly isFirst: boolean;
  /** The position from which a change stream can resume after this batch. */
  readonly resumeToken?: BsonDocument | undefined;
  /** The atClusterTime of a snapshot read. */
  readonly snapshotTime?: Timestamp | undefined;
  /** Extra top-level fields for the reply. */
  readonly others?: BsonDocument | undefined;
}

export function cursorReply(cursor: CursorReply): CommandReply {
  return (writer) => {
    writer.beginDocument("cursor");
    writer.beginArray(cursor.isFirst ? "firstBatch" : "nextBatch");
    let at = 0;
    for (const document of cursor.documents) writeRawDocumentField(writer, String(at++), document);
    writer.end();
    if (cursor.resumeToken !== undefined) {
      writer.field("postBatchResumeToken", cursor.resumeToken);
    }
    writer.field("id", cursor.id);
    writer.field("ns", cursor.ns);
    if (cursor.snapshotTime !== undefined) writer.field("atClusterTime", cursor.snapshotTime);
    writer.end();
    for (const [name, value] of cursor.others ?? []) writer.field(name, value);
  };
}

/** Returns a value that encodes as an int32 if it fits, and as an int64 otherwise. */
export function toBsonInt32OrInt64(value: number): number | bigint {
  return value === (value | 0) ? value : BigInt(value);
}
