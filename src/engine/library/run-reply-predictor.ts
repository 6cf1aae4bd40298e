/**
 * Computes the replies of signalRun and cancelRun in an async transaction, which applies its commands
 * only at the commit. It reads the run's status, and follows what the transaction's earlier calls do
 * to the run and to its ancestors.
 *
 * Invariant: the commit verifies each reply, and fails with CONFLICT if it has become wrong. Usually
 * it compares the command's own reply. That is impossible if the run is unknown, or if it refuses the
 * command because an ancestor is cancelled: the cancellation may still be in the outbox. Such a command
 * is left out, and the commit first checks the statuses from which the reply was computed.
 */
import { getOrCreate } from "../../base/maps.ts";
import type { RunAddress, RunCommand } from "../../models/events/run-data/run-requests.ts";
import { acceptsCancel, acceptsSignals } from "../../models/events/run-data/run-types.ts";
import { isRunUnfinished } from "../../models/events/run-data/run-types.ts";
import { unknownRunError } from "../../models/events/runs/run-errors.ts";
import { digestOfStatus } from "../../models/events/runs/run-status.ts";
import type { RunStatus, RunStatusRequest } from "../../models/events/runs/run-status.ts";
import type { DeferredEventOperation } from "./deferred-event-operation.ts";
import { PredictedRun } from "./predicted-run.ts";
import { QueuedRunCalls } from "./queued-run-calls.ts";
import type { QueuedRunCall } from "./queued-run-calls.ts";

export type SignalOrCancel = Extract<RunCommand, { operation: "signalRun" | "cancelRun" }>;

export interface RunReplyPredictorDependencies {
  read(request: RunStatusRequest): Promise<RunStatus>;
  /** Queues a command for the commit. It must also reach note(). */
  queue(command: RunCommand): void;
}

/** A run after the calls so far, with the reads on which that depends. */
interface Prediction {
  readonly run: PredictedRun;
  readonly reads: readonly StatusRead[];
}

interface StatusRead {
  readonly request: RunStatusRequest;
  readonly status: RunStatus;
}

/** Serves one namespace in one transaction. */
export class RunReplyPredictor {
  readonly #calls = new QueuedRunCalls();
  /** Many children share their ancestors. */
  readonly #ancestors = new Map<string, Promise<RunStatus>>();
  readonly #checked = new Set<string>();

  /** Must be called for each event operation that the transaction queues. */
  note(operation: DeferredEventOperation): void {
    this.#calls.add(operation);
  }

  /** Queues the command, and returns the reply that it will have. Calls must not overlap. */
  async apply(command: SignalOrCancel, deps: RunReplyPredictorDependencies): Promise<boolean> {
    const { operation, request } = command;
    const signalId = operation === "signalRun" ? request.signalId : undefined;
    const own = { topic: request.topic, id: request.id, signalId };
    const { run, reads } = await this.#predict(
      { request: own, status: await deps.read(own) },
      deps,
    );
    const reply = this.#replyOf(command, run);
    if (reply === true || (reply === false && reads.length === 1)) {
      deps.queue({ ...command, expected: reply });
      return reply;
    }
    for (const read of reads) this.#checkAtCommit(read, deps);
    if (reply === undefined) throw unknownRunError(request);
    return reply;
  }

  /** Returns undefined for a signal to an unknown run. */
  #replyOf({ operation, request }: SignalOrCancel, { status }: PredictedRun): boolean | undefined {
    if (operation === "cancelRun")
      return status !== undefined && acceptsCancel(status, request.undo);
    if (status === undefined) return undefined;
    return (
      status.isSignalKnown === true || this.#calls.hasSignal(request) || acceptsSignals(status)
    );
  }

  async #predict(
    read: StatusRead,
    deps: RunReplyPredictorDependencies,
    descendants: readonly StatusRead[] = [],
  ): Promise<Prediction> {
    const { request, status } = read;
    const run = new PredictedRun(request.id, status);
    const calls = this.#calls.on(request);
    const address = this.#calls.hasCancels ? run.status?.parent : undefined;
    const chain = [...descendants, read];
    // The reuse of an expired id can make a run its own ancestor.
    const isCycle = address && chain.some((each) => keyOf(each.request) === keyOf(address));
    const parent =
      address && !isCycle && (await this.#predict(await this.#read(address, deps), deps, chain));
    const inherited = parent ? await this.#cancelsFrom(parent.run, read, deps) : [];
    for (const call of [...calls, ...inherited].sort((a, b) => a.position - b.position))
      run.apply(call);
    return { run, reads: parent && inherited.length > 0 ? [read, ...parent.reads] : [read] };
  }

  /** Returns the cancellations that the parent sends to this child (run-children.ts). */
  async #cancelsFrom(
    parent: PredictedRun,
    { request: child, status }: StatusRead,
    deps: RunReplyPredictorDependencies,
  ): Promise<readonly QueuedRunCall[]> {
    const sent = parent.sentToChildren;
    if (sent.length === 0 || status?.state === "unknown" || status?.parent === undefined) return [];
    const isCurrent = status.parent.historyId === parent.status?.historyId;
    // The children from before a restart outlive a cancellation that can be resumed.
    if (status.isAwaited === true) return sent.filter(({ stop }) => isCurrent || !stop.isResumable);
    if (!isCurrent) return [];
    if (!isRunUnfinished(status))
      return status.state === "failed" ? sent.map((each) => ({ ...each, kind: "disown" })) : [];
    // The child was retried by itself. The parent cancels it only if it knows it as failed.
    const { topic, id } = status.parent;
    const known = await deps.read({ topic, id, child: { topic: child.topic, id: child.id } });
    return known?.state !== "unknown" && known?.isDeadChild === true ? sent : [];
  }

  async #read({ topic, id }: RunAddress, deps: RunReplyPredictorDependencies): Promise<StatusRead> {
    const request = { topic, id };
    const status = await getOrCreate(this.#ancestors, keyOf(request), () => deps.read(request));
    return { request, status };
  }

  #checkAtCommit({ request, status }: StatusRead, deps: RunReplyPredictorDependencies): void {
    const seenStatus = digestOfStatus(status);
    const key = JSON.stringify([request, seenStatus]);
    if (this.#checked.has(key)) return;
    const signal = { ...request, name: "check", data: "null" };
    deps.queue({ operation: "signalRun", request: signal, seenStatus, expected: true });
    this.#checked.add(key);
  }
}

function keyOf({ topic, id }: RunAddress): string {
  return JSON.stringify([topic, id]);
}
