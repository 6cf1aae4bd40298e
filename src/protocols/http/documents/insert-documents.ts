/**
 * Inserts the documents of a request body: a single document, an array, or NDJSON. A rejected
 * document does not affect the others. NDJSON is streamed, so it can be of any length.
 */
import { isUtf8 } from "node:buffer";
import type { Readable } from "node:stream";
import { toCronosError } from "../../../base/errors.ts";
import type { ErrorCode } from "../../../base/errors.ts";
import { partlyAppliedError } from "../../../base/outcome.ts";
import { normalizeToUtf8, decodeUserText } from "../../../base/plain-text.ts";
import { finishSteps, StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { parseExtendedDocumentInSteps } from "../../../bson/extended-json.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { encodeAnyDocumentInSteps } from "../../../mql/large-values.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import { sleep } from "../../../ports/sleep.ts";
import type { CallerDocumentAccess } from "./http-document-service.ts";
import { findArrayItems } from "./json-items.ts";
import type { JsonItemRange } from "./json-items.ts";
import { readLines } from "./json-lines.ts";
import { nextSlice } from "../../../ports/scheduler.ts";

/** The number of bytes to parse and insert before yielding to the event loop. */
const STEP_BYTES = 256 * 1024;
const STEP_DOCUMENTS = 1000;
/** The maximum number of errors listed in a response. Further errors are only counted. */
const ERRORS_MAX = 1000;

/** The error for one document of a multi-document insert. */
export interface DocumentInsertError {
  /** The zero-based position of the document in the request. */
  readonly index: number;
  readonly code: ErrorCode;
  readonly message: string;
}

export interface BulkInsertSummary {
  readonly inserted: number;
  readonly failed: number;
  readonly errors: readonly DocumentInsertError[];
}

/** Inserts a body that is a single document and returns its _id. Throws if the insert fails. */
export async function insertOne(
  scope: CallerDocumentAccess,
  bucket: string,
  body: Buffer,
): Promise<BsonValue> {
  const documents = [await runInSlices(toBson(decodeUserText(body, "Body"), inBody), scope.clock)];
  const request = { bucket, documents, isAtomic: true, pausesIfLarge: true };
  const insert = () => scope.documents.insert(scope.context, request);
  const { ids } = await scope.writeDurably(insert, body.length);
  return ids[0] ?? null;
}

const inBody = { what: "Body" } as const;

function* toBson(text: string, source: { what: string; line?: number }): Steps<Buffer> {
  return yield* encodeAnyDocumentInSteps(yield* parseExtendedDocumentInSteps(text, source));
}

/**
 * Inserts a JSON array of documents, or returns undefined if the body is not an array. Nothing is
 * inserted if any item is not a JSON object. The ids are in array order, with null for rejected
 * documents.
 */
export async function insertFromJsonArray(
  scope: CallerDocumentAccess,
  bucket: string,
  body: Buffer,
): Promise<(BulkInsertSummary & { readonly ids: readonly BsonValue[] }) | undefined> {
  if (!isUtf8(body)) decodeUserText(body, "Body");
  const documents = await runInSlices(parseItems(body), scope.clock);
  if (documents === undefined) return undefined;
  const inserting = new BatchInserter(scope, bucket);
  const ids: BsonValue[] = documents.map(() => null);
  inserting.onInserted = (index, id) => (ids[index] = id);
  for (const document of documents) await inserting.add(document);
  return { ...(await inserting.end()), ids };
}

/**
 * The maximum number of spaces that parseItem() puts before an item to get the right column in a
 * syntax error.
 */
const COLUMN_MAX = 10_000;

function* parseItems(body: Buffer): Steps<Buffer[] | undefined> {
  const items = yield* findArrayItems(body);
  if (items === undefined) return undefined;
  const meter = new StepMeter();
  const documents: Buffer[] = [];
  for (const item of items) {
    documents.push(yield* parseItem(body, item, `Body, item ${documents.length + 1},`));
    if (meter.add(item.end - item.start)) yield;
  }
  return documents;
}

function* parseItem(body: Buffer, { start, end }: JsonItemRange, what: string): Steps<Buffer> {
  const item = body.toString("utf8", start, end);
  try {
    return yield* toBson(item, { what });
  } catch (error) {
    // Parse the item again with padding, so that the error has the line and column within the body.
    const before = body.toString("utf8", 0, start);
    const blanks = Math.min(before.length - 1 - before.lastIndexOf("\n"), COLUMN_MAX);
    const line = before.split("\n").length;
    yield* toBson(`${" ".repeat(blanks)}${item}`, { what, line });
    throw error;
  }
}

export interface NdjsonRequestBody {
  readonly body: Readable;
  /** Counts bytes against the rate limit, and returns how many ms to wait before reading more. */
  count(bytes: number): number;
}

/** Inserts a document for each line that is not blank. */
export async function insertFromNdjson(
  scope: CallerDocumentAccess,
  bucket: string,
  { body, count }: NdjsonRequestBody,
): Promise<BulkInsertSummary> {
  const inserting = new BatchInserter(scope, bucket);
  let line = 0;
  for await (const given of readLines(body)) {
    const waitMs = count(given.length + 1);
    if (waitMs > 0) await sleep(scope.clock, waitMs);
    const bytes = ++line === 1 ? normalizeToUtf8(given) : given;
    let document: Buffer;
    try {
      const text = decodeUserText(bytes, `Line ${line}`);
      if (text.trim() === "") continue;
      const steps = toBson(text, { what: `Line ${line}`, line });
      document =
        text.length < STEP_BYTES ? finishSteps(steps) : await runInSlices(steps, scope.clock);
    } catch (error) {
      inserting.refuse(error);
      continue;
    }
    await inserting.add(document);
  }
  return inserting.end();
}

/** Collects documents and inserts them in steps. */
class BatchInserter {
  onInserted: ((index: number, id: BsonValue) => void) | undefined;
  readonly #scope: CallerDocumentAccess;
  readonly #bucket: string;
  readonly #errors: DocumentInsertError[] = [];
  #documents: Buffer[] = [];
  /** The position in the request of each document in `#documents`. */
  #indexes: number[] = [];
  #count = 0;
  #inserted = 0;
  #failed = 0;
  /** The size of all documents so far, because that of a streamed request is not known in advance. */
  #totalBytes = 0;
  /** The number of bytes read since the last yield to the event loop. */
  #bytes = 0;

  constructor(scope: CallerDocumentAccess, bucket: string) {
    this.#scope = scope;
    this.#bucket = bucket;
  }

  async add(document: Buffer): Promise<void> {
    this.#documents.push(document);
    this.#indexes.push(this.#count++);
    this.#bytes += document.length;
    this.#totalBytes += document.length;
    const isEnough = this.#bytes >= STEP_BYTES || this.#documents.length >= STEP_DOCUMENTS;
    if (isEnough) await this.#insert().catch(this.#fail);
  }

  /** Records an error for a line that could not be parsed as a document. */
  refuse(error: unknown): void {
    this.#recordError(this.#count++, error);
  }

  async end(): Promise<BulkInsertSummary> {
    await this.#insert().catch(this.#fail);
    await this.#scope.context.settled()?.catch(this.#fail);
    const errors = this.#errors.toSorted((a, b) => a.index - b.index);
    return { inserted: this.#inserted, failed: this.#failed, errors };
  }

  readonly #fail = (error: unknown): never => {
    throw this.#inserted > 0 ? partlyAppliedError(error) : error;
  };

  async #insert(): Promise<void> {
    const documents = this.#documents;
    const indexes = this.#indexes;
    this.#documents = [];
    this.#indexes = [];
    this.#bytes = 0;
    if (documents.length === 0) return;
    const { context, clock, documents: service } = this.#scope;
    await context.roomForRequest(this.#totalBytes);
    const request = { bucket: this.#bucket, documents, isOrdered: false, pausesIfLarge: true };
    const { ids, inserted, failed } = await service.insert(context, request);
    this.#inserted += inserted;
    const refused = new Set(failed.map(({ index }) => index));
    for (const { index, error } of failed) this.#recordError(indexes[index] as number, error);
    const done = indexes.filter((_, at) => !refused.has(at));
    for (const [at, index] of done.entries()) this.onInserted?.(index, ids[at] as BsonValue);
    await nextSlice(clock);
  }

  #recordError(index: number, thrown: unknown): void {
    const { kind, code, message } = toCronosError(thrown);
    if (kind !== "request") throw thrown;
    this.#failed++;
    if (this.#errors.length < ERRORS_MAX) this.#errors.push({ index, code, message });
  }
}
