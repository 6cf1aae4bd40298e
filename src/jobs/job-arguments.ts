/** Validators for the arguments of the job and workflow APIs. */
import { types } from "node:util";
import type { Shape } from "../engine/common/shape.ts";
import {
  fields,
  func,
  number,
  optional,
  recordOf,
  signal,
  text,
  textOrNumber,
} from "../engine/common/shape.ts";
import type { AddOptions, BatchOptions, CallOptions } from "../engine/library/jobs-api.ts";
import {
  onBatchFailure,
  replaceOptions,
  retryPolicy,
} from "../engine/operations/event-arguments.ts";
import { fieldOf } from "../engine/operations/operation.ts";

function definedBy(definer: string, method: string): Shape {
  return {
    expected: `the result of ${definer}`,
    accepts: (given) => typeof fieldOf(given, method) === "function",
  };
}

export const jobShape = definedBy("defineJob()", "call");
export const workflowShape = definedBy("defineWorkflow()", "run");

export const schemaShape = optional({
  expected: "a Standard Schema, such as one of Zod",
  // A schema is not always a plain object: ArkType's schemas are functions.
  accepts: (given) => func.accepts(fieldOf(Reflect.get(Object(given), "~standard"), "validate")),
});

const callFields = {
  id: optional(text),
  at: optional({
    expected: "a valid Date, or Unix milliseconds",
    accepts: (given) => Number.isFinite(types.isDate(given) ? given.getTime() : given),
  }),
  in: optional(number),
  priority: optional(number),
  meta: optional(recordOf(textOrNumber)),
  retry: optional(retryPolicy),
};

export const callOptionsShape = fields<CallOptions>(callFields);
export const addOptionsShape = fields<AddOptions>({ ...callFields, ...replaceOptions });

export const jobCallShape: Shape = {
  expected: "the result of job.call()",
  accepts: (given) => jobShape.accepts(fieldOf(given, "job")),
};

export const batchOptionsShape = fields<BatchOptions<unknown>>({
  // oxlint-disable-next-line unicorn/no-thenable -- it is not a function
  then: jobCallShape,
  onFailure: onBatchFailure,
});

export const waitOptionsShape = fields<{ signal: AbortSignal }>({ signal: optional(signal) });
