/**
 * Encodes the results of flow.atomic() as the result of its step. The step is saved in the same
 * request that computes them, so a server completes what the client has encoded.
 */
import { invalidArgumentError } from "../../base/invalid-argument.ts";
import { tryOrUndefined } from "../../base/or-undefined.ts";
import { readUnvalidatedField } from "../../engine/operations/operation.ts";
import { JobHandle } from "../job-handle.ts";
import { decodeValue, encodeWithTypes } from "./stored-values.ts";

/** Types are always kept, because no function of the user could convert a bigint or a Buffer. */
export function encodeAtomicResults(step: string, results: readonly unknown[]): string {
  const stored = results.map((each) => (each instanceof JobHandle ? { id: each.id } : each));
  return encodeWithTypes(`Result of step "${step}"`, stored);
}

/** Puts `results` in place of the nulls in the last step of a saveRun command, given as JSON. */
export function withAtomicResults(json: string, results: readonly unknown[]): string {
  const command = tryOrUndefined((): unknown => JSON.parse(json));
  const steps = readUnvalidatedField(readUnvalidatedField(command, "request"), "steps");
  const step: unknown = Array.isArray(steps) ? steps.at(-1) : undefined;
  const text = readUnvalidatedField(step, "result");
  const known = typeof text === "string" ? tryOrUndefined(() => decodeValue(text)) : undefined;
  if (!Array.isArray(known))
    throw invalidArgumentError("result of the last step", text, "an encoded list");
  let next = 0;
  const complete = known.map((each: unknown) => (each === null ? results[next++] : each));
  const name = String(readUnvalidatedField(step, "name"));
  Object.assign(step as object, { result: encodeAtomicResults(name, complete) });
  return JSON.stringify(command);
}
