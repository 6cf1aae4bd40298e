/**
 * The workflow runs of one shard. A run's rows belong to its workflow's topic, so they change in one
 * operation with its event, and move with the topic. docs/design/workflows.md has the reasons.
 */
import type { ClusterCapabilities } from "../../../base/capabilities.ts";
import { CronosError } from "../../../base/errors.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { unknownDeliveryError } from "../deliveries/delivery-errors.ts";
import { topicRef } from "../messages/topic-ref.ts";
import type { TopicRef } from "../messages/topic-ref.ts";
import { readJsonRow } from "../results/batch-rows.ts";
import type { BatchChildOutcome } from "../results/batch-rows.ts";
import type { EndedEvent } from "../results/linked-event.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import type { Topic } from "../topics/topic.ts";
import { claimRun, eventOfRunEnded, stopOfCancelledEvent } from "./claim-run.ts";
import type { DraftedEnds } from "../changes/drafted-ends.ts";
import type { FiredEventStateReader } from "../changes/fired-states.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import { findStoredEvent } from "../topics/lookup.ts";
import type { EventChange } from "../changes/pending-event-editor.ts";
import { EndDrafter } from "./end-drafter.ts";
import type { EndDrafterDependencies, RunEndsToDraft } from "./end-drafter.ts";
import { deleteRun, isCancelledJoin, cancelRun, isRepairable, retryRun } from "./end-run.ts";
import { forkRun } from "./fork-run.ts";
import type { ChildStartDependencies } from "./drafted-child-starts.ts";
import { DraftedRunCommands } from "./drafted-commands.ts";
import type { DraftedCommandsDependencies, StartOrSignal } from "./drafted-commands.ts";
import { SAVE_DRAFTS_MAX, writeSteps } from "./drafted-steps.ts";
import type { Drafted, DraftRegistry } from "../../../shard/write-draft.ts";
import type { DraftedSteps } from "./open-run.ts";
import { RunOperation } from "./open-run.ts";
import { writeOutput } from "./output-streams.ts";
import type { RunMessage } from "../results/run-message.ts";
import { ReservedRuns } from "./reserved-runs.ts";
import type { RunCancellation } from "./run-cancellation.ts";
import { formatRunLabel, unknownRunError } from "./run-errors.ts";
import { RunEventAdapter } from "./run-event-adapter.ts";
import type { RunEventAdapterDependencies } from "./run-event-adapter.ts";
import { addSignal, checkInboxSpace, isSignalKnown } from "./run-inbox.ts";
import { isWorkflowTopic, runRowKey } from "./run-keys.ts";
import { receiveRunMessage } from "./run-messages.ts";
import { noRuns, RunReader } from "./run-reader.ts";
import type { RunReaderDependencies, RunReads } from "./run-reader.ts";
import type {
  CancelRunRequest,
  RunCommand,
  RunReply,
  SaveRunRequest,
  SignalRunRequest,
} from "../run-data/run-requests.ts";
import { digestOfStatus } from "./run-status.ts";
import { RunTimers } from "./run-timers.ts";
import type { RunTimerDependencies } from "./run-timers.ts";
import {
  acceptsCancel,
  acceptsSignals,
  isRunUnfinished,
  WORKFLOW_TOPIC_PREFIX,
} from "../run-data/run-types.ts";
import type { RunRow } from "../run-data/run-types.ts";
import { checkForSkippedRuns } from "./skipped-runs.ts";
import { RUNS_PER_OPERATION } from "./key-slots.ts";
import { replaceStart } from "./replace-start.ts";
import { eventErrorNumber } from "../messages/event-error.ts";
import type { EventList } from "../messages/event-list.ts";
import { decodeEvent } from "../messages/stored-event.ts";
import { sameTopic, topicName } from "../publish/publish.ts";
import type { PublishOutcome } from "../publish/publish.ts";
import { saveRun } from "./save-run.ts";
import {
  canMoveStart,
  createSkippedRun,
  findOrCreateRun,
  importRun,
  moveStart,
  startRun,
} from "./start-run.ts";
import { storeCommittedWork } from "./committed-work.ts";
import { linkAddedBy } from "../results/run-message.ts";
import { TOPICS_MAX } from "../topics/topic.ts";
import type { NewRunWorkQuota } from "./new-work-quota.ts";
import { tagsOfRun } from "./run-scheduling.ts";
import { deployWorkflow, hasDeployedSettings } from "./deployment.ts";
import type { LargeBatches } from "../results/large-batches.ts";

/**
 * The retry policy of a run's event, which fails only if a worker crashes or loses the database.
 * The run counts those interruptions itself, so that its steps are undone before it fails.
 */
const eventRetry = { attempts: 1_000_000, backoffMs: 1000, maxBackoffMs: 30_000 };

export type WorkflowRunsDependencies = RunEventAdapterDependencies &
  Omit<RunTimerDependencies, "operate" | "reserved"> & {
    readonly quota: NewRunWorkQuota;
    readonly largeBatches: LargeBatches;
    readonly capabilities: ClusterCapabilities | undefined;
  };

export class WorkflowRuns {
  readonly timers: RunTimers;
  readonly reserved: ReservedRuns;
  readonly #catalog: TopicCatalog;
  readonly #deps: RunReaderDependencies;
  readonly #capabilities: WorkflowRunsDependencies["capabilities"];
  readonly #quota: NewRunWorkQuota;
  readonly #backlog: LargeBatches["backlog"];
  readonly #drafts: DraftRegistry;
  readonly #childStarts: ChildStartDependencies;
  readonly #ends: EndDrafterDependencies;
  #isReplacing = false;
  #cancellation: RunCancellation | undefined;

  constructor(deps: WorkflowRunsDependencies) {
    const { catalog, clock, results } = deps;
    this.#catalog = catalog;
    this.#quota = deps.quota;
    this.#backlog = deps.largeBatches.backlog;
    this.#drafts = deps.shard.drafts;
    this.#capabilities = deps.capabilities;
    const reserved = (this.reserved = new ReservedRuns(deps));
    this.timers = new RunTimers({ ...deps, reserved, operate: this.#operate.bind(this) });
    this.#deps = {
      clock,
      events: new RunEventAdapter(deps),
      send: (tx, message) => results.outbox.send(tx, message),
      reportEnd: (tx, event, end) => results.batches.count(tx, event, end),
      isIdUsed: (view, { ref }, id) => deps.changes.isKnown(ref, Buffer.from(id), view),
      wakeAt: (topic, at) => this.timers.wakeAt(topic.id, at),
    };
    const { tip } = deps.shard;
    this.#ends = { ...deps, tip, runs: this.#deps };
    this.#childStarts = {
      tip,
      runs: this.#deps,
      catalog,
      isLocal: (view, message) => {
        // An unpublished child of a batch may have the message's id.
        const { backlog = [] } = catalog.find(topicRef(message.namespaceId, message.topic)) ?? {};
        return backlog.length === 0 && results.outbox.isHandledAtOnce(view, message);
      },
      hasEvents: (view, topic, id) => deps.changes.locationsOf(topic, id, view).length > 0,
      openTopic: (tx, message) => void this.#openTopicFor(tx, message),
    };
  }

  /** Runs a command whose request has been validated. */
  apply(
    tx: Transaction,
    namespaceId: number,
    command: RunCommand & Partial<Pick<RunOperation, "draftedSteps">>,
  ): RunReply {
    const { operation, request } = command;
    const ref = topicRef(namespaceId, request.topic);
    const isDefault = operation === "deployWorkflow" && !hasDeployedSettings(request);
    // The topic of a workflow without settings stays as it is until it has a run.
    if (isDefault && this.#catalog.find(ref)?.jobs.hasRunRows !== true) return true;
    const creates = ["startRun", "importRun", "deployWorkflow"].includes(operation);
    const topic = creates ? this.#catalog.ensureWhole(tx, ref) : this.#catalog.findWhole(ref);
    if (topic !== undefined) this.#allowRunRows(tx, topic);
    // A run may so far be only an unpublished child of a batch.
    for (const id of ["id" in request && request.id, "newId" in request && request.newId])
      if (typeof id === "string") this.#backlog.publishNow(tx, topic, [id]);
    if (command.seenStatus !== undefined && operation === "signalRun") {
      const status = digestOfStatus(this.reader(tx, ref).getRunStatus(request));
      return checkedReply(command, status === command.seenStatus);
    }
    const reply =
      topic === undefined
        ? replyWithoutTopic(command)
        : this.#operate(tx, topic, (op) => {
            op.draftedSteps = command.draftedSteps;
            return this.#applyIfSupported(op, command);
          });
    if (reply === true) this.#quota.check(tx, namespaceId, command);
    return checkedReply(command, reply);
  }

  /** Drafts valid commands in time slices. The caller must release the result's draft. */
  draftCommands(
    namespaceId: number,
    commands: () => Iterable<StartOrSignal>,
    earlierNewTopics: number,
  ): Promise<Drafted<DraftedRunCommands> | undefined> {
    const deps: DraftedCommandsDependencies = {
      ...this.#ends,
      earlierNewTopics,
      namespaceId,
      catalog: this.#catalog,
      quota: this.#quota,
      rehearse: applyCommand,
      apply: (tx, command) => this.apply(tx, namespaceId, command),
      openTopic: (tx, ref) => {
        if (this.#capabilities?.nodeWithout("workflowRuns") !== undefined) return undefined;
        const topic = this.#catalog.ensureWhole(tx, ref);
        this.#allowRunRows(tx, topic);
        return topic;
      },
    };
    return this.#drafts.build((draft) => new DraftedRunCommands(deps, draft).write(commands()));
  }

  /** Writes the steps of a large save in time slices. The caller must release the result's draft. */
  async draftSteps(
    namespaceId: number,
    request: SaveRunRequest,
  ): Promise<DraftedSteps | undefined> {
    const { events } = this.#deps;
    const topic = this.#catalog.find(topicRef(namespaceId, request.topic));
    const id = topic && (request.id ?? events.delivered(topic, request.deliveryId)?.id);
    if (topic === undefined || id === undefined) return undefined;
    const deps = this.#childStarts;
    const build = () =>
      this.#drafts.build((draft) => writeSteps(draft, request, { topic, id, deps }));
    // A new draft knows the ids and keys that others have taken meanwhile.
    for (let attempt = 1; ; attempt++) {
      const drafted = await build();
      if (attempt === SAVE_DRAFTS_MAX || drafted?.result.starts.isOutdated !== true) return drafted;
      drafted.draft.release();
    }
  }

  /** Returns undefined for a reschedule of jobs, which their batches and steps do not notice. */
  draftEnds(target: RunEndsToDraft): DraftedEnds | undefined {
    const isNoticed = target.change.kind === "cancel" || isWorkflowTopic(target.topic);
    return isNoticed ? new EndDrafter(this.#ends, target) : undefined;
  }

  /** Keeps the work of a committed transaction whose command apply() has refused. */
  keepCommitted(tx: Transaction, topic: Topic, command: RunCommand): void {
    this.#allowRunRows(tx, topic);
    this.#operate(tx, topic, (op) => storeCommittedWork(op, command));
  }

  /** Returns the reader of a topic. `view` must be the tip, or the running operation. */
  reader(view: ReadView, ref: TopicRef): RunReads {
    const topic = this.#catalog.findOpen(ref);
    return topic === undefined ? noRuns : new RunReader(view, topic, this.#deps);
  }

  receive(tx: Transaction, message: RunMessage): void {
    const { action, namespaceId } = message;
    const ref = topicRef(namespaceId, message.topic);
    const link = linkAddedBy(action);
    const addsLink = link !== undefined;
    if (addsLink && this.#catalog.size >= TOPICS_MAX && !this.#catalog.find(ref)) {
      // Fail the step, because a refused message would block all later ones.
      const end = {
        state: "dead",
        error: `Database must have at most ${TOPICS_MAX} topics`,
      } as const;
      const failed = { kind: "childEnded", link, end, at: tx.now } as const;
      return this.#deps.send(tx, { ...message, topic: link.topic, id: link.id, action: failed });
    }
    const topic = this.#openTopicFor(tx, message);
    if (topic === undefined) {
      if (action.kind === "resumeChild") {
        const parent = { topic: action.link.topic, id: action.link.id };
        const resumed = { kind: "childResumed", link: action.link } as const;
        return this.#deps.send(tx, { ...message, ...parent, action: resumed });
      }
      if (action.kind !== "checkParent") return;
      const ended = { kind: "parentEnded", at: 0 } as const;
      return this.#deps.send(tx, { ...message, ...action.child, action: ended });
    }
    return this.#operate(tx, topic, (op) => receiveRunMessage(op, message));
  }

  #openTopicFor(tx: Transaction, message: RunMessage): Topic | undefined {
    const { action } = message;
    const ref = topicRef(message.namespaceId, message.topic);
    const addsLink = linkAddedBy(action) !== undefined;
    const topic = addsLink ? this.#catalog.ensureWhole(tx, ref) : this.#catalog.findWhole(ref);
    if (topic === undefined) return undefined;
    this.#backlog.publishNow(tx, topic, [message.id]);
    if (addsLink) this.#catalog.changeJobs(tx, topic, { hasBatches: true });
    if (action.kind === "startChild") this.#allowRunRows(tx, topic);
    return topic;
  }

  /** Returns whether the event belongs to an unfinished run, which reports its end itself. */
  eventEnded(
    tx: Transaction,
    { topic, id, position }: EndedEvent,
    end: BatchChildOutcome,
  ): boolean {
    if (!isWorkflowTopic(topic)) return false;
    return this.#operate(tx, topic, (op) => {
      const run = op.find(id) ?? (end.state === "done" ? createSkippedRun(op, id) : undefined);
      if (run === undefined) return false;
      this.#allowRunRows(tx, topic);
      if (this.#isReplacing) return true;
      if (end.state === "cancelled" && this.#cancellation?.onEventCancelled(run) === true)
        return true;
      return eventOfRunEnded(run, position, end);
    });
  }

  /**
   * Implements FindRunStop. A worker that may be executing a step with an undo function keeps the run,
   * as in cancelRun(). Otherwise another worker would repeat and undo that step while it still runs.
   */
  findStopOfExecuting(
    tx: Transaction,
    event: EventLocation,
    states: FiredEventStateReader,
  ): (() => void) | undefined {
    const { partition, offset } = event;
    const topic = this.#catalog.byId(partition.topic.id);
    if (topic?.jobs.hasRunRows !== true || !isWorkflowTopic(topic)) return undefined;
    // In these cases, the caller has already decided what happens to the run.
    if (this.#isReplacing || this.#cancellation || !this.#ends.results.reportsEnds(topic))
      return undefined;
    const stored = states.isHeld(event) ? findStoredEvent(tx, partition, offset) : undefined;
    if (stored === undefined) return undefined;
    const id = stored.bytes.toString("utf8", stored.idStart, stored.idEnd);
    const row = readJsonRow<RunRow>(tx, runRowKey(topic.id, id));
    if (row?.state !== "running" || row.hasUndo !== true || row.documentSignals !== undefined)
      return undefined;
    return () =>
      this.#operate(tx, topic, (op) => {
        const run = op.find(id);
        if (run !== undefined && isRunUnfinished(run.row) && run.row.stop === undefined)
          cancelRun(run, stopOfCancelledEvent(run.row));
      });
  }

  /** Deletes the run if it is a join that was cancelled before it began. */
  deleteCancelledJoin(tx: Transaction, topic: Topic, id: string): void {
    if (topic.jobs.hasRunRows !== true || !isWorkflowTopic(topic)) return;
    this.#operate(tx, topic, (op) => {
      const run = op.find(id);
      if (run !== undefined && isCancelledJoin(run.row)) deleteRun(run);
    });
  }

  isRunCancelled(view: ReadView, topic: Topic, id: string): boolean {
    if (topic.jobs.hasRunRows !== true || !isWorkflowTopic(topic)) return false;
    const row = readJsonRow<RunRow>(view, runRowKey(topic.id, id));
    return (row?.stop ?? row)?.state === "cancelled";
  }

  /** Whether the run has stopped and is undoing its steps. A cancel of its event cannot end it. */
  isUndoing(view: ReadView, topic: Topic, id: string): boolean {
    if (topic.jobs.hasRunRows !== true || !isWorkflowTopic(topic)) return false;
    const row = readJsonRow<RunRow>(view, runRowKey(topic.id, id));
    return row?.stop !== undefined && row.hasUndo === true && isRunUnfinished(row);
  }

  /** Moves the start of a run that has not begun, and with it the run's deadline. */
  eventRescheduled(tx: Transaction, { topic, id }: EndedEvent): void {
    if (!isWorkflowTopic(topic)) return;
    this.#operate(tx, topic, (op) => moveStart(op, id));
  }

  /** Cancels the run of an event that has fired, and that a seek has skipped. Returns whether it exists. */
  eventSkipped(tx: Transaction, { topic, id }: EndedEvent): boolean {
    if (topic.jobs.hasRunRows !== true || !isWorkflowTopic(topic)) return false;
    return this.#operate(tx, topic, (op) => {
      const run = op.find(id);
      if (run === undefined) return false;
      tx.useReserve();
      op.send(run, { kind: "eventSkipped" });
      return true;
    });
  }

  /** Cancels the runs whose events a seek has skipped. All but the first follow in the background. */
  groupMoved(tx: Transaction, topic: Topic): void {
    if (topic.jobs.hasRunRows !== true || !isWorkflowTopic(topic)) return;
    this.#operate(tx, topic, (op) => checkForSkippedRuns(op, RUNS_PER_OPERATION, ""));
  }

  /** Whether a change that has selected an earlier event of the run applies to its current one. */
  isAffectedBy(topic: Topic, id: string, { kind }: EventChange): boolean {
    const row = readJsonRow<RunRow>(this.#ends.tip, runRowKey(topic.id, id));
    if (row === undefined || !isRunUnfinished(row)) return false;
    // The event of a stopped run undoes its steps, and that of a begun run ends another wait.
    return kind === "cancel" ? row.stop === undefined : canMoveStart(row);
  }

  /** Adds the run to the cancellation if that can stand for its command. */
  select(cancellation: RunCancellation, id: string): void {
    cancellation.select(this.#ends.tip, id);
  }

  /** Calls a function that applies the draft of the cancellation. */
  whileCancelling<T>(cancellation: RunCancellation, apply: () => T): T {
    this.#cancellation = cancellation;
    try {
      return apply();
    } finally {
      this.#cancellation = undefined;
    }
  }

  /** Calls a function that replaces events. That wakes their runs, and does not cancel them. */
  whileReplacing<T>(replace: () => T): T {
    this.#isReplacing = true;
    try {
      return replace();
    } finally {
      this.#isReplacing = false;
    }
  }

  /** Must follow a replacing publish. Events whose payload no run will get become duplicates. */
  afterReplacing(
    tx: Transaction,
    { list, namespaceId }: { readonly list: EventList; readonly namespaceId: number },
    outcome: PublishOutcome,
  ): void {
    let topic: Topic | undefined;
    for (let i = 0, named = -1; i < list.count; i++) {
      if (list.error[i] !== eventErrorNumber.none) continue;
      if (named < 0 || !sameTopic(list, named, i))
        topic = this.#catalog.find(topicRef(namespaceId, topicName(list, (named = i))));
      if (topic?.jobs.hasRunRows !== true || !isWorkflowTopic(topic)) continue;
      const bytes = list.bytes.subarray(list.start[i], list.end[i]);
      // The list has the debounced time.
      const at = list.at[i] as number;
      const event = { ...decodeEvent({ bytes, partition: 0, offset: 0, createdAt: 0 }), at };
      if (!this.#operate(tx, topic, (op) => replaceStart(op, event))) outcome.markDuplicate(i, at);
    }
  }

  get isReplacing(): boolean {
    return this.#isReplacing;
  }

  /**
   * Returns the tags for an event with which the 0.2.0 library wakes an imported run. Throws if it
   * starts a run that exists, but that it cannot see.
   */
  tagsOfDocumentEvent(
    view: ReadView,
    ref: TopicRef,
    id: string,
  ): Record<string, string> | undefined {
    const topic = this.#catalog.find(ref);
    const row = topic && readJsonRow<RunRow>(view, runRowKey(topic.id, id));
    if (topic === undefined || row === undefined) return undefined;
    if (row.documentSignals !== undefined) return tagsOfRun(row);
    const label = formatRunLabel({ topic: topic.name, id });
    throw new CronosError("ALREADY_EXISTS", `${label} was already started by a newer library`);
  }

  /** A node of 0.2.0 could become the leader, and would neither move nor delete run rows. */
  #applyIfSupported(op: RunOperation, command: RunCommand): RunReply {
    const reply = applyCommand(op, command);
    const addsRows = op.hasAddedRows || command.operation === "writeOutput";
    const node = addsRows ? this.#capabilities?.nodeWithout("workflowRuns") : undefined;
    if (node === undefined) return reply;
    const cause = `node ${node} runs an earlier release. Try again when all nodes are upgraded`;
    const text = `Cannot store workflow runs or output yet: ${cause}`;
    // UNAVAILABLE would make clients look for another leader.
    throw new CronosError("OVERLOADED", text, { details: { olderNode: node } });
  }

  #operate<T>(tx: Transaction, topic: Topic, change: (op: RunOperation) => T): T {
    const op = new RunOperation(tx, this.#deps, topic);
    const reply = change(op);
    op.commit();
    return reply;
  }

  #allowRunRows(tx: Transaction, topic: Topic): void {
    if (topic.jobs.hasRunRows === true) return;
    const policy = topic.name.startsWith(WORKFLOW_TOPIC_PREFIX) ? { retry: eventRetry } : {};
    this.#catalog.changeJobs(tx, topic, { hasRunRows: true, ...policy });
  }
}

function applyCommand(op: RunOperation, { operation, request, isDeferred }: RunCommand): RunReply {
  switch (operation) {
    case "startRun":
      return startRun(op, request);
    case "signalRun":
      return signal(op, request);
    case "cancelRun":
      return cancel(op, request);
    case "retryRun": {
      const run = findOrCreateRun(op, request);
      if (run === undefined) throw unknownRunError(request);
      return retryRun(run, request.force === true);
    }
    case "forkRun":
      return forkRun(op, request);
    case "importRun":
      return importRun(op, request);
    case "deployWorkflow":
      return deployWorkflow(op, request);
    case "claimRun":
      return claimRun(op, request);
    case "saveRun":
      return saveRun(op, request, isDeferred);
    case "writeOutput":
      return writeOutput(op, request);
  }
}

function checkedReply({ request, expected }: RunCommand, reply: RunReply): RunReply {
  if (expected === undefined || reply === expected) return reply;
  throw new CronosError("CONFLICT", `A run in ${request.topic} changed during the transaction`);
}

function replyWithoutTopic({ operation, request }: RunCommand): false {
  if (operation === "cancelRun" || operation === "deployWorkflow") return false;
  throw "deliveryId" in request ? unknownDeliveryError() : unknownRunError(request);
}

function signal(op: RunOperation, request: SignalRunRequest): boolean {
  const { name, data, signalId: id } = request;
  const run = findOrCreateRun(op, request);
  if (run === undefined) throw unknownRunError(request);
  // A repeated signal gets the reply of the first, even if that one has completed the run.
  if (isSignalKnown(run, id)) return true;
  if (!acceptsSignals(run.row)) return false;
  checkInboxSpace(run);
  const at = op.topic.delayedChanges?.timeOf(request) ?? op.now;
  addSignal(run, { name, data, at, id });
  return true;
}

function cancel(op: RunOperation, { undo = true, ...target }: CancelRunRequest): boolean {
  const run = findOrCreateRun(op, target);
  if (run === undefined || !acceptsCancel(run.row, undo)) return false;
  op.tx.useReserve();
  const kept = undo && isRepairable(run.row) ? run.row.stop : undefined;
  cancelRun(run, kept ?? { state: "cancelled", skipsUndo: undo ? undefined : true });
  return true;
}
