/**
 * Formats a series key: the measurement and tags of a line. Line protocol escapes cannot express
 * every name, such as one with a newline or a trailing backslash. Such a key is percent-encoded: it
 * starts with `,%`, which is a syntax error in InfluxDB, and uses %00 to %7F for ASCII characters:
 *
 *   ,%disk,path=C:%5C used=1
 */

export const percentEncodedKeyPrefix = ",%";

type Tags = readonly (readonly [key: string, value: string])[];

const unusual = /[\\\n\r\0]/;

/** Formats a series key. Names must not be empty, and tags with an empty value are omitted. */
export function formatSeriesKey(measurement: string, tags: Tags): string {
  const isEncoded = needsEncoding(measurement, tags);
  let key = isEncoded
    ? percentEncodedKeyPrefix + encoded(measurement)
    : escaped(measurement, /[, ]/g);
  for (const [name, value] of tags) {
    if (value === "") continue;
    key += isEncoded
      ? `,${encoded(name)}=${encoded(value)}`
      : `,${escaped(name, /[,= ]/g)}=${escaped(value, /[,= ]/g)}`;
  }
  return key;
}

/** Decodes a percent-encoded name. It works on both ordinary and binary strings. */
export function percentDecodeName(name: string): string {
  return name.replaceAll(/%[0-7][\dA-F]/gi, (code) => {
    return String.fromCharCode(Number.parseInt(code.slice(1), 16));
  });
}

function needsEncoding(measurement: string, tags: Tags): boolean {
  // Percent-encode a measurement name that would otherwise be parsed as a comment, or lose its
  // first character or a backslash.
  if (/^[#\t\ufeff]|\\["=]/.test(measurement)) return true;
  const isUnusual = ([name, value]: Tags[number]): boolean => {
    return unusual.test(name) || unusual.test(value);
  };
  if (!unusual.test(measurement) && !tags.some(isUnusual)) return false;
  const names = [measurement, ...tags.flat()];
  const has = (pattern: RegExp): boolean => names.some((name) => pattern.test(name));
  // After a backslash and a space, endOfLine() would mistake the key's delimiters for those of
  // fields.
  return has(/[\n\r\0]|\\$/) || (has(/\\ /) && (tags.length > 0 || has(/[,="]/)));
}

/** Escapes special characters. Few names have any, and a search is much faster than a replace. */
function escaped(name: string, special: RegExp): string {
  return name.search(special) < 0 ? name : name.replaceAll(special, "\\$&");
}

function encoded(name: string): string {
  return name.replaceAll(/[%\\,=" \t\n\r\0]/g, (char) => {
    return `%${char.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`;
  });
}
