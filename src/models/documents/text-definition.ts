/**
 * Validates text index definitions and normalizes them to MongoDB's stored form, in which the text
 * fields move to `weights` and { _fts: "text", _ftsx: 1 } replaces them in the key pattern.
 */
import { toDouble } from "../../bson/arithmetic.ts";
import { isDocument, isNumeric, typeNameOfValue } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { isTextSearchLanguage } from "../../mql/filter/text/words.ts";
import { mqlError } from "../../mql/mql-error.ts";
import { formatValueForError } from "../../mql/format-value-for-error.ts";

interface Definition {
  readonly key: BsonDocument;
  readonly others: BsonDocument | undefined;
}

/** The exclusive upper bound of a field weight. */
const WEIGHT_MAX = 100_000;

export function isTextKeyPattern(key: BsonDocument): boolean {
  return [...key.values()].includes("text");
}

/** Normalizes a text or 2dsphere index definition for storage. Other definitions are unchanged. */
export function normalizeIndexDefinition({ key, others }: Definition): Definition {
  if (!isTextKeyPattern(key)) return { key, others: withGeoVersion(key, others) };
  const stored = new Map<string, BsonValue>();
  const weights = new Map(textWeightsOf(others));
  for (const [path, kind] of key) {
    if (kind !== "text") stored.set(path, kind);
    else {
      stored.set("_fts", "text").set("_ftsx", 1);
      if (path !== "_fts" && !weights.has(path)) weights.set(path, 1);
    }
  }
  const sorted = [...weights].toSorted(([a], [b]) => (a < b ? -1 : 1));
  const options: BsonDocument = new Map<string, BsonValue>([
    ["weights", new Map(sorted)],
    ["default_language", others?.get("default_language") ?? "english"],
    ["language_override", others?.get("language_override") ?? "language"],
    ["textIndexVersion", others?.get("textIndexVersion") ?? 3],
  ]);
  const rest = [...(others ?? [])].filter(([name]) => !options.has(name));
  return { key: stored, others: new Map([...options, ...rest]) };
}

function withGeoVersion(
  key: BsonDocument,
  others: BsonDocument | undefined,
): BsonDocument | undefined {
  const version = "2dsphereIndexVersion";
  if (![...key.values()].includes("2dsphere") || others?.has(version) === true) return others;
  return new Map([...(others ?? []), [version, 3]]);
}

/** Returns the `weights` option as a map from paths to integers. */
export function textWeightsOf(others: BsonDocument | undefined): BsonDocument {
  const weights = others?.get("weights");
  if (typeof weights === "string") return new Map([[weights, 1]]);
  if (!isDocument(weights)) return new Map();
  return new Map(
    Array.from(weights, ([path, weight]) => {
      return [path, isNumeric(weight) ? Math.trunc(toDouble(weight)) : 1];
    }),
  );
}

function refuse(text: string): Error {
  return mqlError("CannotCreateIndex", text);
}

const optionTypes: Readonly<Record<string, string>> = {
  default_language: "a string",
  language_override: "a string",
};

/** Throws if MongoDB would reject the text index definition. */
export function checkTextIndex({ key, others }: Definition): void {
  const textPositions = [...key.values()].flatMap((kind, at) => (kind === "text" ? [at] : []));
  if ((textPositions.at(-1) as number) - (textPositions[0] as number) >= textPositions.length) {
    throw refuse("'text' fields in index must all be adjacent");
  }
  for (const [name, expected] of Object.entries(optionTypes)) {
    const value = others?.get(name);
    if (value === undefined || typeof value === "string") continue;
    const text = `The field '${name}' must be ${expected}, but got ${typeNameOfValue(value)}`;
    throw mqlError("TypeMismatch", text);
  }
  checkWeights(others?.get("weights"), key.has("_fts"));
  const options = normalizeIndexDefinition({ key, others }).others as BsonDocument;
  if (!isTextSearchLanguage(String(options.get("default_language")))) {
    throw refuse("default_language is not valid");
  }
  const field = String(options.get("language_override"));
  if (field === "" || field.startsWith("$")) throw refuse("language_override is not valid");
  const version = options.get("textIndexVersion") as BsonValue;
  if (isNumeric(version) && [1, 2, 3].includes(toDouble(version))) return;
  throw refuse(`bad textIndexVersion: ${formatValueForError(version)}`);
}

function checkWeights(weights: BsonValue | undefined, isNeeded: boolean): void {
  if (typeof weights === "string") return;
  if (weights !== undefined && !isDocument(weights)) {
    const text = `The field 'weights' must be an object, but got ${typeNameOfValue(weights)}`;
    throw mqlError("TypeMismatch", text);
  }
  if (isNeeded && (weights === undefined || weights.size === 0)) {
    throw refuse("text index option 'weights' must specify fields or the wildcard");
  }
  for (const [path, weight] of weights ?? []) {
    if (!isNumeric(weight)) throw refuse("weight for text index needs numeric type");
    const number = toDouble(weight);
    if (!(number > 0 && number < WEIGHT_MAX)) {
      const text = `text index weight must be in the exclusive interval (0,${WEIGHT_MAX})`;
      throw refuse(`${text} but found: ${formatValueForError(weight)}`);
    }
    if (path !== "$**" && path.split(".").some((name) => name.startsWith("$"))) {
      throw refuse("weight cannot have path component with $ prefix");
    }
  }
}
