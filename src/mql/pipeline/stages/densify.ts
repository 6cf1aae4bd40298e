/** Implements $densify, which generates documents to fill gaps in the values of a field. */
import { getOrCreate } from "../../../base/maps.ts";
import { add } from "../../../bson/arithmetic.ts";
import type { BsonNumber } from "../../../bson/arithmetic.ts";
import { compareValues } from "../../../bson/compare.ts";
import { BsonDate, isArray, isDocument, isNumeric, bsonTypeOf } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { compileSort } from "../../compile-sort.ts";
import type { MqlDocument } from "../../mql-document.ts";
import { mqlError } from "../../mql-error.ts";
import { sortDocuments } from "../../sort-documents.ts";
import type { SortOrder } from "../../sort-order.ts";
import type { PausableIterable } from "../../steps.ts";
import { measureValueMemory } from "../../value-memory.ts";
import { isWholeNumber } from "../../whole-number.ts";
import { createDateAdder } from "../date-adder.ts";
import { parseFieldPath, valueAtPath, withValueAtPath } from "../field-path.ts";
import type { FieldPath } from "../field-path.ts";
import { encodeGroupKey } from "../group-key.ts";
import { withMemoryTracker } from "../stage-memory.ts";
import type { StageMemoryTracker } from "../stage-memory.ts";
import { StageOptionReader } from "../stage-option-reader.ts";
import type { Stage, StageContext } from "../stage.ts";
import { requireDocumentArgument, shouldYieldAfterDocument } from "../stage.ts";

type Value = BsonNumber | BsonDate;
type Bounds = "full" | "partition" | { readonly lower: Value; readonly upper: Value };

interface DensifySpec {
  readonly field: FieldPath;
  readonly partitions: readonly FieldPath[];
  readonly bounds: Bounds;
  readonly isTime: boolean;
  readonly order: SortOrder;
  /** Returns `value` plus one step. */
  next(value: Value): Value;
}

export function compileDensify(argument: BsonValue, context: StageContext): Stage {
  const rule = ruleOf(argument, context);
  return {
    fields: undefined,
    run: (documents) => {
      const sorted = sortDocuments(documents, rule.order, { memory: context.memory });
      return withMemoryTracker("$densify", context, (held) =>
        new Densifier(rule, held).run(sorted),
      );
    },
  };
}

function ruleOf(argument: BsonValue, context: StageContext): DensifySpec {
  const names = ["field", "partitionByFields", "range"];
  const options = new StageOptionReader(
    "$densify",
    requireDocumentArgument(argument, "$densify"),
    names,
  );
  const range = new StageOptionReader("$densify.range", options.document("range"), [
    "bounds",
    "step",
    "unit",
  ]);
  const field = options.text("field");
  const partitions = options.texts("partitionByFields") ?? [];
  const step = range.required("step");
  if (!isNumeric(step) || compareValues(step, 0) <= 0) {
    const text =
      "The step parameter in a range statement must be a strictly positive numeric value";
    throw mqlError(5733401, text);
  }
  const unit = range.get("unit") === undefined ? undefined : range.text("unit");
  if (unit !== undefined && !isWholeNumber(step)) {
    const text = "The step parameter in a range statement must be a whole number when densifying a";
    throw mqlError(6586400, `${text} date range`);
  }
  const bounds = boundsOf(range.required("bounds"), step, unit !== undefined);
  if (bounds === "partition" && partitions.length === 0) {
    const text =
      "One cannot specify the bounds as 'partition' without specifying a non-empty array";
    const hint = "You may have meant to specify 'full' bounds.";
    throw mqlError(5733408, `${text} of partitionByFields. ${hint}`);
  }
  const sorted = bounds === "full" ? [field] : [...partitions, field];
  const addTime = unit === undefined ? undefined : createDateAdder(unit, context);
  return {
    field: parseFieldPath(field),
    partitions: partitions.map(parseFieldPath),
    bounds,
    isTime: unit !== undefined,
    order: compileSort(new Map(sorted.map((path) => [path, 1])), context),
    next: (value) => {
      return value instanceof BsonDate ? (addTime?.(value, step) ?? value) : add(value, step);
    },
  };
}

function boundsOf(given: BsonValue, step: BsonValue, isTime: boolean): Bounds {
  if (given === "full" || given === "partition") return given;
  if (typeof given === "string") {
    throw mqlError(5946802, "Bounds string must either be 'full' or 'partition'");
  }
  if (!isArray(given)) {
    const text = "The bounds in a range statement must be the string 'full', 'partition', or an";
    throw mqlError(5733404, `${text} ascending array of two numbers or two dates`);
  }
  const [lower, upper] = given;
  if (lower === undefined || upper === undefined || given.length !== 2) {
    const text = "A bounding array in a range statement must have exactly two elements";
    throw mqlError(5733403, text);
  }
  if (compareValues(lower, upper) > 0) {
    const text = "A bounding array must be an ascending array of either two dates or two numbers";
    throw mqlError(5733402, text);
  }
  const mixed = "A bounding array must contain either both dates or both numeric types";
  if (isNumeric(lower)) {
    if (isTime) throw mqlError(5733409, "Numeric bounds may not have unit parameter");
    if (!isNumeric(upper)) throw mqlError(5733406, mixed);
    if (bsonTypeOf(lower) !== bsonTypeOf(upper) || bsonTypeOf(lower) !== bsonTypeOf(step)) {
      const text = "Upper bound, lower bound, and step must all have the same type";
      throw mqlError(5876900, text);
    }
    return { lower, upper };
  }
  if (!(lower instanceof BsonDate)) {
    throw mqlError(5946800, "Explicit bounds must be numeric or dates");
  }
  if (!(upper instanceof BsonDate)) throw mqlError(5733405, mixed);
  if (!isTime) throw mqlError(5733410, "A bounding array of dates must specify a unit");
  return { lower, upper };
}

/** The maximum number of documents that one stage may generate. */
const GENERATED_MAX = 500_000;

interface Partition {
  /** The partition's field values, which are copied into generated documents. */
  readonly fields: BsonDocument;
  /** The next value of the step sequence. Input documents may have values between the steps. */
  next: Value;
}

/**
 * Executes $densify. The input must be sorted by partition and field, or only by the field if the
 * bounds are "full".
 */
class Densifier {
  readonly #rule: DensifySpec;
  readonly #partitions = new Map<string, Partition>();
  readonly #held: StageMemoryTracker;
  #lowest: Value | undefined;
  #highest: Value | undefined;
  #generated = 0;

  constructor(rule: DensifySpec, held: StageMemoryTracker) {
    this.#rule = rule;
    this.#held = held;
  }

  *run(documents: PausableIterable<MqlDocument>): PausableIterable<MqlDocument> {
    const { bounds, partitions } = this.#rule;
    for (const document of documents) {
      const value = document === undefined ? null : this.#valueOf(document);
      if (document !== undefined && value !== null) yield* this.#before(document, value);
      yield document;
    }
    if (typeof bounds === "object") {
      if (partitions.length === 0) this.#partitionOf(new Map(), bounds.lower);
      yield* this.#rest((value) => compareValues(value, bounds.upper) < 0);
    } else if (bounds === "full" && partitions.length > 0) {
      yield* this.#rest((value) => compareValues(value, this.#highest) <= 0);
    }
  }

  #valueOf(document: MqlDocument): Value | null {
    const value = valueAtPath(document, this.#rule.field) ?? null;
    if (value === null) return null;
    if (!isNumeric(value) && !(value instanceof BsonDate)) {
      throw mqlError(5733201, "Densify field type must be numeric or a date");
    }
    if (isNumeric(value) !== this.#rule.isTime) return value;
    const text = this.#rule.isTime
      ? "Encountered numeric densify value in collection when step has a date unit."
      : "Encountered date densify value in collection when step does not have a date unit.";
    throw mqlError(6053600, text);
  }

  /** Generates the missing documents that precede an input document. */
  *#before(document: MqlDocument, value: Value): PausableIterable<MqlDocument> {
    const { bounds, partitions } = this.#rule;
    this.#lowest ??= value;
    this.#highest = value;
    let fields: MqlDocument = new Map();
    for (const path of partitions) {
      const own = valueAtPath(document, path);
      if (own !== undefined) fields = withValueAtPath(fields, path, own);
    }
    const first = bounds === "full" ? this.#lowest : bounds === "partition" ? value : bounds.lower;
    const partition = this.#partitionOf(fields as BsonDocument, first);
    const upper = typeof bounds === "object" ? bounds.upper : undefined;
    yield* this.#fill(partition, (next) => {
      return compareValues(next, value) < 0 && (!upper || compareValues(next, upper) < 0);
    });
    if (compareValues(partition.next, value) === 0) partition.next = this.#rule.next(value);
  }

  #partitionOf(fields: BsonDocument, first: Value): Partition {
    const key = encodeGroupKey(fields);
    return getOrCreate(this.#partitions, key, () => {
      this.#held.add(key.length + measureValueMemory(fields));
      return { fields, next: first };
    });
  }

  *#rest(isWanted: (value: Value) => boolean): PausableIterable<MqlDocument> {
    for (const partition of this.#partitions.values()) {
      yield* this.#fill(partition, isWanted);
      if (shouldYieldAfterDocument(partition.fields)) yield undefined;
    }
  }

  *#fill(partition: Partition, isWanted: (value: Value) => boolean): PausableIterable<MqlDocument> {
    const { field, next } = this.#rule;
    while (isWanted(partition.next)) {
      if (++this.#generated > GENERATED_MAX) {
        const text =
          `Generated ${this.#generated} documents in $densify, which is over the ` + `limit of`;
        throw mqlError(5897900, `${text} ${GENERATED_MAX}`, { kind: "TOO_LARGE" });
      }
      checkPathConflict(partition.fields, field);
      yield withValueAtPath(partition.fields, field, partition.next);
      if (shouldYieldAfterDocument(partition.fields)) yield undefined;
      partition.next = next(partition.next);
    }
  }
}

/** Throws if a partition field conflicts with the path of the generated value. */
function checkPathConflict(fields: BsonDocument, path: FieldPath): void {
  let inner: BsonValue | undefined = fields;
  for (const name of path) {
    inner = isDocument(inner) ? inner.get(name) : undefined;
    if (inner === undefined) return;
    if (isArray(inner)) {
      throw mqlError(5733307, "$densify cannot generate fields nested inside arrays");
    }
    if (!isDocument(inner)) {
      throw mqlError(5733308, "$densify cannot overwrite non-object values with objects");
    }
  }
}
