/**
 * Capped collections: each insert makes room for itself. The documents with the smallest _id go
 * first, which are the oldest as long as clients make ids that grow, as ObjectIds do.
 */
import { readField } from "../../bson/read.ts";
import { documentOf, isDocument } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import type { BucketInfo, MaybePromise } from "../../engine/documents/documents-api.ts";
import type { Documents } from "../../engine/documents/documents.ts";
import type { Session } from "../../engine/sessions/session.ts";
import { mqlError } from "../../mql/mql-error.ts";
import { afterwards } from "../../engine/documents/soon.ts";
import type { Fields } from "./request/fields.ts";

/** Documents that are removed at a time. */
const REMOVED_MAX = 1000;
const REMOVED_BYTES_MAX = 16 * 1024 * 1024;
/** Collections that are known not to be capped. */
const KNOWN_MAX = 10_000;

export interface CappedLimits {
  readonly bytesMax: number;
  /** Absent: any number. */
  readonly documentsMax: number | undefined;
}

/** The options of a collection that is to be capped; undefined: it is not. */
export function cappedOptions(args: Fields): BsonDocument | undefined {
  const [size, max] = [args.count("size"), args.count("max")];
  if (args.flag("capped") === true) {
    if (size !== undefined && size > 0) return documentOf({ capped: true, size, max });
    throw mqlError("InvalidOptions", "the 'size' field is required when 'capped' is true");
  }
  if (size === undefined && max === undefined) return undefined;
  const text = "the 'capped' field needs to be true when either the 'size' or 'max' fields are";
  throw mqlError("InvalidOptions", `${text} present`);
}

export function cappedLimits(info: BucketInfo | undefined): CappedLimits | undefined {
  const others = info?.options.others;
  if (!isDocument(others) || others.get("capped") !== true) return undefined;
  const max = others.get("max");
  return {
    bytesMax: Number(others.get("size")),
    documentsMax: max === undefined ? undefined : Number(max),
  };
}

export class CappedCollections {
  readonly #documents: Documents;
  /** "database.collection". Others are looked up at each insert. */
  readonly #plain = new Set<string>();

  constructor(documents: Documents) {
    this.#documents = documents;
  }

  /** Collections were created or renamed. */
  changed(): void {
    this.#plain.clear();
  }

  /** After an insert: removes what is too much. */
  trim(session: Session, bucket: string): MaybePromise<void> {
    const name = `${session.namespaceName}.${bucket}`;
    if (this.#plain.has(name)) return undefined;
    const limits = cappedLimits(this.#documents.findBucket(session, bucket));
    if (limits !== undefined) return this.#trimTo(limits, session, bucket);
    if (this.#plain.size >= KNOWN_MAX) this.#plain.clear();
    this.#plain.add(name);
    return undefined;
  }

  #trimTo(limits: CappedLimits, session: Session, bucket: string): MaybePromise<void> {
    const { bytesMax, documentsMax = Number.POSITIVE_INFINITY } = limits;
    const { documents, bytes } = this.#documents.stats(session, bucket);
    const tooMany = documents - documentsMax;
    const tooLarge = bytes - bytesMax;
    // The newest one stays, even if it is too large alone.
    if (documents <= 1 || (tooMany <= 0 && tooLarge <= 0)) return undefined;
    const oldest = afterwards(
      this.#documents.find(session, { bucket, limit: REMOVED_MAX }),
      (cursor) => afterwards(cursor.next(REMOVED_MAX, REMOVED_BYTES_MAX), (found) => {
        cursor.close();
        return found;
      }),
    );
    return afterwards(oldest, (found) => {
      const ids: BsonValue[] = [];
      let freed = 0;
      for (const document of found) {
        if (ids.length >= tooMany && freed >= tooLarge) break;
        if (ids.length === documents - 1) break;
        ids.push(readField(document, "_id") ?? null);
        freed += document.length;
      }
      const filter = documentOf({ _id: documentOf({ $in: ids }) });
      const removed = this.#documents.delete(session, { bucket, filter, isMulti: true });
      return afterwards(removed, () => this.#trimTo(limits, session, bucket));
    });
  }
}
