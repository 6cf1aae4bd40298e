/**
 * Sends what libraries write to the console, and Node's own warnings, to the server's log: standard
 * error has one JSON object per line. LMDB's library, for example, writes a trace to the console
 * for each write that fails on a full disk, besides the error that it returns.
 */
import { format } from "node:util";
import type { ServerLog } from "./server.ts";

type Writer = Pick<Console, "error" | "warn" | "info" | "log" | "debug" | "trace">;

/** To be called once, by the program that owns the process. */
export function tellConsole(log: ServerLog, target: Writer = console): void {
  const through =
    (level: keyof ServerLog) =>
    (...parts: unknown[]): void => {
      log[level]({ source: "console" }, format(...parts));
    };
  target.error = through("error");
  for (const name of ["warn", "trace"] as const) target[name] = through("warn");
  for (const name of ["info", "log", "debug"] as const) target[name] = through("info");
}

/** Replaces Node's printing of warnings. */
export function tellWarnings(log: ServerLog): void {
  process.removeAllListeners("warning");
  process.on("warning", (warning) => log.warn({ source: warning.name }, warning.message));
}
