/**
 * Errors about databases, policies and measurements, with the messages that InfluxDB 1.x clients
 * expect.
 */
import { CronosError } from "../../../base/errors.ts";
import type { ErrorCode } from "../../../base/errors.ts";

/** Creates a time-series error whose message is passed to clients unchanged. */
export function seriesError(code: ErrorCode, message: string): CronosError {
  return new CronosError(code, message, { details: {} });
}

/** Returns whether the error is an expected CronosError rather than an internal failure. */
export function isSeriesError(thrown: unknown): thrown is CronosError {
  return thrown instanceof CronosError;
}

export function databaseNotFoundError(name: string): CronosError {
  return seriesError("NOT_FOUND", `database not found: ${name}`);
}

export function policyNotFoundError(name: string): CronosError {
  return seriesError("NOT_FOUND", `retention policy not found: ${name}`);
}
