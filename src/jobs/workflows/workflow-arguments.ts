/** Validators for the options of workflows, runs and steps. */
import { CronosError } from "../../base/errors.ts";
import { invalidArgumentError } from "../../base/invalid-argument.ts";
import {
  anyValueShape,
  checkShape,
  functionShape,
  listOf,
  nonNegativeInt32Shape,
  numberShape,
  objectWithFields,
  oneOf,
  optional,
  positiveInt32Shape,
  recordOf,
  textShape,
} from "../../engine/common/shape.ts";
import type { Shape } from "../../engine/common/shape.ts";
import { checkDelay, DELAY_MS_MAX } from "../../engine/events/check-delay.ts";
import type { JobWorkOptions } from "../../engine/library/jobs-api.ts";
import type {
  CancelOptions,
  ForkOptions,
  RetryOptions,
  SignalOptions,
  StartOptions,
  StepDefaults,
  WorkflowKeyLimits,
  WorkflowOptions,
  WorkflowRunQuery,
} from "../../engine/library/workflows-api.ts";
import { retryPolicyShape } from "../../engine/operations/event-argument-shapes.ts";
import { checkGroupLimits } from "../../models/events/groups/group-limits.ts";
import { RUN_KEY_TAG, runStates } from "../../models/events/run-data/run-types.ts";
import {
  requiredSchemaShape,
  schedulingFields,
  standardSchemaShape,
  timeShape,
} from "../job-arguments.ts";
import type { SelectOptions, StepOptions, WaitOptions } from "./flow-api.ts";

const flag = optional({
  expected: "true or false",
  accepts: (given) => typeof given === "boolean",
});
const timeout: Shape = optional({
  expected: `a number of ms above 0 and up to ${DELAY_MS_MAX}, or Infinity`,
  accepts: (ms) => typeof ms === "number" && ms > 0 && (ms <= DELAY_MS_MAX || ms === Infinity),
});

/** checkRetry() checks the values of the retry policy. */
const stepFields = {
  attempts: anyValueShape,
  backoffMs: anyValueShape,
  maxBackoffMs: anyValueShape,
  jitter: anyValueShape,
  timeoutMs: timeout,
  keepTypes: flag,
};
const stepOptions = objectWithFields<StepOptions<unknown>>({
  ...stepFields,
  undo: optional(functionShape),
});

const workflowOptions = objectWithFields<WorkflowOptions<unknown>>({
  schema: standardSchemaShape,
  signals: optional(recordOf(requiredSchemaShape)),
  retentionMs: optional(numberShape),
  version: optional(nonNegativeInt32Shape),
  timeoutMs: timeout,
  step: optional(objectWithFields<StepDefaults>(stepFields)),
  keepTypes: flag,
  key: optional(functionShape),
  perKey: optional(
    objectWithFields<WorkflowKeyLimits>({
      concurrency: optional(positiveInt32Shape),
      runs: optional(positiveInt32Shape),
      rate: anyValueShape,
    }),
  ),
});

export const optionShapes = {
  start: objectWithFields<StartOptions>(schedulingFields),
  call: objectWithFields<StartOptions & { id: string }>({
    ...schedulingFields,
    id: optional(textShape),
  }),
  signal: objectWithFields<SignalOptions>({ id: optional(textShape) }),
  cancel: objectWithFields<CancelOptions>({ undo: flag }),
  retry: objectWithFields<RetryOptions>({ force: flag }),
  fork: objectWithFields<ForkOptions>({ id: textShape, from: optional(textShape) }),
  work: objectWithFields<Pick<JobWorkOptions, "concurrency" | "onFailure">>({
    concurrency: optional(numberShape),
    onFailure: optional(functionShape),
  }),
  list: objectWithFields<WorkflowRunQuery>({
    state: optional(oneOf(runStates)),
    meta: schedulingFields.meta,
    version: optional(nonNegativeInt32Shape),
    blocked: flag,
    since: optional(timeShape),
    until: optional(timeShape),
    order: optional(oneOf(["id", "newest"])),
    limit: optional(positiveInt32Shape),
    after: optional(textShape),
  }),
  waitFor: objectWithFields<WaitOptions>({
    timeoutMs: optional(numberShape),
    name: optional(textShape),
  }),
  select: objectWithFields<SelectOptions>({
    signals: listOf(textShape),
    timeoutMs: optional(numberShape),
    until: optional(timeShape),
  }),
};

export function checkWorkflowOptions(options: WorkflowOptions<unknown>): void {
  checkShape(workflowOptions, options, "defineWorkflow() options");
  const { retentionMs, step, perKey } = options;
  if (retentionMs !== undefined) checkDelay("Workflow retentionMs", retentionMs);
  if (step !== undefined) checkRetry(step, "defineWorkflow() options.step");
  if (perKey === undefined) return;
  if (options.key === undefined) {
    throw new CronosError("INVALID_ARGUMENT", "defineWorkflow() options.perKey needs options.key");
  }
  if (perKey.rate !== undefined)
    checkGroupLimits({ perKey: { tag: RUN_KEY_TAG, rate: perKey.rate } });
}

export function checkStepOptions(options: StepDefaults, method: string): void {
  checkShape(stepOptions, options, `${method} options`);
  checkRetry(options, `${method} retry`);
}

function checkRetry(
  { attempts, backoffMs, maxBackoffMs, jitter }: StepDefaults,
  field: string,
): void {
  checkShape(retryPolicyShape, { attempts, backoffMs, maxBackoffMs, jitter }, field);
}

/** Rounds a computed duration up. One that has already passed is 0. */
export function toDelay(field: string, ms: unknown): number {
  if (typeof ms === "number" && ms <= DELAY_MS_MAX) return Math.max(0, Math.ceil(ms));
  throw invalidArgumentError(field, ms, `a number of ms up to ${DELAY_MS_MAX}`);
}
