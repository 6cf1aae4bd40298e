/**
 * Turns the arguments of start(), signal() and their relatives into requests. A schema runs here,
 * and its output is stored, so that defaults and checks against the time apply only once.
 */
import { isCronosError } from "../../base/errors.ts";
import { invalidArgumentError } from "../../base/invalid-argument.ts";
import { checkShape } from "../../engine/common/shape.ts";
import { checkIdFormat } from "../../engine/events/batch-queries.ts";
import type {
  SignalArguments,
  StartOptions,
  Workflow,
  WorkflowOptions,
} from "../../engine/library/workflows-api.ts";
import type {
  ClaimedRun,
  RunInput,
  RunScheduling,
  SignalRunRequest,
  StartRunRequest,
} from "../../models/events/run-data/run-requests.ts";
import type { RunSettings } from "../../models/events/run-data/run-types.ts";
import { workflowShape } from "../job-arguments.ts";
import { chainAwaitable } from "../job-store.ts";
import type { Awaitable } from "../job-store.ts";
import { parseGivenValue, parseHandlerInput } from "../json-values.ts";
import type { FieldAndSchema } from "../json-values.ts";
import { fitIntoId } from "../../models/events/run-data/step-ids.ts";
import { runAddress } from "./run-names.ts";
import { decodeValue, encodeValue, encodeWithTypes, hasTypes } from "./stored-values.ts";
import { optionShapes } from "./workflow-arguments.ts";

export type AnyWorkflow = Workflow<unknown, unknown>;
export type StartArguments = [
  workflow: AnyWorkflow,
  id: string,
  input: unknown,
  options?: StartOptions | undefined,
];

export function settingsOf({
  version,
  retentionMs,
  timeoutMs = Infinity,
  perKey,
}: AnyWorkflow): RunSettings {
  const limitMs = timeoutMs === Infinity ? undefined : Math.ceil(timeoutMs);
  return { version, retentionMs, timeoutMs: limitMs, runsPerKey: perKey?.runs };
}

export function tagsAsText(meta: StartOptions["meta"]): RunScheduling["meta"] {
  return meta && Object.fromEntries(Object.entries(meta).map(([tag, value]) => [tag, `${value}`]));
}

export function toUnixMs(time: Date | number | undefined): number | undefined {
  return time === undefined ? undefined : Math.ceil(Number(time));
}

export function startRequest(
  [workflow, id, value, options = {}]: StartArguments,
  isSync = false,
): Awaitable<StartRunRequest> {
  checkShape(workflowShape, workflow, "workflows.start() workflow");
  checkShape(optionShapes.start, options, "workflows.start() options");
  const run = runAddress(workflow, id);
  const scheduling = { ...options, at: toUnixMs(options.at), meta: tagsAsText(options.meta) };
  return chainAwaitable(encodeInput(workflow, value, isSync), (input) => {
    return { ...run, ...scheduling, ...input, ...settingsOf(workflow) };
  });
}

export function encodeInput(
  workflow: AnyWorkflow,
  value: unknown,
  isSync = false,
): Awaitable<RunInput> {
  const check = inputCheck(workflow);
  const unparsed = (): string => encodeValue(check.field, value, workflow.keepTypes) ?? "null";
  if (check.schema === undefined) {
    const input = unparsed();
    return { input, key: workflow.key && keyOf(workflow, decodeValue(input)) };
  }
  return chainAwaitable(parseGivenValue(formsOf(value, unparsed), check, isSync), (parsed) => {
    return { ...parsedInput(workflow, parsed, unparsed), key: keyOf(workflow, parsed) };
  });
}

/**
 * Returns the argument of the workflow's function. If the starter had no definition, as with a
 * schedule or HTTP, `prepared` has the schema's output and the key, which must be stored first.
 */
export async function readInput(
  workflow: AnyWorkflow,
  run: ClaimedRun,
): Promise<{ value: unknown; prepared?: RunInput }> {
  const { input = "null", isParsed = false } = run;
  const check = { ...inputCheck(workflow), ...(isParsed && { schema: undefined }) };
  const value = await (hasTypes(input)
    ? parseGivenValue([decodeValue(input)], check, false)
    : parseHandlerInput(input, check));
  const key = run.key === undefined ? keyOfStoredRun(workflow, value, run) : undefined;
  const stored =
    check.schema === undefined ? { input, isParsed } : parsedInput(workflow, value, () => input);
  const isChanged = key !== undefined || (stored.isParsed === true && !isParsed);
  return isChanged ? { value, prepared: { ...stored, key } } : { value };
}

/** A run that began before its workflow had a key may have none, and must not fail for that. */
function keyOfStoredRun(
  workflow: AnyWorkflow,
  input: unknown,
  run: ClaimedRun,
): string | undefined {
  try {
    return keyOf(workflow, input);
  } catch (error) {
    if (run.stepCount === 0) throw error;
    return undefined;
  }
}

/** `plainData` encodes the data for a run that 0.2.0 executes. */
export interface PreparedSignal {
  readonly request: SignalRunRequest;
  plainData(): string;
}

export function prepareSignal(
  [workflow, id, name, value, options = {}]: SignalArguments,
  isSync = false,
): Awaitable<PreparedSignal> {
  checkIdFormat("Signal name", name);
  checkShape(optionShapes.signal, options, "workflows.signal() options");
  const run = { ...runAddress(workflow, id), name, signalId: options.id };
  const definition: WorkflowOptions<unknown> = typeof workflow === "string" ? {} : workflow;
  const check = signalCheck(definition, name);
  const plainData = (): string => encodeValue(check.field, value) ?? "null";
  const unparsed = (): string => encodeValue(check.field, value, definition.keepTypes) ?? "null";
  if (check.schema === undefined) return { request: { ...run, data: unparsed() }, plainData };
  return chainAwaitable(parseGivenValue(formsOf(value, unparsed), check, isSync), (parsed) => {
    // Undefined means a timeout to the receiver.
    return {
      request: { ...run, data: encodeWithTypes(check.field, parsed ?? null, true) },
      plainData,
    };
  });
}

export function signalCheck(
  { signals = {} }: WorkflowOptions<unknown>,
  name: string,
): FieldAndSchema<unknown> {
  return {
    field: `Data of signal "${name}"`,
    schema: Object.hasOwn(signals, name) ? signals[name] : undefined,
  };
}

function inputCheck({ name, schema }: AnyWorkflow): FieldAndSchema<unknown> {
  return { field: `Input of workflow ${name}`, schema };
}

/** A schema sees a value as it would arrive from other clients, and otherwise as it was given. */
function formsOf(value: unknown, encode: () => string): unknown[] {
  const json = unlessInvalid(encode);
  return json === undefined ? [value] : [decodeValue(json), value];
}

function parsedInput(workflow: AnyWorkflow, parsed: unknown, unparsed: () => string): RunInput {
  const input = unlessInvalid(() => encodeWithTypes(inputCheck(workflow).field, parsed));
  // Only the schema can create an instance of a class, so it then runs at each replay.
  return input === undefined ? { input: unparsed() } : { input, isParsed: true };
}

function unlessInvalid(encode: () => string): string | undefined {
  try {
    return encode();
  } catch (error) {
    if (isCronosError(error, "INVALID_ARGUMENT")) return undefined;
    throw error;
  }
}

function keyOf(workflow: AnyWorkflow, input: unknown): string | undefined {
  if (workflow.key === undefined) return undefined;
  const key: unknown = workflow.key(input);
  if (typeof key === "string" && key !== "") return fitIntoId(key.toWellFormed());
  throw invalidArgumentError(
    `Key of workflow ${workflow.name}`,
    key,
    "text of one character or more",
  );
}
