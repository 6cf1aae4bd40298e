/**
 * Parses the _id of a document from a URL path:
 *
 *   65f0c0ffee0ddba11c0ffee5    24 hexadecimal digits: an ObjectId
 *   5, -3, 2.5                  a number
 *   "5"                         a string in quotes (%225%22): always a string
 *   {"$date": "2024-01-31"}     any other value, as extended JSON, percent-encoded
 *   order-7                     everything else: a string
 *
 * JSON documents often store an ObjectId as a string, so 24 hexadecimal digits fall back to the
 * string if no document has the ObjectId. Numbers have no such fallback, because 1 and "1" may well
 * be different documents.
 */
import { parseExtendedJson } from "../../../bson/extended-json.ts";
import { ObjectId } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";

const objectIdPattern = /^[\da-f]{24}$/i;
const numberPattern = /^-?\d+(?:\.\d+)?(?:e[+-]?\d+)?$/i;

/**
 * Returns the _id and, for an ObjectId, the string to fall back to. Throws INVALID_ARGUMENT if
 * `text` starts like JSON but is malformed.
 */
export function parseIdCandidates(text: string): readonly [BsonValue, string?] {
  if (objectIdPattern.test(text)) return [new ObjectId(text.toLowerCase()), text];
  if (/^["{[]/.test(text)) return [parseExtendedJson(text, { what: "path.id" })];
  // JSON numbers have no leading zeros, so 007 is a string.
  const isNumber = numberPattern.test(text) && !/^-?0\d/.test(text);
  return [isNumber ? parseExtendedJson(text, { what: "path.id" }) : text];
}
