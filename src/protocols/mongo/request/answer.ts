/** Answers of commands: documents, or what writes their fields. */
import { bsonTypes, Double } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue, Timestamp } from "../../../bson/types.ts";
import { written } from "../../../bson/write.ts";
import type { BsonWriter } from "../../../bson/write.ts";

export type Answer = BsonDocument | ((writer: BsonWriter) => void);

export const yes = new Double(1);
export const no = new Double(0);

/** The answer in BSON, with `ok` and the elements that every answer ends with. */
export function encodeAnswer(answer: Answer, more?: Buffer): Buffer {
  return written((writer) => {
    if (typeof answer === "function") {
      answer(writer);
    } else {
      for (const [name, value] of answer) writer.field(name, value);
    }
    if (typeof answer === "function" || !answer.has("ok")) writer.field("ok", yes);
    if (more !== undefined) writer.elements(more, 0, more.length);
  });
}

/** The answer with one field more. */
export function withField(answer: Answer, [name, value]: readonly [string, BsonValue]): Answer {
  if (typeof answer !== "function") return new Map([...answer, [name, value]]);
  return (writer) => {
    answer(writer);
    writer.field(name, value);
  };
}

/** Writes a document that is in BSON already. */
export function writeDocument(writer: BsonWriter, name: string, bytes: Buffer): void {
  writer.rawField(name, { bytes, type: bsonTypes.document, at: 0, end: bytes.length });
}

export interface CursorAnswer {
  readonly ns: string;
  /** 0: there is no more. */
  readonly id: bigint;
  readonly documents: readonly Buffer[];
  readonly isFirst: boolean;
  /** Of a change stream: where it can be continued. */
  readonly resumeToken?: BsonDocument | undefined;
  /** Of a snapshot. */
  readonly snapshotTime?: Timestamp | undefined;
  /** Beside the cursor. */
  readonly others?: BsonDocument | undefined;
}

export function cursorAnswer(cursor: CursorAnswer): Answer {
  return (writer) => {
    writer.beginDocument("cursor");
    writer.beginArray(cursor.isFirst ? "firstBatch" : "nextBatch");
    let at = 0;
    for (const document of cursor.documents) writeDocument(writer, String(at++), document);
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

/** As an int32 if it fits, else as an int64. */
export function wholeNumber(value: number): number | bigint {
  return value === (value | 0) ? value : BigInt(value);
}
