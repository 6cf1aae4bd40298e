/** Parses the time given to `cronosdb restore --at`. */

const rfc3339 = /^\d{4}-\d\d-\d\d[Tt ]\d\d:\d\d:\d\d(?:\.\d+)?(?:[Zz]|[+-]\d\d:\d\d)$/;
/**
 * Numbers below this limit are Unix seconds (up to the year 5138). Larger numbers are milliseconds.
 */
const secondsMax = 1e11;

/** Returns the time in Unix milliseconds, or undefined if the text is not a valid time. */
export function parseRestoreTime(text: string): number | undefined {
  if (/^\d{1,15}(?:\.\d{1,9})?$/.test(text)) {
    const value = Number(text);
    return Math.floor(value < secondsMax ? value * 1000 : value);
  }
  const time = rfc3339.test(text) ? Date.parse(text.replace(" ", "T")) : Number.NaN;
  if (Number.isNaN(time)) return undefined;
  // Date.parse() accepts the 31st of any month, so check that the day exists.
  const day = text.slice(0, 10);
  return new Date(day).toISOString().startsWith(day) ? time : undefined;
}
