/** Validates the requests about workflow runs, for all protocols. The model trusts them. */
import { invalidArgumentError } from "../../base/invalid-argument.ts";
import type { ListRunsRequest } from "../../models/events/runs/list-runs.ts";
import type { RunStatusRequest } from "../../models/events/runs/run-status.ts";
import type * as reads from "../../models/events/runs/run-reader.ts";
import type * as writes from "../../models/events/run-data/run-requests.ts";
import { runStates, stepKinds, stepStates } from "../../models/events/run-data/run-types.ts";
import type {
  OriginalError,
  StepFailure,
  StepRow,
  StoredSignal,
} from "../../models/events/run-data/run-types.ts";
import {
  NAMESPACE_DEPTH_MAX,
  NAMESPACE_NAME_BYTES_MAX,
} from "../../models/namespaces/namespace-path.ts";
import { objectShape, objectWithFields, oneOf, optional, shapeError } from "../common/shape.ts";
import type { FieldShapes, Shape } from "../common/shape.ts";
import {
  anyTopic,
  boundedList,
  count,
  delay,
  errorText,
  flag,
  integerBetween,
  keyNumber,
  name,
  payload,
  priority,
  tags,
  textBetween,
  time,
  token,
  workflowTopic,
} from "./run-field-shapes.ts";
import type { RunsApi } from "./runs-api.ts";

/** A field that does not fit the other fields, and what was expected of it. */
type Mismatch<T> = readonly [field: keyof T & string, expected: string] | undefined;

/** Like objectWithFields(), but also checks how the fields relate to each other. */
function consistentObject<T extends object>(
  fields: FieldShapes<T>,
  findMismatch: (value: T) => Mismatch<T>,
): Shape {
  const { expected, accepts, refusal } = objectWithFields<T>(fields);
  return {
    expected,
    accepts: (given) => accepts(given) && findMismatch(given as T) === undefined,
    refusal: (given, path) => {
      const mismatch = accepts(given) ? findMismatch(given as T) : undefined;
      if (mismatch === undefined) return refusal?.(given, path);
      const [field, wanted] = mismatch;
      return invalidArgumentError(`${path}.${field}`, (given as T)[field], wanted);
    },
  };
}

function findDueTimeMismatch(request: writes.RunScheduling): Mismatch<writes.RunScheduling> {
  if (request.at === undefined || request.in === undefined) return undefined;
  return ["in", 'either "at" or "in"'];
}

function findStepMismatch({
  kind,
  state,
  start,
  undoes,
}: writes.StepChange): Mismatch<writes.StepChange> {
  if (undoes !== undefined && kind !== "undo") return ["kind", '"undo" for a step with "undoes"'];
  if (start === undefined) return undefined;
  if (kind !== "child" && kind !== "job")
    return ["kind", '"child" or "job" for a step with "start"'];
  if (state !== "waiting") return ["state", '"waiting" for a step with "start"'];
  if (kind === "job" || workflowTopic.accepts(start.topic)) return undefined;
  return ["start", `a topic that is ${workflowTopic.expected}`];
}

function findConclusionMismatch({
  wait,
  end,
  restart,
}: writes.SaveRunRequest): Mismatch<writes.SaveRunRequest> {
  const expected = 'at most one of "wait", "end" and "restart"';
  if (wait && end) return ["end", expected];
  return restart && (wait ?? end) ? ["restart", expected] : undefined;
}

const names = optional(boundedList(name));
const limit = optional(integerBetween(1));
const address = { topic: workflowTopic, id: name };
const target = { ...address, unlessDocument: optional(flag) };
const delivery = { topic: workflowTopic, deliveryId: token, id: optional(name) };
const scheduling = {
  at: optional(keyNumber),
  in: optional(delay),
  priority: optional(priority),
  meta: optional(tags),
};
const input = { input: payload, isParsed: optional(flag), key: optional(name) };
const settings = {
  version: optional(count),
  retentionMs: optional(count),
  timeoutMs: optional(count),
  runsPerKey: limit,
};
const trace = objectWithFields({
  traceparent: textBetween(1, 55),
  tracestate: optional(textBetween(1, 512)),
});
const start = { ...target, ...scheduling, ...input, ...settings, trace: optional(trace) };
const signal = { name, data: payload, at: keyNumber, id: optional(name) };
const failure = { error: errorText, stack: optional(errorText) };

const errorCode: Shape = {
  expected: `a number or ${errorText.expected}`,
  accepts: (given) => typeof given === "number" || errorText.accepts(given),
};
const originalError = objectWithFields<OriginalError>({
  name: errorText,
  message: errorText,
  code: optional(errorCode),
});

const step = {
  name,
  kind: oneOf(stepKinds),
  state: oneOf(stepStates),
  until: optional(time),
  signals: names,
  result: optional(payload),
  hasUndo: optional(flag),
  undoes: optional(name),
  failure: optional(
    objectWithFields<StepFailure>({ ...failure, original: optional(originalError) }),
  ),
};

const childStart = consistentObject<NonNullable<writes.StepChange["start"]>>(
  { ...start, topic: anyTopic, hasOwnId: optional(flag), isNewOnly: optional(flag) },
  findDueTimeMismatch,
);

const stepChange = consistentObject<writes.StepChange>(
  { ...step, startedAt: optional(time), isPostponed: optional(flag), start: optional(childStart) },
  findStepMismatch,
);

const stepRow = objectWithFields<StepRow>({
  ...step,
  index: keyNumber,
  startedAt: time,
  finishedAt: optional(time),
  sequence: optional(keyNumber),
  failures: count,
  attempts: optional(boundedList(objectWithFields({ attempt: count, at: time, error: errorText }))),
  signal: optional(name),
  child: optional(objectWithFields({ topic: anyTopic, id: name, isDocument: optional(flag) })),
  hasChildDied: optional(flag),
  isForced: optional(flag),
  isUndone: optional(flag),
  signalId: optional(name),
  signalNumber: optional(keyNumber),
  round: optional(count),
  firstSequence: optional(count),
  undoneResult: optional(payload),
  isCopy: optional(flag),
});

const saveRun = consistentObject<writes.SaveRunRequest>(
  {
    ...delivery,
    revision: count,
    prepared: optional(objectWithFields<writes.RunInput>(input)),
    steps: optional(boundedList(stepChange)),
    waits: names,
    failure: optional(
      objectWithFields<writes.RunFailure>({
        ...failure,
        retrySteps: names,
        lastStep: optional(name),
        needsForce: optional(flag),
      }),
    ),
    isUndoing: optional(flag),
    wait: optional(objectWithFields({ at: optional(time) })),
    end: optional(objectWithFields({ result: optional(payload), undoError: optional(errorText) })),
    restart: optional(objectWithFields<writes.RunInput>(input)),
    unreceived: names,
    documentSignals: optional(boundedList(objectWithFields<StoredSignal>(signal))),
  },
  findConclusionMismatch,
);

const importRun = consistentObject<writes.ImportRunRequest>(
  {
    ...address,
    ...scheduling,
    input: payload,
    createdAt: keyNumber,
    retentionMs: count,
    parent: optional(objectWithFields<writes.RunAddress>(address)),
    steps: boundedList(stepRow),
    mustReach: optional(name),
    version: optional(count),
    signals: boundedList(objectWithFields({ ...signal, isRead: flag })),
    isFork: optional(flag),
  },
  (request) => {
    const distinct = new Set(request.steps.map((each) => each.name));
    if (distinct.size < request.steps.length) return ["steps", "steps with different names"];
    return findDueTimeMismatch(request);
  },
);

const writeShapes: Record<keyof writes.RunWrites, Shape> = {
  startRun: consistentObject<writes.StartRunRequest>(start, findDueTimeMismatch),
  signalRun: objectWithFields<writes.SignalRunRequest>({
    ...target,
    name,
    data: payload,
    signalId: optional(name),
  }),
  cancelRun: objectWithFields<writes.CancelRunRequest>({ ...target, undo: optional(flag) }),
  retryRun: objectWithFields<writes.RetryRunRequest>({ ...target, force: optional(flag) }),
  forkRun: objectWithFields<writes.ForkRunRequest>({
    ...target,
    newId: name,
    version: optional(count),
    from: optional(name),
  }),
  importRun,
  deployWorkflow: objectWithFields<Omit<writes.DeployWorkflowRequest, "id">>({
    topic: workflowTopic,
    version: settings.version,
    runsPerKey: settings.runsPerKey,
  }),
  claimRun: objectWithFields<writes.ClaimRunRequest>({
    ...delivery,
    ...settings,
    after: optional(keyNumber),
    epoch: optional(count),
    hasNoDocument: optional(flag),
    skipsImported: optional(flag),
    namespaceName: optional(textBetween(1, NAMESPACE_DEPTH_MAX * (NAMESPACE_NAME_BYTES_MAX + 1))),
  }),
  saveRun,
  writeOutput: objectWithFields<writes.WriteOutputRequest>({
    ...delivery,
    topic: anyTopic,
    stream: optional(name),
    chunks: boundedList(payload),
    step: optional(name),
    attempt: optional(count),
    writer: optional(token),
    sequence: optional(count),
  }),
};

export const runRequestShapes: Readonly<Record<keyof RunsApi, Shape>> = {
  ...writeShapes,
  getRun: objectWithFields<reads.GetRunRequest>({
    ...address,
    isBrief: optional(flag),
  }),
  getRunStatus: objectWithFields<RunStatusRequest>({
    ...address,
    signalId: optional(name),
    child: optional(objectWithFields(address)),
  }),
  listRunSteps: objectWithFields<reads.ListRunStepsRequest>({
    ...address,
    from: optional(keyNumber),
    limit,
    names,
  }),
  listRunSignals: objectWithFields<reads.ListRunSignalsRequest>({
    ...address,
    after: optional(token),
  }),
  listRuns: objectWithFields<ListRunsRequest>({
    topic: workflowTopic,
    state: optional(oneOf(runStates)),
    meta: optional(tags),
    version: optional(count),
    isBlocked: optional(flag),
    since: optional(time),
    until: optional(time),
    order: optional(oneOf(["id", "newest"])),
    limit,
    after: optional(textBetween(0, 256)),
  }),
  countRuns: objectWithFields({ topic: workflowTopic }),
  readOutput: objectWithFields<reads.ReadOutputRequest>({
    topic: anyTopic,
    id: name,
    stream: optional(name),
    after: optional(keyNumber),
  }),
};

/** The shape of a command without the fields of its request, which checkRunCommand() checks. */
export const runCommandShape = objectWithFields<Record<keyof writes.RunCommand, unknown>>({
  operation: oneOf(Object.keys(writeShapes)),
  request: objectShape,
  expected: optional(flag),
  wantsReply: optional(flag),
  seenStatus: optional(token),
  isDeferred: optional(flag),
});

/** Throws INVALID_ARGUMENT or TOO_LARGE unless the model may be given the request. */
export function checkRunRequest(operation: keyof RunsApi, request: unknown): void {
  const shape = runRequestShapes[operation];
  if (!shape.accepts(request)) throw shapeError(shape, request, `${operation}() request`);
}

export function checkRunCommand(command: writes.RunCommand): void {
  if (!runCommandShape.accepts(command)) throw shapeError(runCommandShape, command, "command");
  checkRunRequest(command.operation, command.request);
}
