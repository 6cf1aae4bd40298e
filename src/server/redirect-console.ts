/**
 * Redirects console output and Node's warnings to the server's log, so that standard error has one
 * JSON object per line. LMDB's library, for example, prints a stack trace for each write that fails
 * on a full disk, besides returning the error.
 */
import { format } from "node:util";
import type { ServerLog } from "./server.ts";

type Writer = Pick<Console, "error" | "warn" | "info" | "log" | "debug" | "trace">;

/** Redirects the console to the log. Only the program that owns the process may call this, once. */
export function redirectConsoleToLog(log: ServerLog, target: Writer = console): void {
  const through =
    (level: keyof ServerLog) =>
    (...parts: unknown[]): void => {
      log[level]({ source: "console" }, format(...parts));
    };
  target.error = through("error");
  for (const name of ["warn", "trace"] as const) target[name] = through("warn");
  for (const name of ["info", "log", "debug"] as const) target[name] = through("info");
}

/** Logs process warnings instead of letting Node print them. */
export function redirectWarningsToLog(log: ServerLog): void {
  process.removeAllListeners("warning");
  process.on("warning", (warning) => log.warn({ source: warning.name }, warning.message));
}
