/** Formats counts, sizes, durations and rates for display. */

/** Formats an integer with narrow no-break spaces as locale-neutral thousands separators. */
export function formatCount(value: number): string {
  return String(Math.round(value)).replaceAll(/\B(?=(?:\d{3})+$)/g, "\u202F");
}

/** Formats a measurement: two significant digits below 10, and otherwise a rounded integer. */
export function formatApproximate(value: number): string {
  return Math.abs(value) >= 10 ? formatCount(value) : String(Number(value.toPrecision(2)));
}

export function plural(value: number, one: string, many = `${one}s`): string {
  return `${formatCount(value)} ${value === 1 ? one : many}`;
}

export function formatBytes(bytes: number): string {
  const power = Math.min(Math.floor(Math.log(Math.max(bytes, 1)) / Math.log(1024)), 4);
  return `${formatApproximate(bytes / 1024 ** power)} ${["B", "KB", "MB", "GB", "TB"][power]}`;
}

const units = [
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["min", 60_000],
  ["s", 1000],
] as const;

/** Formats a duration, for example as "14 min", "1 h 5 min" or "0.4 s". */
export function formatDuration(ms: number): string {
  if (ms < 99.5) return `${formatApproximate(Math.max(ms, 0))} ms`;
  if (ms < 10_000) return `${formatApproximate(ms / 1000)} s`;
  const at = units.findIndex(([, length]) => ms >= length);
  const [[unit, length] = units[3], [small, smallLength] = ["", Infinity]] = units.slice(at);
  const whole = Math.floor(ms / length);
  const rest = Math.floor((ms % length) / smallLength);
  return whole < 10 && rest > 0
    ? `${whole} ${unit} ${rest} ${small}`
    : `${formatCount(whole)} ${unit}`;
}

export function sum(values: readonly (number | undefined)[]): number {
  return values.reduce<number>((total, value = 0) => total + value, 0);
}

const rateUnits = [
  ["s", 1],
  ["min", 60],
  ["h", 3600],
  ["d", 86_400],
] as const;

/** Returns the shortest time unit in which the rate is at least 1, with its length in seconds. */
export function rateUnit(perSecond: number): readonly [name: string, seconds: number] {
  return rateUnits.find(([, seconds]) => perSecond * seconds >= 0.995) ?? rateUnits[3];
}

/** Formats a rate, for example as "12/s" or "3/min". */
export function formatRate(perSecond: number): string {
  const [name, seconds] = perSecond === 0 ? rateUnits[0] : rateUnit(perSecond);
  return `${formatApproximate(perSecond * seconds)}/${name}`;
}

/** Formats a chart value with six significant digits, or all integer digits if there are more. */
export function formatChartValue(value: number): string {
  const magnitude = Math.abs(value);
  if (magnitude >= 1e5 && magnitude <= Number.MAX_SAFE_INTEGER) return formatCount(value);
  const rounded = Number(value.toPrecision(6));
  if (magnitude >= 1e5) return rounded.toExponential();
  const [whole = "", fraction] = String(rounded).split(".");
  if (magnitude < 1000) return String(rounded);
  return formatCount(Number(whole)) + (fraction === undefined ? "" : `.${fraction}`);
}

/** Formats evenly spaced axis values with a common unit and enough digits to distinguish them. */
export function scaleLabels(values: readonly number[]): string[] {
  const most = Math.max(...values.map(Math.abs));
  const step = Math.abs((values[1] ?? 0) - (values[0] ?? 0)) || most;
  const powerOf = (value: number): number => Math.floor(Math.log10(value) + 1e-6);
  // One more digit for steps such as 2.5.
  const digits = Math.min(powerOf(most) - powerOf(step) + 2, 15);
  // 1.000025M is harder to read than 1000025.
  const isPlain = most < 10_000 || (digits > 5 && most < 1e15);
  const thousands = isPlain ? 0 : Math.floor(powerOf(most) / 3);
  const suffix = most < 1e-4 ? undefined : ["", "k", "M", "G", "T"][thousands];
  return values.map((value) => {
    if (Math.abs(value) <= step / 1000) return "0";
    if (suffix === undefined) return Number(value.toPrecision(digits)).toExponential();
    return Number((value / 1000 ** thousands).toPrecision(digits)) + suffix;
  });
}
