/** Implements $unwind, which outputs one document for each element of an array. */
import { countCpuWork } from "../../../base/work-meter.ts";
import { ElementCursor } from "../../../bson/read.ts";
import { bsonTypes, isArray, isDocument, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { LARGE_VALUE_BYTES, decodeDocumentInSteps } from "../../large-values.ts";
import { isDecoded } from "../../mql-document.ts";
import type { MqlDocument } from "../../mql-document.ts";
import { mqlError } from "../../mql-error.ts";
import type { PausableIterable } from "../../steps.ts";
import { elementAtPath, parseFieldPath, valueAtPath, withValueAtPath } from "../field-path.ts";
import type { FieldPath } from "../field-path.ts";
import type { Stage } from "../stage.ts";
import { shouldYieldAfterDocument } from "../stage.ts";

interface Unwinding {
  readonly path: FieldPath;
  /** The output field for the element's index (the `includeArrayIndex` option). */
  readonly indexPath: FieldPath | undefined;
  /** Whether to keep documents whose array is missing, null or empty. */
  readonly keepsEmpty: boolean;
}

export function compileUnwind(argument: BsonValue): Stage {
  const unwinding = unwindArgument(argument);
  const [top = ""] = unwinding.path;
  return {
    fields: new Set([top]),
    passes: (field) => field !== top && field !== unwinding.indexPath?.[0],
    run: (documents) => unwound(documents, unwinding),
  };
}

function unwindArgument(argument: BsonValue): Unwinding {
  if (typeof argument === "string") return { ...unwindPath(argument), keepsEmpty: false };
  if (!isDocument(argument)) {
    const found = typeNameOfValue(argument);
    throw mqlError(
      15981,
      `expected either a string or an object as specification for $unwind stage, got ${found}`,
    );
  }
  const options = unwindOptions(argument);
  if (options.path === undefined) throw mqlError(28812, "no path specified to $unwind stage");
  const { indexPath, keepsEmpty } = options;
  return { ...unwindPath(options.path), indexPath, keepsEmpty };
}

function unwindPath(path: string): Pick<Unwinding, "path" | "indexPath"> {
  if (!path.startsWith("$")) {
    throw mqlError(28818, `path option to $unwind stage should be prefixed with a '$': ${path}`);
  }
  return { path: parseFieldPath(path.slice(1)), indexPath: undefined };
}

function unwindOptions(argument: BsonDocument) {
  let path: string | undefined;
  let indexPath: FieldPath | undefined;
  let keepsEmpty = false;
  for (const [name, value] of argument) {
    if (name === "path") {
      if (typeof value !== "string") throw expected(28808, "a string as the path", value);
      path = value;
    } else if (name === "preserveNullAndEmptyArrays") {
      if (typeof value !== "boolean") {
        throw expected(28809, "a boolean for the preserveNullAndEmptyArrays option", value);
      }
      keepsEmpty = value;
    } else if (name === "includeArrayIndex") {
      if (typeof value !== "string" || value === "") {
        throw expected(28810, "a non-empty string for the includeArrayIndex option", value);
      }
      if (value.startsWith("$")) {
        const text = "includeArrayIndex option to $unwind stage should not be prefixed with a '$'";
        throw mqlError(28822, `${text}: ${value}`);
      }
      indexPath = parseFieldPath(value);
    } else throw mqlError(28811, `unrecognized option to $unwind stage: ${name}`);
  }
  return { path, indexPath, keepsEmpty };
}

function expected(code: number, what: string, value: BsonValue) {
  return mqlError(code, `expected ${what} to $unwind stage, got ${typeNameOfValue(value)}`);
}

function* unwound(
  documents: PausableIterable<MqlDocument>,
  unwinding: Unwinding,
): PausableIterable<MqlDocument> {
  for (const given of documents) {
    if (given === undefined || shouldYieldAfterDocument(given)) yield undefined;
    if (given === undefined) continue;
    // A large document is decoded once. Otherwise each result would have to copy all its bytes or
    // scan the whole array.
    const isLarge = !isDecoded(given) && given.length > LARGE_VALUE_BYTES && !isPlain(unwinding);
    for (const each of unwoundOne(
      isLarge ? yield* decodeDocumentInSteps(given) : given,
      unwinding,
    )) {
      yield each;
      if (isDecoded(each)) countCpuWork(2 * each.size);
      if (shouldYieldAfterDocument(each)) yield undefined;
    }
  }
}

function isPlain({ path, indexPath }: Unwinding): boolean {
  return path.length === 1 && indexPath === undefined;
}

function unwoundOne(document: MqlDocument, unwinding: Unwinding): Iterable<MqlDocument> {
  const { path, indexPath, keepsEmpty } = unwinding;
  if (!isDecoded(document) && isPlain(unwinding)) {
    const found = elementAtPath(document, path);
    if (found?.type === bsonTypes.array && hasElements(found)) {
      return unwoundBytes(document, found);
    }
  }
  const value = valueAtPath(document, path);
  if (isArray(value) && value.length > 0) return unwoundValues(document, value, unwinding);
  const isNothing = value === undefined || value === null || isArray(value);
  if (isNothing && !keepsEmpty) return [];
  const kept = isArray(value) ? withValueAtPath(document, path, undefined) : document;
  return [indexPath === undefined ? kept : withValueAtPath(kept, indexPath, null)];
}

const EMPTY_ARRAY_BYTES = 5;

function hasElements({ at, end }: ElementCursor): boolean {
  return end - at > EMPTY_ARRAY_BYTES;
}

function* unwoundValues(
  document: MqlDocument,
  values: readonly BsonValue[],
  { path, indexPath }: Unwinding,
): Iterable<MqlDocument> {
  for (let at = 0; at < values.length; at++) {
    const one = withValueAtPath(document, path, values[at]);
    yield indexPath === undefined ? one : withValueAtPath(one, indexPath, BigInt(at));
  }
}

/** Unwinds a top-level array by copying bytes, without decoding anything. */
function* unwoundBytes(bytes: Buffer, array: ElementCursor): Iterable<MqlDocument> {
  const { nameAt, at, end } = array;
  const elements = new ElementCursor(bytes, at);
  while (elements.next()) {
    const shorter = end - at - (elements.end - elements.at);
    const result = Buffer.allocUnsafe(bytes.length - shorter);
    bytes.copy(result, 0, 0, at);
    const valueEnd = at + bytes.copy(result, at, elements.at, elements.end);
    bytes.copy(result, valueEnd, end);
    result[nameAt - 1] = elements.type;
    result.writeInt32LE(result.length, 0);
    yield result;
  }
}
