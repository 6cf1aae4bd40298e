/**
 * Formats log messages for a terminal. Any other destination gets pino's JSON.
 *
 *   2026-01-31T12:00:00.000Z  WARN  Points over UDP were dropped  reason=…
 */
import { isError } from "../base/any-realm.ts";

/** pino's standard fields, which are not printed as name=value pairs. */
const ownFields: ReadonlySet<string> = new Set(["level", "time", "pid", "hostname", "msg", "err"]);

const levelNames: Readonly<Record<number, string>> = {
  10: "TRACE",
  20: "DEBUG",
  30: "INFO",
  40: "WARN",
  50: "ERROR",
  60: "FATAL",
};

/** Converts a line of pino's JSON to readable text. Any other line is returned unchanged. */
export function formatLogForTerminal(line: string): string {
  const message = parsed(line);
  if (message === undefined) return line;
  const { level, time, msg, err } = message;
  const fields = Object.entries(message).flatMap(([name, value]) => {
    return ownFields.has(name) ? [] : [`${name}=${textOf(value)}`];
  });
  const head = [
    new Date(Number(time)).toISOString(),
    (levelNames[Number(level)] ?? String(level)).padEnd(5),
    String(msg),
    ...(fields.length === 0 ? [] : [fields.join(" ")]),
  ];
  const trace = err === undefined ? "" : `${stackOf(err).replaceAll(/^/gm, "    ")}\n`;
  return `${head.join("  ")}\n${trace}`;
}

function parsed(line: string): Readonly<Record<string, unknown>> | undefined {
  try {
    const content: unknown = JSON.parse(line);
    if (typeof content !== "object" || content === null || !("time" in content)) return undefined;
    return { ...content };
  } catch (error) {
    if (isError(error)) return undefined;
    throw error;
  }
}

function textOf(value: unknown): string {
  return typeof value === "string" && !/[\s"=]/.test(value) ? value : JSON.stringify(value);
}

/**
 * Returns the stack of an error that pino has serialized, which includes the stacks of its causes.
 */
function stackOf(error: unknown): string {
  const isObject = typeof error === "object" && error !== null;
  if (isObject && "stack" in error && typeof error.stack === "string") return error.stack;
  return JSON.stringify(error);
}
