/**
 * Implements `tx.workflows`. An async transaction applies its commands at commit, but signal() and
 * cancel() reply at once. They read the run and predict the reply; if the commit gives another, the
 * transaction has a conflict and runs again.
 */
import { checkShape } from "../../engine/common/shape.ts";
import type { Handle } from "../../engine/library/jobs-api.ts";
import type { SignalArguments, WorkflowsScope } from "../../engine/library/workflows-api.ts";
import { unknownRunError } from "../../models/events/runs/run-errors.ts";
import type {
  CancelRunRequest,
  RunAddress,
  RunCommand,
} from "../../models/events/run-data/run-requests.ts";
import { acceptsCancel, acceptsSignals } from "../../models/events/run-data/run-types.ts";
import { chainAwaitable } from "../job-store.ts";
import type { Awaitable, JobStore, JobTransaction } from "../job-store.ts";
import { cancelDocument, signalDocument } from "./documents/document-changes.ts";
import { isDocumentRun, isDocumentRunIn } from "./documents/run-document.ts";
import { WorkflowRunHandle } from "./run-handle.ts";
import { prepareSignal, startRequest } from "./run-inputs.ts";
import type { StartArguments } from "./run-inputs.ts";
import { runAddress } from "./run-names.ts";
import { optionShapes } from "./workflow-arguments.ts";
import { waitForRequestRate } from "../until-available.ts";

interface Change {
  readonly command: Extract<RunCommand, { operation: "startRun" | "signalRun" | "cancelRun" }>;
  /** Makes the change instead if the run is a document of 0.2.0. */
  inDocument(): Awaitable<boolean>;
}

/** What an async transaction has done to a run so far. */
interface PendingRun {
  lastCall: Promise<unknown>;
  isStarted?: boolean;
  isCancelled?: boolean;
}

const pendingRuns = new WeakMap<object, Map<string, PendingRun>>();

export function cancelRequest(
  ...[workflow, id, options = {}]: Parameters<WorkflowsScope["cancel"]>
): CancelRunRequest {
  const run = runAddress(workflow, id);
  checkShape(optionShapes.cancel, options, "workflows.cancel() options");
  return { ...run, undo: options.undo };
}

export const workflowWriteOperations = {
  start(store: JobStore, tx: JobTransaction, ...args: StartArguments): Awaitable<Handle<never>> {
    return chainAwaitable(startRequest(args, tx.isSync), (request) => {
      const change: Change = {
        command: { operation: "startRun", request },
        inDocument: () => false,
      };
      return chainAwaitable(
        apply(store, tx, change),
        () => new WorkflowRunHandle<never>(store, request),
      );
    });
  },
  signal(store: JobStore, tx: JobTransaction, ...args: SignalArguments): Awaitable<boolean> {
    return chainAwaitable(prepareSignal(args, tx.isSync), (signal) => {
      const command = { operation: "signalRun", request: signal.request } as const;
      return apply(store, tx, { command, inDocument: () => signalDocument(tx, signal) });
    });
  },
  cancel(store: JobStore, tx: JobTransaction, ...args: Parameters<WorkflowsScope["cancel"]>) {
    const command = { operation: "cancelRun", request: cancelRequest(...args) } as const;
    return apply(store, tx, { command, inDocument: () => cancelDocument(tx, command.request) });
  },
};

function apply(
  store: JobStore,
  tx: JobTransaction,
  { command, inDocument }: Change,
): Awaitable<boolean> {
  const { request } = command;
  if (tx.isSync)
    return isDocumentRunIn(tx, request) === true
      ? inDocument()
      : tx.events.changeRun(command) === true;
  const pending = pendingRun(store, tx, request);
  // Calls on one run keep their order, even if they are not awaited.
  const reply = pending.lastCall.then(async () => {
    if (await waitForRequestRate(store, () => isDocumentRun(store, request))) return inDocument();
    if (pending.isCancelled === true) return false;
    const expected = await waitForRequestRate(store, () => predictReply(store, command, pending));
    await tx.events.changeRun({ ...command, expected });
    if (command.operation === "startRun") pending.isStarted = true;
    if (command.operation === "cancelRun" && expected === true) pending.isCancelled = true;
    return expected ?? true;
  });
  pending.lastCall = reply.catch(() => {});
  return reply;
}

function pendingRun(
  { namespace }: JobStore,
  { attempt }: JobTransaction,
  { topic, id }: RunAddress,
): PendingRun {
  const runs = pendingRuns.get(attempt) ?? new Map<string, PendingRun>();
  const key = JSON.stringify([namespace, topic, id]);
  const run = runs.get(key) ?? { lastCall: Promise.resolve() };
  pendingRuns.set(attempt, runs.set(key, run));
  return run;
}

async function predictReply(
  store: JobStore,
  { operation, request }: Change["command"],
  { isStarted = false }: PendingRun,
): Promise<boolean | undefined> {
  if (operation === "startRun") return undefined;
  const { topic, id } = request;
  const signalId = operation === "signalRun" ? request.signalId : undefined;
  const run = await store.data().events.getRun({ topic, id, signalId, isBrief: true });
  if (run === undefined && isStarted) return true;
  if (operation === "cancelRun") return run !== undefined && acceptsCancel(run, request.undo);
  if (run === undefined) throw unknownRunError(request);
  return run.isSignalKnown === true || acceptsSignals(run);
}
