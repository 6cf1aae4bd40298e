/**
 * Writes documents to a bucket. A document that already exists is skipped, so an import can be
 * repeated. A document is rejected if a different one has its _id. A missing _id is derived from
 * the first document, the row number and the document itself, so the same input always gets the
 * same ids.
 */
import { createHash } from "node:crypto";
import { extractErrorMessage } from "../http-client-response.ts";
import type { TransferHttpClient } from "./transfer-http-client.ts";
import { must } from "../../base/assert.ts";
import { isCronosError } from "../../base/errors.ts";
import {
  parseExtendedDocument,
  printExtendedJson,
  printExtendedValue,
} from "../../bson/extended-json.ts";
import { ObjectId } from "../../bson/types.ts";
import type { BsonDocument } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import { bucketApiPath, fetchBucketConstraints } from "./bucket-rules.ts";
import { ItemCountCheckpoint } from "./checkpoint.ts";
import { documentDigest } from "./document-digest.ts";
import type { DocumentConstraintChecker } from "./document-constraint-checker.ts";
import { BackgroundBatchSender } from "./background-batch-sender.ts";
import { zeroPadForSorting, ExternalLineSorter } from "./external-line-sorter.ts";
import { parseStoredDocument } from "./stored-json.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";
import { reportRulesSkippedByDryRun } from "./unchecked-limits.ts";

/**
 * The maximum number of documents per batch. The server reports at most this many errors per
 * request.
 */
export const BATCH_DOCUMENTS_MAX = 1000;
const CHARACTERS_MAX = 2 * 1024 * 1024;
/** The number of hex digits in each of the three parts of a generated ObjectId. */
const PART_DIGITS = 8;

export interface DocumentImportDestination {
  readonly bucket: string;
  readonly namespace?: string | undefined;
  /** The column whose value is the _id. */
  readonly id?: string | undefined;
  readonly isDryRun: boolean;
}

export class DocumentImportWriter {
  readonly #link: TransferHttpClient;
  readonly #target: DocumentImportDestination;
  readonly #tally: TransferProgressTracker;
  readonly #batchSender = new BackgroundBatchSender();
  readonly #checkpoint: ItemCountCheckpoint;
  #locations: string[] = [];
  #lines: string[] = [];
  #characters = 0;
  #seed: string | undefined;
  #row = 0;
  readonly #planned = new ExternalLineSorter();
  #plannedCount = 0;
  #rules: Promise<DocumentConstraintChecker | undefined> | undefined;

  constructor(
    link: TransferHttpClient,
    target: DocumentImportDestination,
    tally: TransferProgressTracker,
  ) {
    this.#link = link;
    this.#target = target;
    this.#tally = tally;
    this.#checkpoint = new ItemCountCheckpoint(tally.checkpoint, "rows");
  }

  /** Adds a document. `place` identifies it in messages, such as "Line 7". */
  async add(document: BsonDocument, location: string): Promise<void> {
    // When resuming, do not skip the first document without an _id, because it seeds the generated
    // ids.
    if (this.#checkpoint.skips() && !(this.#seed === undefined && this.#needsId(document))) {
      if (this.#needsId(document)) this.#row++;
      return;
    }
    const whole = this.#withId(document, location);
    if (whole === undefined) return;
    this.#locations.push(location);
    const line = printExtendedJson(whole, { isCanonical: true });
    this.#lines.push(line);
    this.#characters += line.length;
    const isFull =
      this.#locations.length >= BATCH_DOCUMENTS_MAX || this.#characters >= CHARACTERS_MAX;
    if (isFull) await this.#flush();
  }

  async end(): Promise<void> {
    await this.#flush();
    await this.#batchSender.end();
    if (!this.#target.isDryRun) return;
    this.#predict();
    reportRulesSkippedByDryRun(this.#tally, (await this.#rules)?.unchecked() ?? []);
  }

  async #flush(): Promise<void> {
    const lines = this.#lines;
    const locations = this.#locations;
    this.#lines = [];
    this.#characters = 0;
    this.#locations = [];
    if (locations.length === 0) return;
    const stored = this.#checkpoint.whenStored();
    await this.#batchSender.send(() => this.#send(lines, locations).then(stored));
  }

  async #send(lines: readonly string[], locations: readonly string[]): Promise<void> {
    if (this.#target.isDryRun) return this.#plan(lines, locations);
    const to = { link: this.#link, target: this.#target, tally: this.#tally };
    const locationOf = (at: number): string => locations[at] ?? "A document";
    const taken = await sendDocuments(to, lines, locationOf);
    if (taken.length === 0) return;
    const documents = taken.map((at) => parseExtendedDocument(must(lines[at])));
    const stored = await this.#storedLike(documents);
    for (const [at, document] of documents.entries()) {
      const isSame = stored?.get(idKey(document)) === documentDigest(document);
      if (stored === undefined || isSame) this.#tally.skipped++;
      else {
        const id = printExtendedValue(document.get("_id") ?? null);
        this.#tally.refuse(locationOf(must(taken[at])), `another document has the _id ${id}`);
      }
    }
  }

  /**
   * For a dry run, records each _id with the digests of the imported and of the stored document.
   */
  async #plan(lines: readonly string[], locations: readonly string[]): Promise<void> {
    const documents = lines.map((line) => parseExtendedDocument(line));
    const stored = await this.#storedLike(documents).catch((error: unknown) => {
      // Ignore a missing namespace in a dry run, because the real import would create it.
      if (isCronosError(error, "INVALID_ARGUMENT")) return undefined;
      throw error;
    });
    const rules = await (this.#rules ??= fetchBucketConstraints(
      this.#link,
      this.#target,
      this.#tally,
    ));
    for (const [at, document] of documents.entries()) {
      if (rules?.isEmpty === false) {
        const bytes = encodeDocument(document);
        const isNew = stored?.has(idKey(document)) !== true;
        const fault =
          rules.validationError(bytes) ?? (isNew ? await rules.conflict(bytes) : undefined);
        if (fault !== undefined) {
          this.#tally.refuse(must(locations[at]), fault);
          continue;
        }
      }
      const id = idKey(document);
      const order = zeroPadForSorting(this.#plannedCount++);
      const digests = [documentDigest(document), stored?.get(id) ?? ""];
      this.#planned.add([id, order, ...digests, locations[at]].join("\t"));
    }
  }

  /**
   * Counts the outcome of a dry run. For each _id, the stored document wins, or the first one if
   * none is stored.
   */
  #predict(): void {
    let kept = { id: "", digest: "" };
    for (const line of this.#planned.sorted()) {
      const [id = "", , digest = "", stored = "", place = ""] = line.split("\t");
      const isFirst = id !== kept.id;
      if (isFirst) kept = { id, digest: stored === "" ? digest : stored };
      if (isFirst && stored === "") this.#tally.wrote(1);
      else if (digest === kept.digest) this.#tally.skipped++;
      else this.#tally.refuse(place, `another document has the _id ${id}`);
    }
    this.#planned.close();
  }

  /**
   * Returns the digests of the stored documents with the same ids, or undefined if the user may not
   * read them.
   */
  async #storedLike(documents: readonly BsonDocument[]): Promise<Map<string, string> | undefined> {
    const { bucket, namespace } = this.#target;
    const ids = documents.map((document) => document.get("_id") ?? null);
    const request = {
      query: { namespace, json: "canonical", format: "ndjson" },
      headers: { "content-type": "application/json" },
      body: `{"filter":{"_id":{"$in":${printExtendedValue(ids, { isCanonical: true })}}}}`,
    };
    const stored = new Map<string, string>();
    try {
      for await (const line of this.#link.lines(`${bucketApiPath(bucket)}/find`, request)) {
        if (line === "") continue;
        const document = parseStoredDocument(line);
        stored.set(idKey(document), documentDigest(document));
      }
    } catch (error) {
      if (isCronosError(error, "PERMISSION_DENIED")) return undefined;
      throw error;
    }
    return stored;
  }

  #needsId(document: BsonDocument): boolean {
    return this.#target.id === undefined && !document.has("_id");
  }

  #withId(document: BsonDocument, location: string): BsonDocument | undefined {
    const { id } = this.#target;
    if (id !== undefined) {
      const value = document.get(id);
      if (value !== undefined) return renamed(document, id);
      this.#tally.refuse(location, `it has no ${id}, which is to be the _id`);
      return undefined;
    }
    if (document.has("_id")) return document;
    const own = digestOf(printExtendedJson(document, { isCanonical: true }));
    this.#seed ??= own;
    // Put the row number into the id to preserve the input order, because queries return _id order.
    const row = (this.#row++).toString(16).padStart(PART_DIGITS, "0").slice(-PART_DIGITS);
    return new Map([["_id", new ObjectId(`${this.#seed}${row}${own}`)], ...document]);
  }
}

/**
 * Inserts documents, each a line of canonical Extended JSON with an _id. Returns the indexes of the
 * lines whose _id already exists.
 */
export async function sendDocuments(
  to: {
    readonly link: TransferHttpClient;
    readonly target: DocumentImportDestination;
    readonly tally: TransferProgressTracker;
  },
  lines: readonly string[],
  locationOf: (index: number) => string,
): Promise<number[]> {
  const { link, target, tally } = to;
  const { bucket, namespace, isDryRun } = target;
  if (isDryRun || lines.length === 0) {
    tally.wrote(lines.length);
    return [];
  }
  const path = `${bucketApiPath(bucket)}/documents`;
  const text = `${lines.join("\n")}\n`;
  const headers = { "content-type": "application/x-ndjson" };
  const answer = await link.request(path, { query: { namespace }, headers, body: text });
  const body = await answer.text();
  if (!answer.ok) throw link.toError(answer.status, extractErrorMessage(body));
  const { inserted, errors } = JSON.parse(body) as InsertResponse;
  const taken: number[] = [];
  for (const { index, message } of errors) {
    if (/ index: _id_ /.test(message)) taken.push(index);
    else tally.refuse(locationOf(index), message);
  }
  tally.wrote(inserted);
  return taken;
}

/** Returns a comparable form of the _id, in which 1 and 1.0 are equal. */
function idKey(document: BsonDocument): string {
  return printExtendedValue(document.get("_id") ?? null).replace(/^(-?\d+)\.0$/, "$1");
}

function digestOf(text: string): string {
  return createHash("sha256").update(text).digest("hex").slice(0, PART_DIGITS);
}

interface InsertResponse {
  readonly inserted: number;
  readonly errors: readonly { readonly index: number; readonly message: string }[];
}

/** Returns the document with the field `id` as its _id. */
function renamed(document: BsonDocument, id: string): BsonDocument {
  const others = [...document].filter(([name]) => name !== id && name !== "_id");
  return new Map([["_id", document.get(id) ?? null], ...others]);
}
