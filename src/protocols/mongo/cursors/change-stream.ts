/**
 * Converts a change feed to MongoDB change events, and runs them through the rest of the pipeline.
 * The stream ends only when the watched collection or database is dropped or renamed.
 */
import { BsonDate, bsonDocumentFromFields, isDocument } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";
import { readDocument } from "../../../bson/read.ts";
import type { ChangeFeed, DocumentChange } from "../../../engine/documents/documents-api.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { stageDefinitions } from "../../../mql/pipeline/stage-table.ts";
import type { Clock } from "../../../ports/clock.ts";
import { timestampFromMs } from "../cluster-time.ts";
import type { CursorBatch, CursorBatchSource, CursorWaitOptions } from "./batch-source.ts";
import { expandedEventFields } from "./expanded-event.ts";

/** The maximum number of changes read from the feed at a time. */
const CHANGES_MAX = 1000;

/** The options that determine the content of change events. */
export interface ChangeEventOptions {
  /** The fullDocument option, which adds the whole document to update events. */
  readonly ofUpdates: "default" | "updateLookup" | "whenAvailable" | "required";
  /** The fullDocumentBeforeChange option. */
  readonly before: "off" | "whenAvailable" | "required";
  /**
   * Returns whether the collection has changeStreamPreAndPostImages enabled. Images are stored
   * regardless, but clients expect "whenAvailable" and "required" to follow this setting.
   */
  readonly hasImages: (change: DocumentChange) => boolean;
  /** The showExpandedEvents option. */
  readonly isExpanded: boolean;
}

export interface ChangeStreamOptions {
  readonly feed: ChangeFeed;
  readonly clock: Clock;
  readonly shown: ChangeEventOptions;
  /** Runs the remaining pipeline stages, whose output may exceed one batch. */
  readonly transform: (events: readonly BsonDocument[]) => Promise<CursorBatchSource>;
}

export class ChangeStream implements CursorBatchSource {
  readonly #options: ChangeStreamOptions;
  #isInvalid = false;
  /** The events that did not fit into the last batch. */
  #waiting: readonly Buffer[] = [];
  /** The unread pipeline output that follows `#waiting`, if any. */
  #transformed: CursorBatchSource | undefined;
  #isClosed = false;

  constructor(options: ChangeStreamOptions) {
    this.#options = options;
  }

  async next(count: number, wait?: CursorWaitOptions): Promise<CursorBatch> {
    const { clock, feed } = this.#options;
    const until = clock.monotonic() + (wait?.ms ?? 0);
    let isOver = false;
    const cancelled = (wait?.cancelled ?? new Promise<void>(() => {})).then(() => {
      isOver = true;
      return [];
    });
    let documents = this.#waiting;
    while (documents.length === 0) {
      if (this.#transformed !== undefined) {
        documents = await this.#readReplyBatch(this.#transformed);
        continue;
      }
      if (this.#isInvalid) break;
      const left = Math.max(0, until - clock.monotonic());
      const found = feed.next(Math.min(count, CHANGES_MAX), left);
      const changes = await Promise.race([found, cancelled]);
      if (changes.length > 0) await this.#transform(changes);
      else if (isOver || clock.monotonic() >= until) break;
    }
    const taken = documents.slice(0, count);
    this.#waiting = documents.slice(count);
    const isLast = this.#isInvalid && !this.#hasMore;
    return { documents: taken, isLast, resumeToken: this.#tokenAfter(taken) };
  }

  close(): void {
    this.#isClosed = true;
    this.#transformed?.close();
    this.#options.feed.close();
  }

  /** Whether some events have been read from the feed but not yet returned. */
  get #hasMore(): boolean {
    return this.#waiting.length > 0 || this.#transformed !== undefined;
  }

  /** Reads as many events as fit into one reply. */
  async #readReplyBatch(source: CursorBatchSource): Promise<readonly Buffer[]> {
    const { documents, isLast } = await source.next(Number.POSITIVE_INFINITY);
    if (isLast) {
      source.close();
      this.#transformed = undefined;
    }
    return documents;
  }

  async #transform(changes: readonly DocumentChange[]): Promise<void> {
    const end = changes.findIndex(({ kind }) => kind === "invalidate");
    this.#isInvalid = end >= 0;
    const shown = end < 0 ? changes : changes.slice(0, end + 1);
    const events = shown.map((change) => eventOf(change, this.#options.shown));
    this.#transformed = await this.#options.transform(events);
    if (this.#isClosed) this.#transformed.close();
  }

  /** Returns the resume token for the position after this batch. */
  #tokenAfter(taken: readonly Buffer[]): BsonDocument {
    const last = this.#hasMore ? taken.at(-1) : undefined;
    const id = last && readDocument(last).get("_id");
    return isDocument(id) ? id : resumeTokenDocument(this.#options.feed.token);
  }
}

export function resumeTokenDocument(token: string): BsonDocument {
  return bsonDocumentFromFields({ _data: token });
}

function eventOf(change: DocumentChange, shown: ChangeEventOptions): BsonDocument {
  const { kind, namespace, bucket, id, description, to } = change;
  const eventNamespace =
    kind === "dropDatabase" ? { db: namespace } : { db: namespace, coll: bucket };
  return bsonDocumentFromFields({
    _id: resumeTokenDocument(change.token),
    operationType: kind,
    clusterTime: timestampFromMs(change.time),
    wallTime: new BsonDate(change.time),
    fullDocument: id === undefined ? undefined : after(change, shown),
    ns: kind === "invalidate" ? undefined : bsonDocumentFromFields(eventNamespace),
    to: to && bsonDocumentFromFields({ db: to.namespace, coll: to.bucket }),
    documentKey: id === undefined ? undefined : bsonDocumentFromFields({ _id: id }),
    updateDescription:
      description &&
      bsonDocumentFromFields({
        updatedFields: description.updatedFields,
        removedFields: description.removedFields,
        truncatedArrays: description.truncatedArrays.map((each) =>
          bsonDocumentFromFields({ ...each }),
        ),
        disambiguatedPaths: shown.isExpanded
          ? (description.ambiguousPaths ?? new Map())
          : undefined,
      }),
    fullDocumentBeforeChange: id === undefined ? undefined : before(change, shown),
    ...(shown.isExpanded && expandedEventFields(change)),
  });
}

function after(change: DocumentChange, { ofUpdates, hasImages }: ChangeEventOptions) {
  const { kind, document } = change;
  if (kind === "delete") return undefined;
  if (kind === "update") {
    if (ofUpdates === "default") return undefined;
    if (ofUpdates !== "updateLookup" && !hasImages(change)) {
      return missingImage(change, ofUpdates, { image: "post-image", of: "update" });
    }
  }
  return document === undefined ? null : readDocument(document);
}

function before(change: DocumentChange, shown: ChangeEventOptions): BsonValue | undefined {
  if (shown.before === "off" || change.kind === "insert") return undefined;
  if (change.before !== undefined && shown.hasImages(change)) return readDocument(change.before);
  return missingImage(change, shown.before, {
    image: "pre-image",
    of: "update, delete and replace",
  });
}

function missingImage(
  { kind, namespace, bucket }: DocumentChange,
  mode: "whenAvailable" | "required",
  { image, of }: { readonly image: string; readonly of: string },
): null {
  if (mode === "whenAvailable") return null;
  const text = `Change stream was configured to require a ${image} for all ${of} events, but the`;
  const event = `{operationType: "${kind}", ns: {db: "${namespace}", coll: "${bucket}"}}`;
  throw mqlError("NoMatchingDocument", `${text} ${image} was not found for event: ${event}`);
}

/** Stages that may follow $changeStream. */
const allowed = new Set(
  (
    "$match $project $addFields $set $unset $replaceRoot $replaceWith $redact " +
    "$changeStreamSplitLargeEvent"
  ).split(" "),
);

/** Throws if a stage is unknown or is not allowed after $changeStream. */
export function checkChangeStreamStages(stages: BsonArray): void {
  for (const stage of stages) {
    const [name = ""] = isDocument(stage) ? stage.keys() : [];
    if (allowed.has(name)) continue;
    if (!stageDefinitions.has(name)) {
      throw mqlError(40324, `Unrecognized pipeline stage name: '${name}'`);
    }
    throw mqlError("IllegalOperation", `${name} is not permitted in a $changeStream pipeline`);
  }
}
