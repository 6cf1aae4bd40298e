/** Consumes the events of a workflow, claims their runs, and executes them. */
import { AsyncResource } from "node:async_hooks";
import { isDeepStrictEqual } from "node:util";
import { CronosError, isCronosError } from "../../base/errors.ts";
import { withoutUndefined } from "../../base/without-undefined.ts";
import type { EventDelivery, EventWorker } from "../../engine/events/events-api.ts";
import type { JobWorkOptions } from "../../engine/library/jobs-api.ts";
import { WORKER_GROUP_NAME_DEFAULT } from "../../models/events/results/event-results.ts";
import type { ClaimedRun } from "../../models/events/run-data/run-requests.ts";
import { RUN_KEY_TAG } from "../../models/events/run-data/run-types.ts";
import type { JobStore } from "../job-store.ts";
import { retryUntilAvailable } from "../until-available.ts";
import { startWorkerWithSetup } from "../worker-with-setup.ts";
import { importDocument } from "./documents/import-document.ts";
import { MirroredSession } from "./documents/mirrored-session.ts";
import { globalNamespace } from "../../engine/common/session-namespace.ts";
import { ExecutionCache } from "./execution-cache.ts";
import { WorkflowExecution } from "./execution.ts";
import { executeDelivery } from "./run-delivery.ts";
import { RunHistory } from "./run-history.ts";
import { readInput, settingsOf } from "./run-inputs.ts";
import type { AnyWorkflow } from "./run-inputs.ts";
import { workflowTopic } from "./run-names.ts";
import { RunSession } from "./run-session.ts";
import type { WorkerContext } from "./run-session.ts";

/** The kinds of warnings that each definition has caused, in the workers of all namespaces. */
const warnings = new WeakMap<AnyWorkflow, Set<string>>();

export function startWorkflowWorker(
  store: JobStore,
  workflow: AnyWorkflow,
  options: JobWorkOptions,
): EventWorker {
  const cache = new ExecutionCache();
  let isClosing = false;
  const worker: WorkerContext = {
    store,
    workflow,
    // Start timers in the async context of work()'s caller. In the handler's context, they would
    // let a simulated clock advance while a step is running.
    after: AsyncResource.bind((ms: number, fire: () => void) => store.clock.after(ms, fire)),
    isClosing: () => isClosing,
    warnOnce: (kind, message) => {
      const kinds = warnings.get(workflow) ?? new Set();
      if (!kinds.has(kind)) process.emitWarning(message, "CronosDB");
      warnings.set(workflow, kinds.add(kind));
    },
  };
  let isAnnounced = false;
  const announce = async (): Promise<boolean | undefined> => {
    const isNewest = await announceSettings(worker);
    isAnnounced = isNewest !== undefined;
    return isNewest;
  };
  return startWorkerWithSetup(store, {
    options: { ...options, topic: workflowTopic(workflow) },
    subscribesLate: workflow.key !== undefined,
    prepare: async () => {
      if ((await announce()) !== false) await setKeyLimits(worker);
    },
    onClosing: () => {
      isClosing = true;
      cache.clear();
    },
    handle: async (event) => {
      if (!isAnnounced) await retryUntilAvailable(store, announce, event);
      const execution = await openExecution(worker, event, cache.take(event.id));
      if (execution === undefined) return;
      await executeDelivery(execution);
      if (execution.isSuspended && !isClosing) cache.keep(event.id, execution);
    },
  });
}

/**
 * Returns whether this worker has the highest version, or undefined if the server is too old to
 * tell. It may be upgraded while the worker runs.
 */
async function announceSettings({ store, workflow }: WorkerContext): Promise<boolean | undefined> {
  const { version, runsPerKey } = settingsOf(workflow);
  const request = { topic: workflowTopic(workflow), version, runsPerKey };
  try {
    return await store.data().events.deployWorkflow(request);
  } catch (error) {
    if (isCronosError(error, "INVALID_ARGUMENT")) return undefined;
    throw error;
  }
}

/** `concurrency` and `rate` are limits of the workers' group. The runs themselves enforce `runs`. */
async function setKeyLimits({ store, workflow }: WorkerContext): Promise<void> {
  if (workflow.key === undefined) return;
  const { events } = store.data();
  const topic = workflowTopic(workflow);
  const { concurrency, rate } = workflow.perKey ?? {};
  const isLimited = concurrency !== undefined || rate !== undefined;
  const wanted = isLimited
    ? { tag: RUN_KEY_TAG, ...withoutUndefined({ concurrency, rate }) }
    : undefined;
  const groups = await events.listGroups(topic).catch((error: unknown) => {
    if (isCronosError(error, "NOT_FOUND")) return [];
    throw error;
  });
  const { perKey, ...others } =
    groups.find(({ group }) => group === WORKER_GROUP_NAME_DEFAULT)?.limits ?? {};
  if (perKey !== undefined && perKey.tag !== RUN_KEY_TAG) {
    if (!isLimited) return;
    const fact = `The workers of ${topic} are already limited by the tag "${perKey.tag}"`;
    throw new CronosError(
      "INVALID_ARGUMENT",
      `${fact}: remove that limit, or the workflow's perKey`,
    );
  }
  if (isDeepStrictEqual(perKey, wanted)) return;
  await events.limitGroup(WORKER_GROUP_NAME_DEFAULT, topic, {
    ...others,
    ...(wanted && { perKey: wanted }),
  });
}

/** Returns undefined if the delivery has ended without anything to execute. */
async function openExecution(
  worker: WorkerContext,
  event: EventDelivery,
  cached: WorkflowExecution | undefined,
): Promise<WorkflowExecution | undefined> {
  const claimed = await retryUntilAvailable(
    worker.store,
    () => claim(worker, event, cached?.history),
    event,
  );
  if (claimed === undefined) return undefined;
  const current = cached?.history.epoch === claimed.epoch ? cached : undefined;
  // After a move, the worker's namespace may be another one, whose run has the same id and epoch.
  if (current !== undefined && current.firstClaim.firstNamespace !== claimed.firstNamespace) {
    return openExecution(worker, event, undefined);
  }
  const Session = claimed.documentSignals === undefined ? RunSession : MirroredSession;
  const session = new Session(worker, {
    event,
    claimed,
    history: current?.history ?? new RunHistory(claimed),
  });
  await session.loadHistory();
  current?.resume(session);
  return current ?? beginExecution(session);
}

async function claim(
  { store, workflow }: WorkerContext,
  event: EventDelivery,
  known: RunHistory | undefined,
): Promise<ClaimedRun | undefined> {
  const { events } = store.data();
  const { topic, id, deliveryId } = event;
  // The worker may have started while the server was still too old to name the namespace.
  await store.home.load?.();
  const request = {
    topic,
    id,
    deliveryId,
    ...settingsOf(workflow),
    epoch: known?.epoch,
    after: known?.steps.size,
    namespaceName: store.namespace === globalNamespace.name ? undefined : store.namespace,
  };
  let reply = await events.claimRun(request);
  if (reply.status === "unknown" && (await importDocument(store, event))) {
    reply = await events.claimRun({ ...request, hasNoDocument: true });
  }
  return reply.status === "claimed" ? reply : undefined;
}

async function beginExecution(session: RunSession): Promise<WorkflowExecution | undefined> {
  const execution = new WorkflowExecution(session);
  const input = await readInput(session.worker.workflow, session.claimed).catch((error: unknown) =>
    execution.end({ error }),
  );
  if (input === undefined) return execution;
  const { value, prepared } = input;
  // A stopping run needs only its key, so that a limit counts it while its steps are undone.
  const mustStore = session.stop === undefined || prepared?.key !== undefined;
  if (prepared !== undefined && mustStore && (await session.save({ prepared }))) return undefined;
  if (prepared !== undefined) execution.firstClaim = { ...session.claimed, ...prepared };
  execution.begin(value);
  return execution;
}
