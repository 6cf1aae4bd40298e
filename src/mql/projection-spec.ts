/**
 * Parses the projections of find, such as {a: 1, "b.c": {$slice: 2}}. All fields together determine
 * whether it is an inclusion or an exclusion.
 */
import { isArray, isDocument, isNumeric, typeNameOfValue } from "../bson/types.ts";
import type { BsonDocument, BsonValue } from "../bson/types.ts";
import { toDouble } from "../bson/arithmetic.ts";
import { isTruthy } from "./filter/parse-conditions.ts";
import { mqlError } from "./mql-error.ts";
import { isOperatorName, parseFieldPath } from "./pipeline/field-path.ts";
import type { FieldPath } from "./pipeline/field-path.ts";
import { formatFieldForError } from "./format-value-for-error.ts";

/** The arguments of $slice. Negative numbers count from the end of the array. */
export interface SliceSpec {
  readonly skip: number | undefined;
  readonly limit: number;
}

export type ProjectionEntry =
  | { readonly kind: "flag"; readonly path: FieldPath; readonly isIncluded: boolean }
  | {
      readonly kind: "expression";
      readonly path: FieldPath;
      readonly expression: BsonValue;
      /** The reason why a $slice expression is not valid as the $slice operator of find. */
      readonly noSlice?: string | undefined;
    }
  | { readonly kind: "meta"; readonly path: FieldPath; readonly name: BsonValue }
  | { readonly kind: "slice"; readonly path: FieldPath; readonly slice: SliceSpec }
  | { readonly kind: "element"; readonly path: FieldPath; readonly filter: BsonDocument }
  /** The positional operator, which keeps the matched element of the first array on the path. */
  | { readonly kind: "position"; readonly path: FieldPath };

export interface ProjectionSpec {
  readonly type: "inclusion" | "exclusion";
  readonly parts: readonly ProjectionEntry[];
}

export function parseProjection(spec: BsonDocument): ProjectionSpec {
  const parser = new ProjectionParser();
  for (const [name, value] of spec) parser.add([], name, value);
  return parser.finish();
}

const isPositional = /\.\$(?:\.|$)/;

class ProjectionParser {
  readonly #parts: ProjectionEntry[] = [];
  #type: ProjectionSpec["type"] | undefined;
  /** The paths seen so far and their prefixes, which are used to detect collisions. */
  readonly #ends = new Set<string>();
  readonly #beginnings = new Set<string>();

  /** `parent` is the path of the document that the field is in. */
  add(parent: FieldPath, name: string, value: BsonValue): void {
    if (isPositional.test(name)) {
      this.#addPosition(parent, name, value);
      return;
    }
    const path = [...parent, ...parseFieldPath(name)];
    if (isDocument(value)) this.#addDocument(path, value);
    else if (typeof value === "boolean" || isNumeric(value)) {
      this.#addFlag(path, name, isTruthy(value));
    } else {
      if (this.#type === "exclusion") {
        const shown = formatFieldForError(name, value);
        throw mqlError(31310, `Cannot use an expression ${shown} in an exclusion projection`);
      }
      this.#type = "inclusion";
      this.#push({ kind: "expression", path, expression: value });
    }
  }

  finish(): ProjectionSpec {
    return { type: this.#type ?? this.#defaultType(), parts: this.#parts };
  }

  /** Determines the type of a projection that contains only _id and operators. */
  #defaultType(): ProjectionSpec["type"] {
    const kinds = new Set(this.#parts.map(({ kind }) => kind));
    const id = this.#parts.find((part) => part.kind === "flag");
    const isIdIncluded = id?.kind === "flag" && id.isIncluded;
    if (kinds.has("element") && !kinds.has("slice")) return "inclusion";
    return isIdIncluded ? "inclusion" : "exclusion";
  }

  #push(part: ProjectionEntry): void {
    const { path } = part;
    const full = path.join(".");
    for (let length = 1; length < path.length; length++) {
      const beginning = path.slice(0, length).join(".");
      if (this.#ends.has(beginning)) {
        const rest = path.slice(length).join(".");
        throw mqlError(31249, `Path collision at ${full} remaining portion ${rest}`);
      }
      this.#beginnings.add(beginning);
    }
    if (this.#ends.has(full) || this.#beginnings.has(full)) {
      throw mqlError(31250, `Path collision at ${full}`);
    }
    this.#ends.add(full);
    this.#parts.push(part);
  }

  #addFlag(path: FieldPath, name: string, isIncluded: boolean): void {
    this.#push({ kind: "flag", path, isIncluded });
    if (path.length === 1 && name === "_id") return;
    const type = isIncluded ? "inclusion" : "exclusion";
    if (this.#type !== undefined && this.#type !== type) {
      const code = isIncluded ? 31253 : 31254;
      throw mqlError(code, `Cannot do ${type} on field ${name} in ${this.#type} projection`);
    }
    this.#type = type;
  }

  #addPosition(parent: FieldPath, name: string, value: BsonValue): void {
    if (isDocument(value)) {
      const text = "positional projection cannot be used with an expression or sub object";
      throw mqlError(31271, text);
    }
    if (typeof value !== "boolean" && !isNumeric(value)) {
      throw mqlError(31308, "positional projection cannot be used with a literal");
    }
    if (!isTruthy(value)) {
      throw mqlError(31395, "positional projection cannot be used with exclusion");
    }
    if (name.includes(".$.")) throw mqlError(31394, middleOfPath);
    if (this.#parts.some(({ kind }) => kind === "position")) {
      const text = "Cannot specify more than one positional projection per query.";
      throw mqlError(31276, text);
    }
    if (this.#parts.some(({ kind }) => kind === "element")) throw positionWithElement(31256);
    if (this.#type === "exclusion") {
      throw mqlError(31253, `Cannot do inclusion on field ${name} in exclusion projection`);
    }
    this.#type = "inclusion";
    this.#push({ kind: "position", path: [...parent, ...parseFieldPath(name.slice(0, -2))] });
  }

  /** Parses a document value, which is either an operator or a nested projection. */
  #addDocument(path: FieldPath, value: BsonDocument): void {
    const [[operator, argument] = [undefined, null]] = value;
    if (operator === undefined) {
      const text = "An empty sub-projection is not a valid value. Found empty object at path";
      throw mqlError(51270, text);
    }
    if (value.size > 1 || !isOperatorName(operator)) {
      for (const [name, each] of value) this.add(path, name, each);
      return;
    }
    const slice = operator === "$slice" ? parseSlice(argument) : undefined;
    if (typeof slice === "object") this.#push({ kind: "slice", path, slice });
    else if (operator === "$elemMatch") this.#addElement(path, argument);
    else if (operator === "$meta") this.#push({ kind: "meta", path, name: argument });
    else {
      if (this.#type === "exclusion") {
        const text = "Cannot use expression other than $meta in exclusion projection";
        throw mqlError(31252, text);
      }
      this.#type = "inclusion";
      this.#push({ kind: "expression", path, expression: value, noSlice: slice });
    }
  }

  #addElement(path: FieldPath, argument: BsonValue): void {
    if (!isDocument(argument)) {
      const found = typeNameOfValue(argument);
      const text = `elemMatch: Invalid argument, object required, but got ${found}`;
      throw mqlError(31274, text);
    }
    if (this.#parts.some(({ kind }) => kind === "position")) throw positionWithElement(31255);
    if (path.length > 1) {
      throw mqlError(31275, "Cannot use $elemMatch projection on a nested field.");
    }
    const filter = new Map([[path[0] as string, new Map([["$elemMatch", argument]])]]);
    this.#push({ kind: "element", path, filter });
  }
}

/** MongoDB's message, verbatim, including its missing space. */
const middleOfPath =
  "As of 4.4, it's illegal to specify positional operator in the middle of a path." +
  "Positional projection may only be used at the end, for example: a.b.$. " +
  "If the query previously used a form like a.b.$.d, remove the parts following the '$' " +
  "and the results will be equivalent.";

function positionWithElement(code: number): Error {
  return mqlError(code, "Cannot specify positional operator and $elemMatch.");
}

/**
 * Parses find's $slice. If the argument is invalid, returns the reason, and the caller tries the
 * $slice expression instead.
 */
function parseSlice(argument: BsonValue): SliceSpec | string {
  if (isNumeric(argument)) return { skip: undefined, limit: wholePart(argument) };
  if (!isArray(argument)) {
    return "Location31273: $slice only supports numbers and [skip, limit] arrays";
  }
  const [skip, limit] = argument;
  if (argument.length !== 2) {
    return "Location31272: $slice array argument should be of form [skip, limit]";
  }
  if (!isNumeric(skip)) {
    const found = typeNameOfValue(skip);
    return `Location31257: $slice expects the skip argument to be a number, got ${found}`;
  }
  if (!isNumeric(limit)) {
    const found = typeNameOfValue(limit);
    return `Location31258: $slice expects the limit argument to be a number, got ${found}`;
  }
  if (toDouble(limit) >= 1) return { skip: wholePart(skip), limit: wholePart(limit) };
  return `Location31259: $slice limit must be positive, got ${wholePart(limit)}`;
}

/** Truncates a number and clamps it to the int32 range. NaN becomes 0. */
function wholePart(value: Parameters<typeof toDouble>[0]): number {
  const whole = Math.trunc(toDouble(value)) || 0;
  return Math.min(0x7fffffff, Math.max(-0x80000000, whole));
}
