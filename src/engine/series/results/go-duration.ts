/** Formats durations as Go does, because InfluxDB 1.x clients parse that format. */
import { SECOND_NS } from "../../../models/series/catalog/series-time.ts";

/** Formats a duration, for example as "168h0m0s", "1m3.5s", "12ms", "37µs" or "0s". */
export function formatGoDuration(ns: bigint): string {
  if (ns < 0n) return `-${formatGoDuration(-ns)}`;
  if (ns === 0n) return "0s";
  if (ns < 1000n) return `${ns}ns`;
  if (ns < 1_000_000n) return `${decimal(ns, 3)}µs`;
  if (ns < SECOND_NS) return `${decimal(ns, 6)}ms`;
  const minutes = ns / (60n * SECOND_NS);
  const seconds = `${decimal(ns % (60n * SECOND_NS), 9)}s`;
  if (minutes === 0n) return seconds;
  return minutes < 60n ? `${minutes}m${seconds}` : `${minutes / 60n}h${minutes % 60n}m${seconds}`;
}

/** Like formatGoDuration(), but truncated to whole seconds, milliseconds or microseconds. */
export function formatShortGoDuration(ns: bigint): string {
  const unit = [SECOND_NS, 1_000_000n, 1000n].find((each) => ns >= each) ?? 1n;
  return formatGoDuration(ns - (ns % unit));
}

/** Formats `value` / 10^digits without trailing zeros. */
function decimal(value: bigint, digits: number): string {
  const size = 10n ** BigInt(digits);
  const fraction = String(value % size)
    .padStart(digits, "0")
    .replace(/0+$/, "");
  return fraction === "" ? String(value / size) : `${value / size}.${fraction}`;
}
