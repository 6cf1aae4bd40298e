/**
 * Runs the long and the memory-limited workloads. --only NAME, --scale 0.1
 *
 * Each row is in support/soak-<name>.ts, and returns the figures that are printed here.
 */
import { parseArgs } from "node:util";
import { formatMeasurement } from "./support/figures.ts";
import type { Measurements } from "./support/figures.ts";
import { soakCache } from "./support/soak-cache.ts";
import { soakCompact } from "./support/soak-compact.ts";
import { soakExpiry } from "./support/soak-expiry.ts";
import { soakLarge } from "./support/soak-large.ts";
import { soakMemory } from "./support/soak-memory.ts";
import { soakYear } from "./support/soak-year.ts";

const rows: Readonly<Record<string, (options: { scale: number }) => Promise<Measurements>>> = {
  year: soakYear,
  memory: soakMemory,
  large: soakLarge,
  expiry: soakExpiry,
  compact: soakCompact,
  cache: soakCache,
};

/** Formats the figures of one row, each on a line of its own. */
export function formatSoak(name: string, figures: Measurements): string {
  const lines = Object.entries(figures).map(([figure, value]) => {
    return `  ${figure.padEnd(32)} ${formatMeasurement(value)}\n`;
  });
  return `${name}\n${lines.join("")}`;
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: { only: { type: "string" }, scale: { type: "string", default: "1" } },
  });
  const names = values.only?.split(",") ?? Object.keys(rows);
  for (const name of names) {
    const row = rows[name];
    if (row === undefined) {
      throw new Error(`Row ${name} is unknown: expected one of ${Object.keys(rows).join(", ")}`);
    }
    process.stdout.write(formatSoak(name, await row({ scale: Number(values.scale) })));
  }
}

if (import.meta.filename === process.argv[1]) await main();
