/** An in-memory database with shorthand methods for the documents of bucket "b". */
import type { BsonArray } from "../../src/bson/types.ts";
import type { DocumentService } from "../../src/engine/documents/document-service.ts";
import type { Engine } from "../../src/engine/engine.ts";
import type { EngineMetrics } from "../../src/engine/common/metrics.ts";
import type {
  DocumentCursor,
  FindRequest,
  InsertResult,
  UpdateResult,
} from "../../src/engine/documents/documents-api.ts";
import { expectSync } from "../../src/engine/documents/maybe-promise.ts";
import type { Session } from "../../src/engine/sessions/session.ts";
import type { MemoryLog } from "../../src/log/memory/memory-log.ts";
import { mongoCodeOf } from "../../src/mql/mql-error.ts";
import type { Clock } from "../../src/ports/clock.ts";
import type { Random } from "../../src/ports/random.ts";
import { drainCursor, bson, documentOf, encodeObject } from "./documents-fixture.ts";
import { memoryEngine } from "./memory-engine.ts";

type Fields = Readonly<Record<string, unknown>>;

export interface DocumentsDatabase {
  readonly engine: Engine;
  readonly log: MemoryLog;
  readonly documents: DocumentService;
  readonly session: Session;
  insert(...rows: readonly Fields[]): Promise<InsertResult>;
  find(filter?: Fields, bucket?: string): Promise<readonly unknown[]>;
  cursor(request?: Omit<FindRequest, "bucket">): DocumentCursor;
  update(filter: Fields, update: unknown, isMulti?: boolean): Promise<UpdateResult>;
  /** Deletes the matching documents and returns their ids. */
  remove(filter?: Fields): Promise<BsonArray>;
  aggregate(...stages: readonly Fields[]): Promise<readonly unknown[]>;
}

export async function documentsDatabase(
  clock?: Clock,
  metrics?: EngineMetrics,
  random?: Random,
): Promise<DocumentsDatabase> {
  const { engine, log } = await memoryEngine(clock, undefined, metrics, random);
  const { documents } = engine;
  const session = engine.openSession();
  const bucket = "b";
  return {
    engine,
    log,
    documents,
    session,
    insert: async (...rows) =>
      documents.insert(session.context, { bucket, documents: rows.map(encodeObject) }),
    find: async (filter = {}, from = bucket) => {
      return drainCursor(
        await documents.find(session.context, { bucket: from, filter: documentOf(filter) }),
      );
    },
    cursor: (request = {}) => expectSync(documents.find(session.context, { bucket, ...request })),
    update: async (filter, update, isMulti = true) => {
      const change = { filter: documentOf(filter), update: bson(update) as BsonArray, isMulti };
      return documents.update(session.context, { bucket, ...change });
    },
    remove: async (filter = {}) => {
      const request = { bucket, filter: documentOf(filter), isMulti: true };
      return (await documents.delete(session.context, request)).deletedIds;
    },
    aggregate: async (...stages) => {
      const pipeline = bson(stages) as BsonArray;
      return drainCursor(await documents.aggregate(session.context, { bucket, pipeline }));
    },
  };
}

/** Returns a predicate for assert.throws() or assert.rejects() that matches a MongoDB code. */
export function hasMongoCode(code: number): (error: unknown) => boolean {
  return (error) => mongoCodeOf(error) === code;
}

/** Returns `count` documents whose _id values count up from 0. */
export function numberedDocuments(
  count: number,
  fieldsOf: (id: number) => Fields = () => ({}),
): Fields[] {
  return Array.from({ length: count }, (_, id) => ({ _id: id, ...fieldsOf(id) }));
}
