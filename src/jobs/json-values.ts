/** Encodes, decodes and validates the JSON data, results and signals of jobs and workflows. */
import { types } from "node:util";
import { CronosError, toCronosError } from "../base/errors.ts";
import { invalidArgumentError } from "../base/invalid-argument.ts";
import { PermanentError } from "../base/permanent-error.ts";
import { formatErrorSummary } from "../base/thrown-text.ts";
import type { StoredEvent } from "../engine/events/events-api.ts";
import type { Json, SchemaIssue, StandardSchema } from "../engine/library/jobs-api.ts";
import { isThenable } from "../engine/library/transact.ts";
import { checkTextSize, RESULT_BYTES_MAX } from "../models/events/results/result-row.ts";
import type { Awaitable } from "./job-store.ts";
import { chainAwaitable } from "./job-store.ts";

const ISSUES_SHOWN = 5;

/**
 * Encodes a value as JSON, except that undefined stays undefined. Throws INVALID_ARGUMENT or
 * TOO_LARGE.
 */
export function toSizeLimitedJson(
  field: string,
  value: unknown,
  bytesMax: number,
): string | undefined {
  if (value === undefined) return undefined;
  let json: string | undefined;
  try {
    json = JSON.stringify(value);
  } catch (cause) {
    const text = `${field} cannot be stored as JSON: ${formatErrorSummary(cause)}`;
    throw new CronosError("INVALID_ARGUMENT", text, { cause });
  }
  if (json === undefined) throw invalidArgumentError(field, value, "a JSON value");
  if (json.includes("{}")) checkNothingLost(field, value);
  checkTextSize(field, json, bytesMax);
  return json;
}

/** Rejects maps, sets and promises, which would silently become "{}". */
function checkNothingLost(field: string, value: unknown): void {
  JSON.stringify(value, (name, part: unknown) => {
    if (!types.isMap(part) && !types.isSet(part) && !isThenable(part)) return part;
    const hint = isThenable(part) ? "await it" : "convert it, or use a workflow's keepTypes";
    const place = name === "" ? field : `${field}, field "${name}",`;
    throw invalidArgumentError(place, part, `a JSON value (${hint})`);
  });
}

/**
 * Encodes a handler's result. Throws PermanentError, since a retry would redo the work and fail
 * again.
 */
export function resultToJson(field: string, value: unknown): string | undefined {
  try {
    return toSizeLimitedJson(field, value, RESULT_BYTES_MAX);
  } catch (error) {
    throw new PermanentError(toCronosError(error).message);
  }
}

/**
 * Parses JSON. Other text, which a worker in another language may have stored, is returned as is.
 */
export function fromJson(json: string): Json {
  try {
    return JSON.parse(json) as Json;
  } catch {
    return json;
  }
}

export interface FieldAndSchema<T> {
  readonly field: string;
  readonly schema: StandardSchema<T> | undefined;
}

/**
 * Checks a value before it is stored, in the form in which its handler will get it. Throws
 * INVALID_ARGUMENT.
 */
export function checkJsonAgainstSchema(
  json: string,
  check: FieldAndSchema<unknown>,
  isSync: boolean,
) {
  if (check.schema === undefined) return undefined;
  const checked = parseGivenValue([JSON.parse(json)], check, isSync);
  return chainAwaitable(checked, () => undefined);
}

/** Returns the schema's output for the first of `forms` that it accepts. Throws INVALID_ARGUMENT. */
export function parseGivenValue<T>(
  forms: readonly unknown[],
  check: FieldAndSchema<T>,
  isSync: boolean,
): Awaitable<T> {
  const fail = (message: string): Error => new CronosError("INVALID_ARGUMENT", message);
  const checked = validated(forms, check, fail);
  if (!isSync || !(checked instanceof Promise)) return checked;
  checked.catch(() => {});
  throw fail(`${check.field} has an asynchronous schema: declare the transaction function async`);
}

/** Parses and validates a handler's input. Throws PermanentError if the input is invalid. */
export function parseHandlerInput<T>(json: string, check: FieldAndSchema<T>): Awaitable<T> {
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch (cause) {
    throw new PermanentError(`${check.field} is not JSON`, { cause });
  }
  return validated([value], check, (message) => new PermanentError(message));
}

export function payloadText({ payload }: StoredEvent): string {
  return Buffer.from(payload.buffer, payload.byteOffset, payload.length).toString();
}

function validated<T>(
  [value, ...others]: readonly unknown[],
  { field, schema }: FieldAndSchema<T>,
  fail: (message: string) => Error,
): Awaitable<T> {
  if (schema === undefined) return value as T;
  return chainAwaitable(schema["~standard"].validate(value), (result) => {
    if (result.issues === undefined) return result.value;
    const issues = result.issues.slice(0, ISSUES_SHOWN).map(issueText);
    const error = fail(`${field} is invalid: ${issues.join("; ")}`);
    // JSON has no undefined, so a missing value is stored as null.
    const rest = value === null ? [undefined] : others;
    if (rest.length === 0) throw error;
    return validated(rest, { field, schema }, () => error);
  });
}

function issueText({ message, path = [] }: SchemaIssue): string {
  const names = path.map((part) => String(typeof part === "object" ? part.key : part));
  return names.length === 0 ? message : `${names.join(".")}: ${message}`;
}
