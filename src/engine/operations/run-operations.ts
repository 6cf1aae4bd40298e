/**
 * The operation table for workflow runs and output streams.
 *
 * The 0.2.0 library ran workflows with event and bucket commands. A rule that names one of those
 * also applies to the operation that has replaced it, so that existing users keep their access.
 */
import type { RunWrites } from "../../models/events/run-data/run-requests.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../../models/events/run-data/run-types.ts";
import { isStepIdOfWorkflow } from "../../models/events/run-data/step-ids.ts";
import type { RequestedCommand } from "../auth/access-request.ts";
import { abortSignalShape, numberShape, objectWithFields, optional } from "../common/shape.ts";
import { runRequestShapes } from "../events/run-request-shapes.ts";
import type { RunsApi } from "../events/runs-api.ts";
import { defineCallSignature } from "./check-calls.ts";
import { defineEventOperation, extractRequestTopic } from "./define-event-operation.ts";
import type { EventOperation, EventOperationSpec } from "./define-event-operation.ts";
import { parseCommandRule, readUnvalidatedField } from "./operation.ts";
import type { OperationArguments } from "./operation.ts";

const rulesNaming = (target: string) => [`+${target}`, `-${target}`];
const publishing = rulesNaming("event.publish");
const acknowledging = rulesNaming("event.ack");
const working = ["+event.ack", "+workflow.claim"];

function writeRule(name: string, rules: readonly string[]): RequestedCommand {
  return { ...parseCommandRule(`workflow.${name} write event slow`), rules };
}

/** Reads are not in @event, because "-@event" has never denied them. */
function readRule(name: string, more: readonly string[] = []): RequestedCommand {
  const rules = [...rulesNaming("bucket.query"), ...rulesNaming("@document"), "+@event", ...more];
  return { ...parseCommandRule(`workflow.${name} read slow`), rules };
}

function define(
  name: keyof RunsApi,
  rule: RequestedCommand,
  routing: Pick<EventOperationSpec, "at" | "merge"> = { at: "run" },
): EventOperation {
  const takes = defineCallSignature({ request: runRequestShapes[name] });
  return defineEventOperation(rule, extractRequestTopic, { takes, ...routing });
}

function withTopicAccess(
  access: Record<"reads" | "writes", boolean>,
  operation: EventOperation,
): EventOperation {
  const needs: EventOperation["needs"] = (args, scope) => {
    return operation.needs(args, scope).map((request) => ({ ...request, ...access }));
  };
  return { ...operation, needs };
}

export function isWorkflowTopic(topic: unknown): boolean {
  return typeof topic === "string" && topic.startsWith(WORKFLOW_TOPIC_PREFIX);
}

/**
 * Lets the rules of a worker allow the calls that `isOfWorker` selects. Every worker of a workflow
 * with a key reads the limits of its group, and sets them to the workflow's `perKey`.
 */
export function allowedToWorkflowWorkers(
  isOfWorker: (args: OperationArguments) => boolean,
  operation: EventOperation,
): EventOperation {
  const needs: EventOperation["needs"] = (args, scope) => {
    const requests = operation.needs(args, scope);
    if (!isOfWorker(args)) return requests;
    return requests.map((each) => ({ ...each, rules: [...(each.rules ?? []), ...working] }));
  };
  return { ...operation, needs };
}

/** Defines a write that also returns or copies the data of a run. */
function defineUpdate(name: keyof RunWrites, rule: RequestedCommand): EventOperation {
  return withTopicAccess({ reads: true, writes: true }, define(name, rule));
}

const startRun = define("startRun", writeRule("start", publishing));
const startJob = define("startRun", parseCommandRule("event.publish write event slow"));
const saveSteps = defineUpdate("saveRun", writeRule("step", acknowledging));

/** A step that takes over an existing job returns its result, and cancels it with the run. */
const takeOverJob = [
  parseCommandRule("event.result read event slow observe blocking"),
  {
    ...parseCommandRule("event.result read event slow blocking"),
    rules: rulesNaming("@payloads"),
  },
  parseCommandRule("event.cancel write event slow"),
].map((rule) => define("startRun", rule));

/** Whether a job step may find a job that its workflow has not added. */
function mayTakeOverJob(topic: unknown, start: unknown): boolean {
  if (readUnvalidatedField(start, "isNewOnly") === true) return false;
  const id = readUnvalidatedField(start, "id");
  return typeof topic !== "string" || typeof id !== "string" || !isStepIdOfWorkflow(topic, id);
}

const needsOfSave: EventOperation["needs"] = (args, scope) => {
  const topic = readUnvalidatedField(args[0], "topic");
  const steps = readUnvalidatedField(args[0], "steps");
  const starts = (Array.isArray(steps) ? steps : []).flatMap((step: unknown) => {
    const start = readUnvalidatedField(step, "start");
    if (start === undefined) return [];
    if (readUnvalidatedField(step, "kind") === "child") return startRun.needs([start], scope);
    const operations = mayTakeOverJob(topic, start) ? [startJob, ...takeOverJob] : [startJob];
    return operations.flatMap((operation) => operation.needs([start], scope));
  });
  return [...saveSteps.needs(args, scope), ...starts];
};

const retry = writeRule("retry", [...rulesNaming("redrivedeadletters"), "+@admin", "+@dangerous"]);
const claiming = writeRule("claim", acknowledging);
const importing = writeRule("import", [...working, "+workflow.fork", "+bucket.update"]);

/** Each of these is one atomic operation on one shard. */
export const runWriteOperations = {
  startRun,
  signalRun: define("signalRun", writeRule("signal", publishing)),
  cancelRun: {
    ...define("cancelRun", writeRule("cancel", rulesNaming("event.cancel"))),
    isUnlimited: true,
  },
  retryRun: define("retryRun", retry),
  forkRun: defineUpdate("forkRun", writeRule("fork", publishing)),
  importRun: { ...defineUpdate("importRun", importing), isUnlimited: true },
  deployWorkflow: { ...defineUpdate("deployWorkflow", claiming), isUnlimited: true },
  claimRun: { ...defineUpdate("claimRun", claiming), isUnlimited: true },
  saveRun: { ...saveSteps, needs: needsOfSave, isUnlimited: true },
  // As for a progress report, either kind of access is enough for one who has the delivery.
  writeOutput: withTopicAccess(
    { reads: false, writes: false },
    define("writeOutput", writeRule("write", working)),
  ),
} satisfies Record<keyof RunWrites, EventOperation>;

/** Returns how many events the operation with this name counts as, for `eventsPerSecond`. */
export function eventsOfRunOperation(name: unknown): number {
  return name === "startRun" || name === "forkRun" || name === "signalRun" ? 1 : 0;
}

const get = readRule("get", working);
const list = readRule("list");
/** Output consists of payloads, so it is refused where they would be hidden. */
const output = {
  ...parseCommandRule("workflow.read read event slow blocking"),
  rules: [...rulesNaming("event.result"), "-@payloads"],
};
const waitOptions = objectWithFields({
  waitMs: optional(numberShape),
  signal: optional(abortSignalShape),
});
/** A divided topic has no run rows, so all its shards reply alike. */
const anyShard = { at: "run", merge: "first" } as const;

export const runOperations = {
  ...runWriteOperations,
  getRun: define("getRun", get, { at: "run", merge: "custom" }),
  getRunStatus: define("getRunStatus", get, { at: "run", merge: "custom" }),
  listRunSteps: define("listRunSteps", get, anyShard),
  listRunSignals: define("listRunSignals", get, anyShard),
  listRuns: define("listRuns", list, anyShard),
  countRuns: define("countRuns", list, anyShard),
  readOutput: {
    ...define("readOutput", output, { at: "any", merge: "custom" }),
    ...defineCallSignature({
      request: runRequestShapes.readOutput,
      options: optional(waitOptions),
    }),
  },
} satisfies Record<keyof RunsApi, EventOperation>;
