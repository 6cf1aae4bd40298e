/**
 * Formats a Redis reply in each output format. The table format uses numbered lists, as redis-cli
 * does. CSV and raw output have one row per list item or map entry.
 */
import { isUtf8 } from "node:buffer";
import type { JsonReply } from "../../protocols/resp/json-reply.ts";
import { csvCell } from "./csv-cell.ts";
import {
  escapeBytes,
  toTerminalSafeJson,
  escapeTerminalLine,
  tsvCell,
  escapeFormula,
} from "./safe-text.ts";
import type { OutputFormat } from "./formats.ts";
import { displayWidth } from "./text-width.ts";

type ReplyMap = Readonly<Record<string, JsonReply>>;

export function formatReplyLines(reply: JsonReply, format: OutputFormat): string[] {
  if (format === "json") return [toTerminalSafeJson(reply)];
  if (typeof reply === "string" && reply.includes("\n") && format !== "csv") {
    // Print multi-line text, such as the reply to INFO, line by line.
    const lines = reply.replace(/\r?\n$/, "").split(/\r?\n/);
    return lines.map(format === "raw" ? tsvCell : escapeTerminalLine);
  }
  if (format === "table") return shownLines(reply);
  return rowsOf(reply).map((row) => rowLine(row, format));
}

/** Formats a subscription message as a single line. */
export function formatPushMessage(push: JsonReply, format: OutputFormat): string {
  return format === "json"
    ? toTerminalSafeJson(push)
    : rowLine(Array.isArray(push) ? push : [push], format);
}

function rowLine(row: readonly JsonReply[], format: OutputFormat): string {
  const cells = row.map((value) => {
    const bytes = bytesIn(value);
    if (bytes !== undefined) return format === "csv" ? csvCell(bytes) : escapeFormula(bytes);
    if (typeof value !== "string" && (typeof value !== "object" || value === null)) {
      return String(value ?? "");
    }
    const text = typeof value === "string" ? value : toTerminalSafeJson(value);
    return format === "table"
      ? escapeTerminalLine(text)
      : format === "csv"
        ? csvCell(text)
        : tsvCell(text);
  });
  return cells.join(format === "table" ? "  " : format === "csv" ? "," : "\t");
}

function rowsOf(reply: JsonReply): (readonly JsonReply[])[] {
  if (isList(reply)) return reply.map((item) => (isList(item) ? item : [item]));
  return isMap(reply) ? Object.entries(reply) : [[reply]];
}

function shownLines(reply: JsonReply): string[] {
  if (isList(reply)) {
    const digits = String(reply.length).length;
    const items = reply.map((item, at) => [`${String(at + 1).padStart(digits)})`, item] as const);
    return items.length === 0 ? ["(empty list)"] : labelled(items, " ");
  }
  if (isMap(reply)) {
    const items = Object.entries(reply).map(
      ([name, item]) => [escapeTerminalLine(name), item] as const,
    );
    return items.length === 0 ? ["(empty map)"] : labelled(items, "  ");
  }
  if (reply === null) return ["(nil)"];
  if (typeof reply === "string") return [reply === "" ? '""' : escapeTerminalLine(reply)];
  if (typeof reply === "number")
    return [`(${Number.isInteger(reply) ? "integer" : "double"}) ${reply}`];
  return [typeof reply === "boolean" ? `(${reply})` : `"${bytesIn(reply)}"`];
}

/** The maximum padded width of labels, so that one long label does not indent all values. */
const LABEL_WIDTH_MAX = 40;

function labelled(items: readonly (readonly [string, JsonReply])[], gap: string): string[] {
  const widest = items.reduce((most, [label]) => Math.max(most, displayWidth(label)), 0);
  const width = Math.min(widest, LABEL_WIDTH_MAX);
  return items.flatMap(([label, item]) => {
    const head = label + " ".repeat(Math.max(0, width - displayWidth(label)));
    return shownLines(item).map((line, at) => (at === 0 ? head : " ".repeat(width)) + gap + line);
  });
}

function isList(reply: JsonReply): reply is readonly JsonReply[] {
  return Array.isArray(reply);
}

function isMap(reply: JsonReply): reply is ReplyMap {
  return typeof reply === "object" && reply !== null && !isList(reply) && !bytesIn(reply);
}

/**
 * Returns the escaped bytes of a {"base64": …} value, or undefined for other replies. The server
 * uses that form only for bytes that are not UTF-8.
 */
function bytesIn(reply: JsonReply): string | undefined {
  if (typeof reply !== "object" || reply === null || !("base64" in reply)) return undefined;
  const { base64, ...others } = reply;
  if (typeof base64 !== "string" || Object.keys(others).length > 0) return undefined;
  const bytes = Buffer.from(base64, "base64");
  return isUtf8(bytes) || bytes.toString("base64") !== base64 ? undefined : escapeBytes(bytes);
}
