/** Validators for the arguments of the job and workflow APIs. */
import { types } from "node:util";
import type { Shape } from "../engine/common/shape.ts";
import {
  objectWithFields,
  functionShape,
  numberShape,
  optional,
  recordOf,
  abortSignalShape,
  textShape,
  textOrNumberShape,
} from "../engine/common/shape.ts";
import type { AddOptions, BatchOptions, CallOptions } from "../engine/library/jobs-api.ts";
import {
  batchFailureModeShape,
  replaceOptionFieldShapes,
  retryPolicyShape,
} from "../engine/operations/event-argument-shapes.ts";
import { readUnvalidatedField } from "../engine/operations/operation.ts";

function definedBy(definer: string, memberTypes: Record<string, string>): Shape {
  const members = Object.entries(memberTypes);
  return {
    expected: `the result of ${definer}`,
    accepts: (given) =>
      members.every(([name, type]) => typeof readUnvalidatedField(given, name) === type),
  };
}

export const jobShape = definedBy("defineJob()", { call: "function", topic: "string" });
export const workflowShape = definedBy("defineWorkflow()", { run: "function" });

export const requiredSchemaShape: Shape = {
  expected: "a Standard Schema, such as one of Zod",
  // A schema is not always a plain object: ArkType's schemas are functions.
  accepts: (given) =>
    functionShape.accepts(
      readUnvalidatedField(Reflect.get(Object(given), "~standard"), "validate"),
    ),
};
export const standardSchemaShape = optional(requiredSchemaShape);

export const timeShape: Shape = {
  expected: "a valid Date, or Unix milliseconds",
  accepts: (given) => Number.isFinite(types.isDate(given) ? given.getTime() : given),
};

export const schedulingFields = {
  at: optional(timeShape),
  in: optional(numberShape),
  priority: optional(numberShape),
  meta: optional(recordOf(textOrNumberShape)),
};

const callFields = {
  id: optional(textShape),
  ...schedulingFields,
  retry: optional(retryPolicyShape),
};

export const jobCallOptionsShape = objectWithFields<CallOptions>(callFields);
export const addJobOptionsShape = objectWithFields<AddOptions>({
  ...callFields,
  ...replaceOptionFieldShapes,
});

export const jobCallShape: Shape = {
  expected: "the result of job.call()",
  accepts: (given) => jobShape.accepts(readUnvalidatedField(given, "job")),
};

export const batchOptionsShape = objectWithFields<BatchOptions<unknown>>({
  // oxlint-disable-next-line unicorn/no-thenable -- it is not a function
  then: jobCallShape,
  onFailure: batchFailureModeShape,
});

export const waitOptionsShape = objectWithFields<{ signal: AbortSignal }>({
  signal: optional(abortSignalShape),
});
