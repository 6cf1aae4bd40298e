/**
 * Inserts the documents of a body: one, an array of them, or a line for each. Of many, one that is
 * refused does not affect the others. Lines come as a stream of any length, of which only some are
 * in memory.
 */
import { isUtf8 } from "node:buffer";
import type { Readable } from "node:stream";
import { toCronosError } from "../../../base/errors.ts";
import type { ErrorCode } from "../../../base/errors.ts";
import { partlyApplied } from "../../../base/outcome.ts";
import { plainBytes, plainText } from "../../../base/plain-text.ts";
import { parseExtendedDocument } from "../../../bson/extended-json.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { encodeDocument } from "../../../bson/write.ts";
import { sleep } from "../../../ports/sleep.ts";
import type { CallersDocuments } from "./http-documents.ts";
import { itemsOf } from "./json-items.ts";
import type { JsonItem } from "./json-items.ts";
import { linesOf } from "./json-lines.ts";

/** Text and documents that are parsed and inserted before others have a turn. */
const STEP_BYTES = 256 * 1024;
const STEP_DOCUMENTS = 1000;
/** Errors that an answer has; others are only counted. */
const ERRORS_MAX = 1000;

/** An error of one document of many. */
export interface RefusedDocument {
  /** Its place among the documents, from 0. */
  readonly index: number;
  readonly code: ErrorCode;
  readonly message: string;
}

export interface InsertedDocuments {
  readonly inserted: number;
  readonly failed: number;
  readonly errors: readonly RefusedDocument[];
}

/** The _id of the document in a body that has one. Throws why it cannot be inserted. */
export async function insertOne(
  place: CallersDocuments,
  bucket: string,
  body: Buffer,
): Promise<BsonValue> {
  const documents = [encodeDocument(parseExtendedDocument(plainText(body, "Body"), inBody))];
  const request = { bucket, documents, isAtomic: true };
  const { ids } = await place.written(() => place.documents.insert(place.context, request));
  return ids[0] ?? null;
}

const inBody = { what: "Body" } as const;

/**
 * Undefined: the body is no array. If an item is no JSON object, none is inserted. The ids are in
 * the order of the array, null for what was refused.
 */
export async function insertArray(
  place: CallersDocuments,
  bucket: string,
  body: Buffer,
): Promise<(InsertedDocuments & { readonly ids: readonly BsonValue[] }) | undefined> {
  if (!isUtf8(body)) plainText(body, "Body");
  const items = itemsOf(body);
  if (items === undefined) return undefined;
  const inserting = new Inserting(place, bucket);
  const documents: Buffer[] = [];
  for (const [index, { start, end }] of items.entries()) {
    documents.push(itemIn(body, { start, end }, `Body, item ${index + 1},`));
    await inserting.turn(end - start);
  }
  const ids: BsonValue[] = documents.map(() => null);
  inserting.onInserted = (index, id) => (ids[index] = id);
  for (const document of documents) await inserting.add(document);
  return { ...(await inserting.end()), ids };
}

/** Characters before an item that are counted for its column. */
const COLUMN_MAX = 10_000;

function itemIn(body: Buffer, { start, end }: JsonItem, what: string): Buffer {
  const item = body.toString("utf8", start, end);
  try {
    return encodeDocument(parseExtendedDocument(item, { what }));
  } catch (error) {
    // Once more, for the place in the body.
    const before = body.toString("utf8", 0, start);
    const blanks = Math.min(before.length - 1 - before.lastIndexOf("\n"), COLUMN_MAX);
    const line = before.split("\n").length;
    parseExtendedDocument(`${" ".repeat(blanks)}${item}`, { what, line });
    throw error;
  }
}

export interface StreamedLines {
  readonly body: Readable;
  /** Counts bytes that were read; returns how many ms to wait before the next ones. */
  count(bytes: number): number;
}

/** Inserts a document for each line that is not blank. */
export async function insertLines(
  place: CallersDocuments,
  bucket: string,
  { body, count }: StreamedLines,
): Promise<InsertedDocuments> {
  const inserting = new Inserting(place, bucket);
  let line = 0;
  for await (const given of linesOf(body)) {
    const waitMs = count(given.length + 1);
    if (waitMs > 0) await sleep(place.clock, waitMs);
    const bytes = ++line === 1 ? plainBytes(given) : given;
    let document: Buffer;
    try {
      const text = plainText(bytes, `Line ${line}`);
      if (text.trim() === "") continue;
      document = encodeDocument(parseExtendedDocument(text, { what: `Line ${line}`, line }));
    } catch (error) {
      inserting.refuse(error);
      continue;
    }
    await inserting.add(document);
  }
  return inserting.end();
}

/** Collects documents and inserts them in steps. */
class Inserting {
  onInserted: ((index: number, id: BsonValue) => void) | undefined;
  readonly #place: CallersDocuments;
  readonly #bucket: string;
  readonly #errors: RefusedDocument[] = [];
  #documents: Buffer[] = [];
  /** By document, where it was in the request. */
  #indexes: number[] = [];
  #count = 0;
  #inserted = 0;
  #failed = 0;
  /** Bytes that were read since the last turn of others. */
  #bytes = 0;

  constructor(place: CallersDocuments, bucket: string) {
    this.#place = place;
    this.#bucket = bucket;
  }

  async add(document: Buffer): Promise<void> {
    this.#documents.push(document);
    this.#indexes.push(this.#count++);
    this.#bytes += document.length;
    const isEnough = this.#bytes >= STEP_BYTES || this.#documents.length >= STEP_DOCUMENTS;
    if (isEnough) await this.#insert().catch(this.#fail);
  }

  /** It is no document. */
  refuse(error: unknown): void {
    this.#note(this.#count++, error);
  }

  /** So many bytes were parsed: others have a turn if it was much. */
  async turn(bytes: number): Promise<void> {
    this.#bytes += bytes;
    if (this.#bytes < STEP_BYTES) return;
    this.#bytes = 0;
    await new Promise<void>((resolve) => this.#place.clock.soon(resolve));
  }

  async end(): Promise<InsertedDocuments> {
    await this.#insert().catch(this.#fail);
    await this.#place.context.settled()?.catch(this.#fail);
    const errors = this.#errors.toSorted((a, b) => a.index - b.index);
    return { inserted: this.#inserted, failed: this.#failed, errors };
  }

  readonly #fail = (error: unknown): never => {
    throw this.#inserted > 0 ? partlyApplied(error) : error;
  };

  async #insert(): Promise<void> {
    const documents = this.#documents;
    const indexes = this.#indexes;
    this.#documents = [];
    this.#indexes = [];
    this.#bytes = 0;
    if (documents.length === 0) return;
    const { context, clock, documents: service } = this.#place;
    await context.room();
    const request = { bucket: this.#bucket, documents, isOrdered: false };
    const { ids, inserted, failed } = await service.insert(context, request);
    this.#inserted += inserted;
    const refused = new Set(failed.map(({ index }) => index));
    for (const { index, error } of failed) this.#note(indexes[index] as number, error);
    const done = indexes.filter((_, at) => !refused.has(at));
    for (const [at, index] of done.entries()) this.onInserted?.(index, ids[at] as BsonValue);
    await new Promise<void>((resolve) => clock.soon(resolve));
  }

  #note(index: number, thrown: unknown): void {
    const { kind, code, message } = toCronosError(thrown);
    if (kind !== "request") throw thrown;
    this.#failed++;
    if (this.#errors.length < ERRORS_MAX) this.#errors.push({ index, code, message });
  }
}
