/**
 * Implements `tx.workflows`. An async transaction applies its commands at commit, but signal() and
 * cancel() reply at once: see engine/library/run-reply-predictor.ts.
 */
import { checkShape } from "../../engine/common/shape.ts";
import type { Handle } from "../../engine/library/jobs-api.ts";
import type { SignalArguments, WorkflowsScope } from "../../engine/library/workflows-api.ts";
import type { CancelRunRequest, RunCommand } from "../../models/events/run-data/run-requests.ts";
import { chainAwaitable, sendInOrder } from "../job-store.ts";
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

export function cancelRequest(
  ...[workflow, id, options = {}]: Parameters<WorkflowsScope["cancel"]>
): CancelRunRequest {
  const run = runAddress(workflow, id);
  checkShape(optionShapes.cancel, options, "workflows.cancel() options");
  return { ...run, undo: options.undo };
}

export const workflowWriteOperations = {
  start(store: JobStore, tx: JobTransaction, ...args: StartArguments): Awaitable<Handle<never>> {
    const request = startRequest(args, tx.isSync);
    const change = chainAwaitable(request, (each): Change => {
      return { command: { operation: "startRun", request: each }, inDocument: () => false };
    });
    return chainAwaitable(apply(store, tx, change), () =>
      chainAwaitable(request, (run) => new WorkflowRunHandle<never>(store, run)),
    );
  },
  signal(store: JobStore, tx: JobTransaction, ...args: SignalArguments): Awaitable<boolean> {
    const change = chainAwaitable(prepareSignal(args, tx.isSync), (signal): Change => {
      const command = { operation: "signalRun", request: signal.request } as const;
      return { command, inDocument: () => signalDocument(tx, signal) };
    });
    return apply(store, tx, change);
  },
  cancel(store: JobStore, tx: JobTransaction, ...args: Parameters<WorkflowsScope["cancel"]>) {
    const command = { operation: "cancelRun", request: cancelRequest(...args) } as const;
    return apply(store, tx, { command, inDocument: () => cancelDocument(tx, command.request) });
  },
};

function apply(store: JobStore, tx: JobTransaction, given: Awaitable<Change>): Awaitable<boolean> {
  const prepared = chainAwaitable(given, (change) => {
    const { request } = change.command;
    const found = tx.isSync
      ? isDocumentRunIn(tx, request)
      : waitForRequestRate(store, () => isDocumentRun(store, request));
    return chainAwaitable(found, (isDocument) => ({ ...change, isDocument }));
  });
  const send = ({ command, inDocument, isDocument }: Awaited<typeof prepared>) => {
    if (isDocument) return inDocument();
    const wantsReply = !tx.isSync && command.operation !== "startRun";
    const reply: unknown = tx.events.changeRun({ ...command, wantsReply });
    return chainAwaitable(reply, (isAccepted) => isAccepted !== false);
  };
  return sendInOrder(tx, prepared, send, ({ isDocument }) => isDocument);
}
