/** Encodes the position at which a page ended as a token: JSON in base64url. */
import { KEY_U48_MAX } from "../../base/key.ts";
import { throwInvalidPageToken } from "../common/page.ts";

export function encodePageToken(position: unknown): string {
  return Buffer.from(JSON.stringify(position)).toString("base64url");
}

/** Decodes a token. Throws INVALID_ARGUMENT if it is malformed or fails the given type guard. */
export function decodePageToken<Place>(
  token: string,
  isPosition: (value: unknown) => value is Place,
): Place {
  let value: unknown;
  try {
    value = JSON.parse(Buffer.from(token, "base64url").toString());
  } catch {
    throwInvalidPageToken(token);
  }
  return isPosition(value) ? value : throwInvalidPageToken(token);
}

/** Returns true if `value` is an array of integers, each between 0 and its entry in `maxima`. */
export function areBoundedIntegers(value: unknown, maxima: readonly number[]): boolean {
  if (!Array.isArray(value) || value.length !== maxima.length) return false;
  return maxima.every((max, at) => {
    const each: unknown = value[at];
    return typeof each === "number" && Number.isInteger(each) && each >= 0 && each <= max;
  });
}

export const pageTokenFieldLimits = {
  time: KEY_U48_MAX - 1,
  group: 2 ** 32 - 1,
  partition: 0xffff,
} as const;
