/** Numbers as people read them. */

/** In groups of three, with a space that is the same in every language and does not break. */
export function count(value: number): string {
  return String(Math.round(value)).replaceAll(/\B(?=(?:\d{3})+$)/g, "\u202F");
}

/** Two digits are enough of what is measured. */
export function about(value: number): string {
  return Math.abs(value) >= 10 ? count(value) : String(Number(value.toPrecision(2)));
}

export function plural(value: number, one: string, many = `${one}s`): string {
  return `${count(value)} ${value === 1 ? one : many}`;
}

export function size(bytes: number): string {
  const power = Math.min(Math.floor(Math.log(Math.max(bytes, 1)) / Math.log(1024)), 4);
  return `${about(bytes / 1024 ** power)} ${["B", "KB", "MB", "GB", "TB"][power]}`;
}

const units = [
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["min", 60_000],
  ["s", 1000],
] as const;

/** "14 min", "1 h 5 min", "0.4 s". */
export function duration(ms: number): string {
  if (ms < 99.5) return `${about(Math.max(ms, 0))} ms`;
  if (ms < 10_000) return `${about(ms / 1000)} s`;
  const at = units.findIndex(([, length]) => ms >= length);
  const [[unit, length] = units[3], [small, smallLength] = ["", Infinity]] = units.slice(at);
  const [whole, rest] = [Math.floor(ms / length), Math.floor((ms % length) / smallLength)];
  return whole < 10 && rest > 0 ? `${whole} ${unit} ${rest} ${small}` : `${count(whole)} ${unit}`;
}

export function sum(values: readonly (number | undefined)[]): number {
  return values.reduce<number>((total, value = 0) => total + value, 0);
}
