/**
 * A bucket's validator. It may contain expressions that take long, and the operation that writes a
 * document cannot yield to the event loop. So writers that can yield call prepare() before the
 * operation.
 */
import { isError } from "../../base/any-realm.ts";
import { getOrCreate } from "../../base/maps.ts";
import { areEqual } from "../../bson/compare.ts";
import { isDocument } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import type { Collation } from "../../mql/collation.ts";
import { compileFilter } from "../../mql/filter/compile-filter.ts";
import type { Filter } from "../../mql/filter/filter.ts";
import { hasExpressionOrScript, hasGeoCondition } from "../../mql/filter/filter-node.ts";
import { areLargeFilters } from "../../mql/filter/prepare-filter.ts";
import { explainMismatch } from "../../mql/filter/reasons/explain-mismatch.ts";
import type { MismatchExplanation } from "../../mql/filter/reasons/explain-mismatch.ts";
import { makeCollation } from "../../mql/make-collation.ts";
import { topLevelValue } from "../../mql/mql-document.ts";
import { mongoCodeOf, mqlError } from "../../mql/mql-error.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Bucket } from "./bucket.ts";

/** The result of validation: null if accepted, a mismatch, or an error from an expression. */
type Outcome = MismatchExplanation | Error | null;

/** A change of a bucket's indexes keeps its settings, and so its validator. */
const validators = new WeakMap<Bucket["settings"], DocumentValidator>();

export class DocumentValidator {
  /** Whether it is compiled by the documents that it checks, so that even one can take long. */
  readonly isLarge: boolean;
  readonly #spec: BsonDocument;
  readonly #collation: Collation | undefined;
  readonly #filter: Filter;
  readonly #settings: Bucket["settings"];
  readonly #usesTime: boolean;
  readonly #now: number;
  /** It is shared with the validators that at() returns. */
  readonly #prepared: WeakMap<Buffer, Outcome>;
  #latest: DocumentValidator | undefined;
  #withoutSchema: DocumentValidator | undefined;

  static of({ settings }: Bucket): DocumentValidator | undefined {
    const { validator, validationLevel } = settings;
    const isOn = validator !== undefined && validator.size > 0 && validationLevel !== "off";
    if (!isOn) return undefined;
    return getOrCreate(validators, settings, () => new DocumentValidator(validator, settings));
  }

  private constructor(
    spec: BsonDocument,
    settings: Bucket["settings"],
    { now = 0, prepared = new WeakMap<Buffer, Outcome>() } = {},
  ) {
    this.#usesTime = mentionsNow(spec);
    this.#now = now;
    this.#prepared = prepared;
    this.#spec = spec;
    this.#collation = settings.collation && makeCollation(settings.collation);
    this.isLarge = areLargeFilters([spec]);
    // The first request on the bucket gets here, and cannot pause. It may not even be a write.
    const context = { now, collation: this.#collation, isKnownValid: this.isLarge };
    this.#filter = compileFilter(spec, context);
    this.#settings = settings;
  }

  /** Returns the validator for a write at the clock's time, because $$NOW is compiled as a constant. */
  at(clock: Pick<Clock, "now">): DocumentValidator {
    if (!this.#usesTime) return this;
    const now = clock.now();
    if (this.#latest !== undefined && this.#latest.#now === now) return this.#latest;
    // The explanation of errors is cached by the identity of its filter. Patterns and schemas do not
    // depend on the time, and stay shared.
    const spec = new Map(this.#spec);
    const shared = { now, prepared: this.#prepared };
    return (this.#latest = new DocumentValidator(spec, this.#settings, shared));
  }

  /**
   * If it has expressions or geo conditions, which fail at a work limit where they cannot pause, this
   * is a validator with them and without the schema.
   */
  get pausingPart(): DocumentValidator | undefined {
    const { node } = this.#filter;
    if (!hasExpressionOrScript(node) && !hasGeoCondition(node)) return undefined;
    if (this.#withoutSchema !== undefined) return this.#withoutSchema;
    const rest = withoutSchema(this.#spec);
    const hasSchema = !areEqual(rest, this.#spec);
    if (!hasSchema) return (this.#withoutSchema = this);
    return (this.#withoutSchema = new DocumentValidator(rest, this.#settings, { now: this.#now }));
  }

  /** Whether both are the same validator, perhaps for different times. */
  sharesResultsWith(other: DocumentValidator | undefined): boolean {
    return other !== undefined && other.#prepared === this.#prepared;
  }

  readonly matches = (document: Buffer): boolean => this.#filter.matches(document);

  /**
   * Precomputes the result of check() for these buffers. It can yield to the event loop (see
   * mql/pauses.ts).
   */
  prepare(document: Buffer, before?: Buffer): void {
    this.#prepared.set(document, this.#evaluate(document, before));
  }

  /** Works like prepare(), but returns false instead of describing why it rejects the document. */
  prepareIfAccepted(document: Buffer, before?: Buffer): boolean {
    if (resultOrError(() => this.#accepts(document, before)) !== true) return false;
    this.#prepared.set(document, null);
    return true;
  }

  /** Throws unless the document may be inserted, or may replace `before`. */
  check(document: Buffer, before?: Buffer): void {
    const prepared = this.#prepared.get(document);
    const outcome = prepared === undefined ? this.#evaluate(document, before) : prepared;
    if (outcome === null) return;
    if (isError(outcome)) throw outcome;
    const id = topLevelValue(document, "_id") as BsonValue;
    const errInfo = new Map([
      ["failingDocumentId", id],
      ["details", outcome.details],
    ]);
    throw mqlError("DocumentValidationFailure", `Document failed validation: ${outcome.text}`, {
      details: { errInfo },
    });
  }

  #evaluate(document: Buffer, before: Buffer | undefined): Outcome {
    return resultOrError(() => {
      if (this.#accepts(document, before)) return null;
      return explainMismatch(this.#spec, document, { now: this.#now, collation: this.#collation });
    });
  }

  #accepts(document: Buffer, before: Buffer | undefined): boolean {
    const { validationAction, validationLevel } = this.#settings;
    if (validationAction === "warn" || this.matches(document)) return true;
    // At the "moderate" validation level, accept an update of a document that was already invalid.
    return validationLevel === "moderate" && before !== undefined && !this.matches(before);
  }
}

/** Returns the error of an expression instead of throwing it. */
function resultOrError<T>(evaluate: () => T): T | Error {
  try {
    return evaluate();
  } catch (error) {
    if (isError(error) && mongoCodeOf(error) !== undefined) return error;
    throw error;
  }
}

function mentionsNow(value: BsonValue): boolean {
  if (typeof value === "string") return value.startsWith("$$NOW");
  if (isDocument(value)) return [...value.values()].some(mentionsNow);
  return Array.isArray(value) && value.some(mentionsNow);
}

function withoutSchema(spec: BsonDocument): BsonDocument {
  const rest = new Map(spec);
  const parts = spec.get("$and");
  rest.delete("$jsonSchema");
  if (Array.isArray(parts))
    rest.set(
      "$and",
      parts.map((part: BsonValue) => (isDocument(part) ? withoutSchema(part) : part)),
    );
  return rest;
}
