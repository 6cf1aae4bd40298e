/** The error of a failed step, and the form in which errors are stored. */
import { formatErrorSummary, formatTruncatedStack } from "../../base/thrown-text.ts";
import { readUnvalidatedField } from "../../engine/operations/operation.ts";
import type { OriginalError, StepFailure } from "../../models/events/run-data/run-types.ts";

export const storedCharactersMax = { error: 500, stack: 1000, name: 100 } as const;

/**
 * The failure of a workflow's step. It has the original error only as data, because it must be the
 * same when it is read from the history. `cause` has the original stack trace.
 */
export class StepError extends Error {
  override name = "StepError";
  /** The name of the step. */
  readonly step: string;
  /** The name, message and code of the error that the step threw. */
  readonly original: OriginalError;

  constructor(step: string, error: string, stack?: string) {
    super(`Step "${step}" failed: ${error}`, stack === undefined ? {} : { cause: stack });
    this.step = step;
    // A job or a child reports its error only as text.
    const [, name = "Error", message = error] = /^(\w*Error): (.*)$/s.exec(error) ?? [];
    this.original = { name, message };
  }
}

export function errorOfStep(name: string, failure: StepFailure | undefined): StepError {
  const { error = "", stack, original } = failure ?? {};
  return Object.assign(new StepError(name, error, stack), original && { original });
}

export function toStoredErrorFields(thrown: unknown): { error: string; stack?: string } {
  const own = thrown instanceof StepError ? thrown : undefined;
  const error = own?.message ?? formatErrorSummary(thrown);
  const stack = typeof own?.cause === "string" ? own.cause : formatTruncatedStack(thrown);
  return { error: truncated(error, "error"), ...(stack && { stack: truncated(stack, "stack") }) };
}

export function toStepFailure(thrown: unknown): StepFailure {
  const fields = toStoredErrorFields(thrown);
  const [name, message, code] = ["name", "message", "code"].map((field) => {
    return readUnvalidatedField(thrown, field);
  });
  const original = {
    name: typeof name === "string" ? truncated(name, "name") : "Error",
    message: typeof message === "string" ? truncated(message, "error") : fields.error,
    ...(typeof code === "string" && { code: truncated(code, "name") }),
    ...(typeof code === "number" && Number.isFinite(code) && { code }),
  };
  return { ...fields, original };
}

export function truncated(text: string, kind: keyof typeof storedCharactersMax): string {
  return text.slice(0, storedCharactersMax[kind]).toWellFormed();
}
