/**
 * Writes documents into a bucket. One that is there already is skipped, so an import can be run
 * again. Documents without an _id get one that the same input gives again: it is made of the first
 * document, the place among the rows, and the document itself.
 */
import { createHash } from "node:crypto";
import { errorIn } from "./server-link.ts";
import type { ServerLink } from "./server-link.ts";
import { printExtendedJson } from "../../bson/extended-json.ts";
import { ObjectId } from "../../bson/types.ts";
import type { BsonDocument } from "../../bson/types.ts";
import { CountedPart } from "./checkpoint.ts";
import { OneAhead } from "./one-ahead.ts";
import type { TransferTally } from "./transfer-tally.ts";

/** The server tells the reasons of so many documents. */
export const DOCUMENTS_MAX = 1000;
const CHARACTERS_MAX = 2 * 1024 * 1024;
/** A third of an ObjectId. */
const PART_DIGITS = 8;

export interface DocumentTarget {
  readonly bucket: string;
  readonly namespace?: string | undefined;
  /** The column whose value is the _id. */
  readonly id?: string | undefined;
  readonly isDryRun: boolean;
}

export class DocumentSink {
  readonly #link: ServerLink;
  readonly #target: DocumentTarget;
  readonly #tally: TransferTally;
  readonly #ahead = new OneAhead();
  readonly #part: CountedPart;
  #places: string[] = [];
  #text = "";
  #seed: string | undefined;
  #row = 0;

  constructor(link: ServerLink, target: DocumentTarget, tally: TransferTally) {
    this.#link = link;
    this.#target = target;
    this.#tally = tally;
    this.#part = new CountedPart(tally.checkpoint, "rows");
  }

  /** `place` names it in messages, such as "Line 7". */
  async add(document: BsonDocument, place: string): Promise<void> {
    // The first one is needed for the ids of the others.
    if (this.#part.skips() && !(this.#seed === undefined && this.#needsId(document))) {
      if (this.#needsId(document)) this.#row++;
      return;
    }
    const whole = this.#withId(document, place);
    if (whole === undefined) return;
    this.#places.push(place);
    this.#text += `${printExtendedJson(whole, { isCanonical: true })}\n`;
    const isFull = this.#places.length >= DOCUMENTS_MAX || this.#text.length >= CHARACTERS_MAX;
    if (isFull) await this.#flush();
  }

  async end(): Promise<void> {
    await this.#flush();
    await this.#ahead.end();
  }

  async #flush(): Promise<void> {
    const [text, places] = [this.#text, this.#places];
    this.#text = "";
    this.#places = [];
    if (places.length === 0) return;
    const stored = this.#part.whenStored();
    const to = { link: this.#link, target: this.#target, tally: this.#tally };
    await this.#ahead.send(() => sendDocuments(to, text, places).then(stored));
  }

  #needsId(document: BsonDocument): boolean {
    return this.#target.id === undefined && !document.has("_id");
  }

  #withId(document: BsonDocument, place: string): BsonDocument | undefined {
    const { id } = this.#target;
    if (id !== undefined) {
      const value = document.get(id);
      if (value !== undefined) return renamed(document, id);
      this.#tally.refuse(place, `it has no ${id}, which is to be the _id`);
      return undefined;
    }
    if (document.has("_id")) return document;
    const own = digestOf(printExtendedJson(document, { isCanonical: true }));
    this.#seed ??= own;
    // Documents are read in the order of their _id: that of the rows.
    const row = (this.#row++).toString(16).padStart(PART_DIGITS, "0").slice(-PART_DIGITS);
    return new Map([["_id", new ObjectId(`${this.#seed}${row}${own}`)], ...document]);
  }
}

/** `text` has a line for each of `places`: a document with an _id, as canonical Extended JSON. */
export async function sendDocuments(
  to: { readonly link: ServerLink; readonly target: DocumentTarget; readonly tally: TransferTally },
  text: string,
  places: readonly string[],
): Promise<void> {
  const { link, target, tally } = to;
  const { bucket, namespace, isDryRun } = target;
  if (isDryRun) return tally.wrote(places.length);
  const path = `/api/v1/buckets/${encodeURIComponent(bucket)}/documents`;
  const headers = { "content-type": "application/x-ndjson" };
  const answer = await link.ask(path, { query: { namespace }, headers, body: text });
  const body = await answer.text();
  if (!answer.ok) throw link.refusal(answer.status, errorIn(body));
  const { inserted, errors } = JSON.parse(body) as InsertAnswer;
  for (const { index, message } of errors) {
    if (/ index: _id_ /.test(message)) tally.skipped++;
    else tally.refuse(places[index] ?? "A document", message);
  }
  tally.wrote(inserted);
}

function digestOf(text: string): string {
  return createHash("sha256").update(text).digest("hex").slice(0, PART_DIGITS);
}

interface InsertAnswer {
  readonly inserted: number;
  readonly errors: readonly { readonly index: number; readonly message: string }[];
}

/** With the field as the _id. */
function renamed(document: BsonDocument, id: string): BsonDocument {
  const others = [...document].filter(([name]) => name !== id && name !== "_id");
  return new Map([["_id", document.get(id) ?? null], ...others]);
}
