/** Implements Flow: checks the arguments of a step, and describes it for the execution. */
import { createHash } from "node:crypto";
import { types } from "node:util";
import {
  checkShape,
  objectWithFields,
  functionShape,
  numberShape,
  optional,
  textShape,
} from "../../engine/common/shape.ts";
import { checkIdFormat } from "../../engine/events/batch-queries.ts";
import { checkDelay } from "../../engine/events/check-delay.ts";
import type { Retry } from "../../engine/events/results-api.ts";
import type { RemoteTransaction } from "../../engine/library/async-transaction-api.ts";
import type { Workflow } from "../../engine/library/workflows-api.ts";
import { retryPolicyShape } from "../../engine/operations/event-argument-shapes.ts";
import { EVENT_ID_CHARACTERS_MAX } from "../../models/events/messages/event-error.ts";
import { RESULT_BYTES_MAX } from "../../models/events/results/result-row.ts";
import { workflowShape } from "../job-arguments.ts";
import type { FieldAndSchema } from "../json-values.ts";
import { toSizeLimitedJson } from "../json-values.ts";
import type { Flow, StepRun, WaitOptions } from "./flow-api.ts";
import type { NewWorkflowRun } from "./run-changes.ts";
import type { WorkflowRunRef } from "./run-record.ts";

/** A step as the workflow's code has requested it. */
export type StepRequest = { readonly name: string } & (
  | { readonly kind: "step"; readonly retry: Retry; readonly run: (run: StepRun) => unknown }
  | { readonly kind: "transact"; readonly retry: Retry; run(tx: RemoteTransaction): unknown }
  | { readonly kind: "sleep"; readonly until: number }
  | { readonly kind: "signal"; readonly signal: string; readonly until?: number }
  | { readonly kind: "child"; readonly child: NewWorkflowRun }
);

export interface FlowDependencies {
  now(): number;
  /** Requests a step. If `planOf` throws, the workflow's code has a mistake and the run fails. */
  request<T>(planOf: () => StepRequest): Promise<T>;
}

const waitOptions = objectWithFields<WaitOptions>({
  timeoutMs: optional(numberShape),
  name: optional(textShape),
});

export function createFlowApi(parent: WorkflowRunRef, { now, request }: FlowDependencies): Flow {
  const after = (field: string, ms: number): number => {
    checkDelay(field, ms);
    return now() + ms;
  };
  return {
    id: parent.id,
    step: (name, run, retry = {}) => request(() => checked({ kind: "step", name, run, retry })),
    transact: (name, run, retry = {}) => {
      return request(() => checked({ kind: "transact", name, run, retry }));
    },
    sleep: (name, time) => {
      return request(() => {
        const ms = types.isDate(time) ? Math.max(0, time.getTime() - now()) : time;
        return { kind: "sleep", name, until: after("flow.sleep() ms", ms) };
      });
    },
    waitFor: (signal, options = {}) => {
      return request(() => {
        checkIdFormat("flow.waitFor() signal", signal);
        checkShape(waitOptions, options, "flow.waitFor() options");
        const { name = signal, timeoutMs = Infinity } = options;
        const plan = { kind: "signal", name, signal } as const;
        if (timeoutMs === Infinity) return plan;
        return { ...plan, until: after("flow.waitFor() timeoutMs", timeoutMs) };
      });
    },
    child: (name, workflow, input) => {
      return request(() => {
        checkShape(workflowShape, workflow, "flow.child() workflow");
        const child = {
          workflow: workflow.name,
          id: stepIdempotencyKey(parent, name),
          input:
            toSizeLimitedJson(
              workflowInputFieldAndSchema(workflow).field,
              input,
              RESULT_BYTES_MAX,
            ) ?? "null",
          retentionMs: workflow.retentionMs,
          parent,
        };
        return { kind: "child", name, child };
      });
    },
  };
}

export function workflowInputFieldAndSchema({
  name,
  schema,
}: Workflow<unknown, unknown>): FieldAndSchema<unknown> {
  return { field: `Input of workflow ${name}`, schema };
}

/**
 * Returns a key that identifies a step within its namespace. It is ASCII, for use in HTTP headers.
 */
export function stepIdempotencyKey({ workflow, id }: WorkflowRunRef, step: string): string {
  const key = [workflow, id, step].map(encodeURIComponent).join("/");
  if (key.length <= EVENT_ID_CHARACTERS_MAX) return key;
  const hash = createHash("sha256").update(key).digest("hex").slice(0, 32);
  return `${key.slice(0, EVENT_ID_CHARACTERS_MAX - hash.length - 1)}#${hash}`;
}

function checked(plan: StepRequest & { readonly kind: "step" | "transact" }): StepRequest {
  checkShape(functionShape, plan.run, `flow.${plan.kind}() run`);
  checkShape(retryPolicyShape, plan.retry, `flow.${plan.kind}() retry`);
  return plan;
}
