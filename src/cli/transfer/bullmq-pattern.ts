/** Patterns of BullMQ's cron-parser as cron expressions with the same run times. */
const nicknames = new Map([
  ["@secondly", "* * * * * *"],
  ["@minutely", "* * * * *"],
  ["@weekdays", "0 0 * * 1-5"],
  ["@weekends", "0 0 * * 0,6"],
]);
const months = "jan feb mar apr may jun jul aug sep oct nov dec".split(" ");
const weekdays = "sun mon tue wed thu fri sat".split(" ");
const bounds = [[0, 59], [0, 59], [0, 23], [1, 31], [1, 12], [0, 7]] as const;
const [DAY, WEEKDAY] = [3, 5];

/**
 * What is not understood stays as it is, for checkCronRule() to report. Before BullMQ 6, a day or
 * weekday field that lists every value counts as `*`.
 */
export function cronOfPattern(pattern: string, isBefore6: boolean): string {
  if (pattern.startsWith("@")) return nicknames.get(pattern) ?? pattern;
  const given = pattern.trim().split(/\s+/);
  if (given.length > bounds.length) return pattern;
  const words = [...Array<string>(Math.max(0, 5 - given.length)).fill("*"), ...given];
  const fields = words.map((word, place) => {
    const at = place + bounds.length - words.length;
    if (word === "*" || word === "?") return "*";
    const isDay = at === DAY || at === WEEKDAY;
    if (isBefore6 && isDay && /^(?:[*?]\/1|1\/1|1-31|[01]-7)$/.test(word)) {
      if (at === WEEKDAY || !word.endsWith("-7")) return "*";
    }
    return word.split(",").map((part) => partOf(part, at)).join(",");
  });
  return fields.join(" ");
}

function partOf(part: string, at: number): string {
  const [min, max] = bounds[at] ?? [0, 0];
  const numbered = part.toLowerCase().replaceAll(/[a-z]{3}/g, (name) => {
    return String(months.includes(name) ? months.indexOf(name) + 1 : weekdays.indexOf(name));
  });
  const range = /^(\d+)(?:-(\d+))?(?:\/(\d+))?$/.exec(numbered.replace(/[*?]/, `${min}-${max}`));
  if (range === null) return part;
  const [, first, last, stepText] = range;
  if (stepText === undefined) return /^[*?]$/.test(part) ? `${min}-${max}` : part;
  const [from, to, step] = [Number(first), Number(last ?? max), Number(stepText)];
  if (step > to - from && from <= to) return String(from);
  return part.startsWith("*") && at !== WEEKDAY ? part : `${from}-${to}/${step}`;
}
