/**
 * Stored documents as the server prints them, in canonical Extended JSON. That format has no escape
 * for a stored object that looks like one of its types, such as {"$date": "x"}.
 */
import { printExtendedJson } from "../../bson/extended-json.ts";
import { JsonParser, MeaningError } from "../../bson/json-parser.ts";
import { typedValue } from "../../bson/typed-json.ts";
import { isDocument } from "../../bson/types.ts";
import type { BsonDocument } from "../../bson/types.ts";

/** Objects that are invalid as a type remain objects. */
export function parseStored(line: string): BsonDocument {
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

/** Whether an import would refuse the line, or read one of its objects as another value. */
export function isMisread(line: string): boolean {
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
      return typedValue(object, false);
    } catch (error) {
      if (!(error instanceof MeaningError)) throw error;
      isValid = false;
      return object;
    }
  }).parse();
  // The document itself may look like a type.
  return isDocument(value) ? { document: value, isValid } : { document: last, isValid: false };
}
