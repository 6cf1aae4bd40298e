/**
 * Drafts the starts and signals of a large commit. The operation adds to the counts of runs, checks
 * the quotas, and publishes the events in the order of the commands.
 *
 * Invariant: the commands on one run, and the starts with one key, are in one part of the draft, or
 * all in dropped parts. So the operation can apply the commands of a dropped part as usual.
 */
import { isCronosError } from "../../../base/errors.ts";
import { forEachInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { isInternalError } from "../../../shard/operation.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { DraftPart, WriteDraft } from "../../../shard/write-draft.ts";
import { topicRef } from "../messages/topic-ref.ts";
import type { TopicRef } from "../messages/topic-ref.ts";
import type { RunCommand, RunReply } from "../run-data/run-requests.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import type { Topic } from "../topics/topic.ts";
import { DraftedRunEvents, notDraftable } from "./drafted-run-events.ts";
import type { DraftedRunEvent, DraftedRunEventsDependencies } from "./drafted-run-events.ts";
import type { NewRunWorkQuota } from "./new-work-quota.ts";
import type { RunOperation } from "./open-run.ts";
import { RunRehearsal, unexpectedInDraft } from "./run-rehearsal.ts";
import type { Rehearsed } from "./run-rehearsal.ts";

/** What a command counts as in a StepMeter, besides its input or data. */
const COMMAND_BYTES = 4096;

export type StartOrSignal = Extract<RunCommand, { operation: "startRun" | "signalRun" }>;

export interface DraftedCommandsDependencies extends DraftedRunEventsDependencies {
  readonly namespaceId: number;
  /** How many topics the operation will create before it applies the commands. */
  readonly earlierNewTopics: number;
  readonly catalog: TopicCatalog;
  readonly quota: NewRunWorkQuota;
  /** Prepares the topic as a start does. Returns undefined if runs cannot be stored yet. */
  openTopic(tx: Transaction, ref: TopicRef): Topic | undefined;
  rehearse(op: RunOperation, command: RunCommand): RunReply;
  apply(tx: Transaction, command: RunCommand): void;
}

interface Workflow {
  /** The topic may not exist yet. The rows are right if it then gets this id. */
  readonly topic: Topic;
  readonly events: DraftedRunEvents;
  readonly rehearsal: RunRehearsal;
  readonly partsById: Map<string, DraftPart>;
  readonly partsByKey: Map<string, DraftPart>;
  readonly entries: Entry[];
}

interface Entry {
  readonly command: StartOrSignal;
  readonly workflow: Workflow;
  readonly part: DraftPart;
  rehearsed: Rehearsed<RunReply> | undefined;
  event: DraftedRunEvent | undefined;
}

export class DraftedRunCommands {
  readonly #deps: DraftedCommandsDependencies;
  readonly #draft: WriteDraft;
  readonly #workflows = new Map<string, Workflow>();
  readonly #entries: Entry[] = [];
  /** All runs start at one time, as in an operation, so that their delays keep their order. */
  #startedAt = 0;
  #now = 0;
  #newTopics: number;

  constructor(deps: DraftedCommandsDependencies, draft: WriteDraft) {
    this.#deps = deps;
    this.#draft = draft;
    this.#newTopics = deps.earlierNewTopics;
  }

  *write(commands: Iterable<StartOrSignal>): Steps<this> {
    this.#startedAt = this.#deps.runs.clock.now();
    yield* forEachInSteps(commands, (command) => {
      const { operation, request } = command;
      const workflow = this.#workflows.get(request.topic) ?? this.#addWorkflow(request.topic);
      const part = this.#partOf(workflow, command);
      const entry = { command, workflow, part, rehearsed: undefined, event: undefined };
      this.#entries.push(entry);
      workflow.entries.push(entry);
      if (!part.isDropped && !this.#rehearse(entry)) this.#draft.drop(part);
      return COMMAND_BYTES + (operation === "startRun" ? request.input : request.data).length;
    });
    return this;
  }

  /** Applies all commands. If it returns false, the caller must undo its changes. */
  *apply(tx: Transaction): Steps<boolean> {
    const { quota, namespaceId } = this.#deps;
    const workflows = [...this.#workflows.values()];
    if (!this.#draft.isValidAfter(tx)) return false;
    if (!workflows.every((it) => this.#open(tx, it)) || !this.#draft.applyTo(tx)) return false;
    for (const { topic, events, rehearsal, entries } of workflows) {
      const kept = entries.filter(({ part }) => !part.isDropped);
      rehearsal.finish(
        tx,
        topic,
        kept.flatMap(({ rehearsed }) => rehearsed ?? []),
      );
      events.finishCancels(
        tx,
        kept.flatMap(({ event }) => event ?? []),
      );
      yield;
    }
    const accepted: RunCommand[] = [];
    for (const { command, workflow, part, rehearsed, event } of this.#entries) {
      if (part.isDropped) {
        yield* workflow.events.flush(tx);
        this.#deps.apply(tx, withStartTime(command, this.#startedAt));
        yield;
        continue;
      }
      if (event !== undefined) workflow.events.queue(event);
      if (rehearsed?.result === true) accepted.push(command);
    }
    for (const { events } of workflows) yield* events.flush(tx);
    quota.checkAll(tx, namespaceId, accepted);
    return true;
  }

  #addWorkflow(name: string): Workflow {
    const { catalog, namespaceId, runs, tip } = this.#deps;
    const ref = topicRef(namespaceId, name);
    const topic = catalog.findWhole(ref) ?? catalog.forecast(tip, ref, this.#newTopics++);
    if (topic === undefined) throw notDraftable;
    const events = new DraftedRunEvents(this.#deps, this.#draft, topic);
    const recording = {
      ...runs,
      clock: { now: () => this.#now },
      events: events.recorder,
      send: () => unexpectedInDraft("send a message"),
      reportEnd: () => unexpectedInDraft("end the run"),
    };
    const rehearsal = new RunRehearsal(recording, this.#draft, tip);
    const workflow = {
      topic,
      events,
      rehearsal,
      partsById: new Map(),
      partsByKey: new Map(),
      entries: [],
    };
    this.#workflows.set(name, workflow);
    return workflow;
  }

  #partOf({ partsById, partsByKey }: Workflow, { operation, request }: StartOrSignal): DraftPart {
    const key = operation === "startRun" ? request.key : undefined;
    const ofKey = key === undefined ? undefined : partsByKey.get(key);
    const part = partsById.get(request.id) ?? ofKey ?? this.#draft.beginPart();
    if (ofKey !== undefined && ofKey !== part) {
      this.#draft.drop(ofKey);
      this.#draft.drop(part);
    }
    partsById.set(request.id, part);
    if (key !== undefined) partsByKey.set(key, part);
    return part;
  }

  /** Returns false if the operation must apply the command. */
  #rehearse(entry: Entry): boolean {
    const { command, workflow } = entry;
    const { runs, rehearse } = this.#deps;
    // A signal must not be older than one that its run has received during the draft.
    this.#now = command.operation === "startRun" ? this.#startedAt : runs.clock.now();
    this.#draft.resumePart(entry.part);
    try {
      entry.rehearsed = workflow.rehearsal.run(workflow.topic, (op) => rehearse(op, command));
    } catch (error) {
      if (!isCronosError(error) || isInternalError(error)) throw error;
    }
    entry.event = workflow.events.takeRecorded();
    const reply = entry.rehearsed?.result;
    return reply !== undefined && reply === (command.expected ?? reply);
  }

  /** Returns false if the workflow's rows are outdated. Drops the runs that have got an event. */
  #open(tx: Transaction, { topic: drafted, events, partsById }: Workflow): boolean {
    const topic = this.#deps.openTopic(tx, drafted.ref);
    // An unpublished child of a batch may have the id of a run.
    if (topic?.id !== drafted.id || topic.backlog.length > 0 || !events.begin(topic)) return false;
    for (const id of events.idsPublishedMeanwhile(tx)) {
      const part = partsById.get(id);
      if (part !== undefined) this.#draft.drop(part);
    }
    return true;
  }
}

function withStartTime(command: StartOrSignal, now: number): RunCommand {
  if (command.operation !== "startRun") return command;
  const { at, in: delayMs = 0 } = command.request;
  if (at !== undefined || delayMs <= 0) return command;
  return { ...command, request: { ...command.request, at: now + delayMs } };
}
