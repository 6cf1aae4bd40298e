/** Formats the report of `cronosdb inspect` as text or JSON. */
import { formatSize } from "../../server/config/units.ts";
import type { InspectionReport } from "./inspect-data.ts";

/** Formats the report as text. The last line says whether there are faults. */
export function formatReport(report: InspectionReport): string {
  const { dataDir, log, store, faults, repairable } = report;
  const extent = report.isNode
    ? "in the cluster that this node belongs to"
    : `${log.segments.length} segments, up to record ${log.lastIndex}`;
  const lines = [`Data directory ${dataDir}`, "", `Log: ${extent}`];
  const header = ["first", "last", "records", "size", "puts", "deletes", "ranges", "from", "to"];
  const rows = log.segments.map((each) => [
    String(each.firstIndex),
    String(each.lastIndex),
    String(each.recordCount),
    roundSize(each.bytesWritten),
    String(each.puts),
    String(each.deletes),
    String(each.rangeDeletes),
    formatTime(each.firstTime),
    formatTime(each.lastTime),
  ]);
  if (rows.length > 0) lines.push(...table([header, ...rows]));
  for (const { file, tornTailBytes } of log.segments) {
    if (tornTailBytes === 0) continue;
    lines.push(
      `  torn end: ${tornTailBytes} bytes of ${file}, from a write that was interrupted and never`,
      "  acknowledged; the next start removes them",
    );
  }
  lines.push("");
  if (store === undefined) lines.push("Store: nothing has been flushed yet");
  else {
    const size = roundSize(store.bytes);
    lines.push(`Store: ${store.rows} rows, ${size}, up to record ${store.appliedIndex}`);
    const models = [...store.byFirstByte].map(([byte, count]) => [
      modelName(byte),
      String(count.rows),
      roundSize(count.bytes),
    ]);
    if (models.length > 0) lines.push(...table([["model", "rows", "size"], ...models]));
  }
  lines.push("", ...faults.map((fault) => `FAULT ${fault}`));
  if (repairable > 0) lines.push(`${repairable} faults that \`cronosdb repair\` can repair`);
  else lines.push(faults.length === 0 ? "Every checksum is correct" : `${faults.length} faults`);
  return lines.join("\n");
}

/** Formats the report as a single JSON object. */
export function formatReportAsJson({ store, ...report }: InspectionReport): string {
  const isSound = report.faults.length === 0;
  if (store === undefined) return JSON.stringify({ ...report, isSound });
  const byModel = [...store.byFirstByte].map(([byte, count]) => {
    return { model: modelName(byte), ...count };
  });
  const { file, appliedIndex, rows, bytes, faultCount, faults } = store;
  const statistics = { file, appliedIndex, rows, bytes, faultCount, faults };
  return JSON.stringify({ ...report, store: { ...statistics, byModel }, isSound });
}

/** Returns the name of the model that owns the row keys starting with `byte`. */
function modelName(byte: number): string {
  return modelNames.get(String.fromCharCode(byte)) ?? `0x${byte.toString(16).padStart(2, "0")}`;
}

/** The first letter of the row keys of each model. */
const modelNames = new Map([
  ["A", "users"],
  ["D", "documents"],
  ["E", "events"],
  ["K", "keys"],
  ["L", "limits"],
  ["N", "namespaces"],
  ["O", "logins and audit"],
  ["P", "scripts"],
  ["S", "time series"],
  ["T", "transactions"],
  ["X", "shards"],
  ["Z", "ordered maps"],
]);

function formatTime(ms: number): string {
  return ms === 0 ? "-" : new Date(ms).toISOString();
}

function roundSize(bytes: number): string {
  const unit = [2 ** 30, 2 ** 20, 2 ** 10].find((each) => bytes >= 10 * each) ?? 1;
  return formatSize(Math.round(bytes / unit) * unit);
}

/** Formats rows as right-aligned columns. */
function table(rows: readonly (readonly string[])[]): string[] {
  const columns = Math.max(...rows.map((row) => row.length));
  const widths = Array.from({ length: columns }, (_, at) => {
    return Math.max(...rows.map((row) => (row[at] ?? "").length));
  });
  return rows.map((row) => `  ${row.map((cell, at) => cell.padStart(widths[at] ?? 0)).join("  ")}`);
}
