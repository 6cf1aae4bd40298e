/**
 * Explains why a document does not match a filter, both as a structured document and as a short
 * message.
 */
import { isArray, isDocument } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { formatValueForError } from "../../format-value-for-error.ts";
import { encodeAnyDocumentInSteps, runGeneratorInterruptibly } from "../../large-values.ts";
import { shouldYieldAfter } from "../../pauses.ts";
import type { Pausable } from "../../steps.ts";
import { compileExplainableClause } from "./clause-reasons.ts";
import type { ExplainableClause } from "./clause-reasons.ts";
import type { QueryContext } from "../../query-context.ts";

export interface MismatchExplanation {
  /** The structured explanation, in the format of MongoDB's `errInfo.details`. */
  readonly details: BsonDocument;
  /** A short message, such as "age is 5: comparison failed for { minimum: 18 }". */
  readonly text: string;
}

/** Explanations larger than this omit the tested values, as in MongoDB. */
const REASON_BYTES_MAX = 1024 * 1024;

/** The cost of copying a field of a reason, in `cpuWorkMeter` units. */
const FIELD_WORK = 5;

const clauses = new WeakMap<BsonDocument, ExplainableClause>();

/** The caller must already know that the document does not match. A filter keeps its context. */
export function explainMismatch(
  filter: BsonDocument,
  document: Buffer,
  { now, collation }: Pick<QueryContext, "now" | "collation"> = { now: 0 },
): MismatchExplanation {
  const context = { now, collation, isKnownValid: true };
  const clause = clauses.get(filter) ?? compileExplainableClause(filter, context);
  clauses.set(filter, clause);
  const details = clause.reason(document, false);
  return { details: runGeneratorInterruptibly(withinLimit(details)), text: textOf(details, "") };
}

function* withinLimit(details: BsonDocument): Pausable<BsonDocument> {
  const { length } = yield* encodeAnyDocumentInSteps(details);
  return length > REASON_BYTES_MAX ? yield* withoutValues(details) : details;
}

const valueFields = new Set([
  "specifiedAs",
  "consideredValue",
  "consideredValues",
  "duplicatedValue",
  "additionalItems",
  "expressionResult",
]);

function* withoutValues(details: BsonDocument): Pausable<BsonDocument> {
  const kept = new Map<string, BsonValue>();
  for (const [name, value] of details) {
    if (valueFields.has(name)) continue;
    if (isArray(value) && value.every(isDocument)) {
      const reasons: BsonDocument[] = [];
      for (const reason of value) reasons.push(yield* withoutValues(reason));
      kept.set(name, reasons);
    } else kept.set(name, isDocument(value) ? yield* withoutValues(value) : value);
  }
  if (shouldYieldAfter(FIELD_WORK * details.size)) yield;
  return kept;
}

/** The fields of a reason that contain nested reasons. */
const innerFields = [
  "details",
  "clausesNotSatisfied",
  "clausesSatisfied",
  "schemaRulesNotSatisfied",
  "propertiesNotSatisfied",
  "schemasNotSatisfied",
  "failingDependencies",
];

/** Formats the first reason that has no nested reasons. */
function textOf(details: BsonDocument, parentPath: string): string {
  const name = details.get("propertyName") ?? details.get("failingProperty");
  const path = joined(parentPath, name ?? details.get("itemIndex"));
  for (const field of innerFields) {
    const inner = details.get(field);
    const first = isArray(inner) ? inner[0] : inner;
    if (isDocument(first)) return textOf(first, path);
  }
  return reasonText(details, path);
}

function joined(parentPath: string, name: BsonValue | undefined): string {
  if (typeof name !== "string" && typeof name !== "number") return parentPath;
  return parentPath === "" ? String(name) : `${parentPath}.${name}`;
}

function reasonText(details: BsonDocument, parentPath: string): string {
  const missing = details.get("missingProperties");
  if (isArray(missing)) return `${joined(parentPath, missing[0])} is missing`;
  const additional = details.get("additionalProperties");
  if (isArray(additional)) return `${joined(parentPath, additional[0])} is not allowed`;
  const reason = String(details.get("reason") ?? details.get("operatorName"));
  const specified = details.get("specifiedAs");
  if (!isDocument(specified)) return parentPath === "" ? reason : `${parentPath}: ${reason}`;
  const value = details.get("consideredValue") ?? details.get("consideredValues");
  const [path = ""] = specified.keys();
  const own = parentPath === "" && !path.startsWith("$") && !isKeyword(details) ? path : parentPath;
  const subject =
    own === "" || value === undefined ? own : `${own} is ${formatValueForError(value)}`;
  return `${subject === "" ? "" : `${subject}: `}${reason} for ${formatValueForError(specified)}`;
}

/** Returns whether a reason comes from a schema keyword, whose `specifiedAs` has no path. */
function isKeyword(details: BsonDocument): boolean {
  return !String(details.get("operatorName")).startsWith("$");
}
