/** Implements Flow: checks the arguments of a step, and describes it for the execution. */
import { types } from "node:util";
import { invalidArgumentError } from "../../base/invalid-argument.ts";
import { withoutUndefined } from "../../base/without-undefined.ts";
import { checkShape, functionShape } from "../../engine/common/shape.ts";
import { checkIdFormat } from "../../engine/events/batch-queries.ts";
import type { JobCall } from "../../engine/library/jobs-api.ts";
import type { StepChange } from "../../models/events/run-data/run-requests.ts";
import { eventOfJob } from "../add-job.ts";
import { jobCallOptionsShape, jobShape, workflowShape } from "../job-arguments.ts";
import type { Awaitable } from "../job-store.ts";
import { parseGivenValue } from "../json-values.ts";
import type { Flow, SelectOptions, StepOptions, WaitOptions } from "./flow-api.ts";
import type { KnownStep } from "./run-history.ts";
import { signalCheck, startRequest, tagsAsText } from "./run-inputs.ts";
import type { AnyWorkflow } from "./run-inputs.ts";
import { fitIntoId } from "../../models/events/run-data/step-ids.ts";
import { decodeValue, isParsedValue } from "./stored-values.ts";
import { checkStepOptions, optionShapes, toDelay } from "./workflow-arguments.ts";

const SELECTED_SIGNALS_MAX = 100;

/** A step that calls a function, with a StepRun or with a transaction. */
export interface FunctionPlan {
  readonly name: string;
  readonly kind: "step" | "transact" | "undo";
  readonly isTransaction: boolean;
  /** Whether `run` only describes the calls of the transaction. */
  readonly isAtomic?: boolean;
  /** Whether the default namespace of the transaction is the run's, as in the step that it undoes. */
  readonly usesRunNamespace?: boolean;
  readonly options: StepOptions<never, never>;
  readonly undoes?: string;
  readonly run: (context: never) => unknown;
}

export interface WaitPlan {
  readonly name: string;
  readonly kind: "sleep" | "signal";
  readonly signals?: readonly string[];
  /** Computes the end. It is not called for a wait that has begun, which keeps its end. */
  until(now: number): number | undefined;
}

export interface ChildPlan {
  readonly name: string;
  readonly kind: "child" | "job";
  start(defaultId: string): Awaitable<NonNullable<StepChange["start"]>>;
}

/** A step as the workflow's code has requested it. */
export type StepPlan = FunctionPlan | WaitPlan | ChildPlan;

export interface FlowDependencies extends Pick<Flow, "id" | "namespace" | "version" | "restart"> {
  readonly workflow: AnyWorkflow;
  /** Requests a step. If `planOf` throws, the workflow's code has a mistake and the run fails. */
  request<T>(planOf: () => StepPlan, valueOf?: (step: KnownStep) => unknown): Promise<T>;
}

export function createFlowApi({ workflow, request, ...run }: FlowDependencies): Flow {
  const defaults = { keepTypes: workflow.keepTypes ?? false, ...workflow.step };
  const callOf = (method: "step" | "transact" | "atomic") => {
    const kind = method === "step" ? "step" : "transact";
    return <T>(name: string, call: FunctionPlan["run"], given?: FunctionPlan["options"]) => {
      return request<T>(() => {
        checkShape(functionShape, call, `flow.${method}() run`);
        if (given !== undefined) checkStepOptions(given, `flow.${method}()`);
        const options =
          given === undefined ? defaults : { ...defaults, ...withoutUndefined(given) };
        return {
          kind,
          name,
          run: call,
          options,
          isTransaction: kind === "transact",
          isAtomic: method === "atomic",
        };
      });
    };
  };
  const step = callOf("step");
  const receive = <T>(planOf: () => WaitPlan, wrap: (signal: string, data: unknown) => unknown) => {
    return request<T>(planOf, ({ name, signals = [], until, signal = "", result }): unknown => {
      if (result === undefined) return undefined;
      const check = signalCheck(workflow, signal);
      const data = decodeValue(result);
      if (check.schema === undefined || isParsedValue(result)) return wrap(signal, data);
      // The sender had no definition. The schema runs in a step, so that it runs only once. If it
      // refuses the data, that step shows why, and the wait continues.
      const parse = async () => (await parseGivenValue([data], check, false)) ?? null;
      const again: WaitPlan = {
        kind: "signal",
        name: fitIntoId(`${name} (again)`),
        signals,
        until: () => until,
      };
      return step(fitIntoId(`${name} (schema)`), parse, { attempts: 1, keepTypes: true }).then(
        (parsed) => wrap(signal, parsed),
        (): unknown => receive(() => again, wrap),
      );
    });
  };
  return {
    ...run,
    step,
    transact: callOf("transact"),
    atomic: callOf("atomic"),
    sleep: (name, time) => request(() => sleepPlan(name, time)),
    waitFor: (signal: string, options: WaitOptions = {}) => {
      return receive<never>(
        () => waitPlan(signal, options),
        (_, data) => data,
      );
    },
    select: (name: string, options: SelectOptions) => {
      return receive<never>(
        () => selectPlan(name, options),
        (signal, data) => ({ signal, data }),
      );
    },
    child: (name, child, input) => {
      return request(() => {
        checkShape(workflowShape, child, "flow.child() workflow");
        return { kind: "child", name, start: (id) => startRequest([child, id, input]) };
      });
    },
    job: (...[name, job, data, options = {}]) =>
      request(() => jobPlan(name, { job, data, options })),
  };
}

function sleepPlan(name: string, time: number | Date): WaitPlan {
  const until = (now: number): number => {
    return now + toDelay("flow.sleep() ms", types.isDate(time) ? time.getTime() - now : time);
  };
  return { kind: "sleep", name, until };
}

function waitPlan(signal: string, options: WaitOptions): WaitPlan {
  checkShape(optionShapes.waitFor, options, "flow.waitFor() options");
  return signalsPlan("flow.waitFor()", options.name ?? signal, { ...options, signals: [signal] });
}

function selectPlan(name: string, options: SelectOptions): WaitPlan {
  checkShape(optionShapes.select, options, "flow.select() options");
  const { length } = options.signals;
  if (length > 0 && length <= SELECTED_SIGNALS_MAX)
    return signalsPlan("flow.select()", name, options);
  throw invalidArgumentError(
    "flow.select() signals",
    options.signals,
    `1 to ${SELECTED_SIGNALS_MAX} names`,
  );
}

function signalsPlan(method: string, name: string, options: SelectOptions): WaitPlan {
  const { signals, timeoutMs = Infinity, until: date = Infinity } = options;
  for (const signal of signals) checkIdFormat(`${method} signal`, signal);
  const until = (now: number): number | undefined => {
    const ms = Math.min(timeoutMs, Number(date) - now);
    return ms === Infinity ? undefined : now + toDelay(`${method} timeoutMs`, ms);
  };
  return { kind: "signal", name, signals: [...signals], until };
}

function jobPlan(name: string, call: JobCall): ChildPlan {
  checkShape(jobShape, call.job, "flow.job() job");
  checkShape(jobCallOptionsShape, call.options, "flow.job() options");
  const start: ChildPlan["start"] = async (defaultId) => {
    const { id = defaultId } = call.options;
    const { payload, meta, ...event } = await eventOfJob(call, false);
    return {
      ...event,
      id,
      input: String(payload),
      meta: tagsAsText(meta),
      hasOwnId: id !== defaultId,
    };
  };
  return { kind: "job", name, start };
}
