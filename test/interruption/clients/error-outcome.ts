/** What an error of the library or of HTTP says about a write: see docs/reference/errors.md. */
import type { Outcome } from "../case.ts";

interface ReportedError {
  readonly code?: string;
  readonly message: string;
  readonly details?: Readonly<Record<string, unknown>>;
}

export function errorOutcome({ code, message, details }: ReportedError): Outcome {
  const reply = `${code} ${message}`;
  const isUnknown = /not known|is unknown|may or may not/.test(message) || code === "TIMEOUT";
  if (isUnknown || details?.["outcome"] === "unknown") return { kind: "unknown", reply };
  return { kind: definiteKind(message), reply };
}

/** In every protocol, a definite error means that nothing was stored, unless it says otherwise. */
export function definiteKind(message: string): "partial" | "failed" {
  return /partial write|only in part/.test(message) ? "partial" : "failed";
}
