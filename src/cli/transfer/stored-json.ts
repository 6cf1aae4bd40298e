/**
 * Parses the canonical Extended JSON in which the server returns documents. That format has no
 * escape for a stored object that looks like a type wrapper, such as {"$date": "x"}.
 */
import { printExtendedJson } from "../../bson/extended-json.ts";
import { JsonParser, ExtendedJsonTypeError } from "../../bson/json-parser.ts";
import { readExtendedJsonType } from "../../bson/typed-json.ts";
import { isDocument } from "../../bson/types.ts";
import type { BsonDocument } from "../../bson/types.ts";

/** Parses a document. An object that is not a valid type wrapper is kept as an ordinary object. */
export function parseStoredDocument(line: string): BsonDocument {
  return parse(line).document;
}

const commonTypes = [
  String.raw`oid":"[\da-f]{24}"`,
  String.raw`numberInt":"-?\d{1,9}"`,
  String.raw`numberLong":"-?\d{1,18}"`,
  String.raw`numberDouble":"-?\d+\.\d+"`,
  String.raw`date":\{"\$numberLong":"-?\d{1,15}"\}`,
];
const rareType = new RegExp(String.raw`\{"\$(?!(?:${commonTypes.join("|")})\})`);

/**
 * Returns true if an import would reject the line, or would read one of its objects as a different
 * value.
 */
export function isAmbiguousExtendedJson(line: string): boolean {
  if (!rareType.test(line)) return false;
  const { document, isValid } = parse(line);
  return !isValid || printExtendedJson(document, { isCanonical: true }) !== line;
}

function parse(line: string): { readonly document: BsonDocument; readonly isValid: boolean } {
  let isValid = true;
  let last: BsonDocument = new Map();
  const value = new JsonParser(line, { what: "Document" }, (object) => {
    last = object;
    try {
      return readExtendedJsonType(object, false);
    } catch (error) {
      if (!(error instanceof ExtendedJsonTypeError)) throw error;
      isValid = false;
      return object;
    }
  }).parse();
  // If the whole document was parsed as a type wrapper, return the object as it was written.
  return isDocument(value) ? { document: value, isValid } : { document: last, isValid: false };
}
