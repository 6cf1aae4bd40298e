/** The moment that `cronosdb restore --at` names. */

const rfc3339 = /^\d{4}-\d\d-\d\d[Tt ]\d\d:\d\d:\d\d(?:\.\d+)?(?:[Zz]|[+-]\d\d:\d\d)$/;
/** Unix seconds until the year 5138; greater numbers are milliseconds. */
const secondsMax = 1e11;

/** Unix ms; undefined if the text is no time. */
export function restoreTime(text: string): number | undefined {
  if (/^\d{1,15}(?:\.\d{1,9})?$/.test(text)) {
    const value = Number(text);
    return Math.floor(value < secondsMax ? value * 1000 : value);
  }
  const time = rfc3339.test(text) ? Date.parse(text.replace(" ", "T")) : Number.NaN;
  if (Number.isNaN(time)) return undefined;
  // Date.parse() takes the 31st of any month.
  const day = text.slice(0, 10);
  return new Date(day).toISOString().startsWith(day) ? time : undefined;
}
