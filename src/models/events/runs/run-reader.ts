/** Reads workflow runs and output streams. Every reply has a bounded size. */
import { must } from "../../../base/assert.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { batchRowKeys, readJsonRow } from "../results/batch-rows.ts";
import { decodeJsonRowValue, eventOffsetFromKeySuffix } from "../topics/rows.ts";
import type { Topic } from "../topics/topic.ts";
import { cancelMustUndo, isRepairable } from "./end-run.ts";
import { deadChildrenOf } from "./run-children.ts";
import { tagsOfRun } from "./run-scheduling.ts";
import type { RunStatus, RunStatusRequest } from "./run-status.ts";
import { infoOfRun, listRuns } from "./list-runs.ts";
import type { ListRunsRequest, RunInfo, RunPage } from "./list-runs.ts";
import type { RunCounts } from "./open-run.ts";
import { isOutputOfJob, listStreams, OUTPUT_STREAM_DEFAULT, readChunks } from "./output-streams.ts";
import type { StoredChunk } from "./output-streams.ts";
import type { RunDependencies } from "./run-dependencies.ts";
import { readTextRow, RowBudget, RunDataKeys, runRowKey, topicPartPrefix } from "./run-keys.ts";
import type { RunAddress } from "../run-data/run-requests.ts";
import { findStep, readSteps } from "./run-steps.ts";
import type { RunRow, StepRow, StoredSignal } from "../run-data/run-types.ts";
import { findStartEvent, newRunRow, requestOfEvent } from "./start-run.ts";

/** Reads one run. */
export interface GetRunRequest extends RunAddress {
  /** Whether to leave out the input, the result and the names of the streams. */
  readonly isBrief?: boolean | undefined;
}

/** A run without its steps and signals. */
export interface RunDetails
  extends RunInfo, Pick<RunRow, "revision" | "epoch" | "generation" | "startAt" | "forkOf"> {
  readonly stepCount: number;
  readonly signalCount: number;
  readonly parent?: RunAddress | undefined;
  readonly input?: string | undefined;
  readonly result?: string | undefined;
  readonly streams?: readonly string[] | undefined;
}

/** Reads a page of steps: those with the given names, or else those from the index `from`. */
export interface ListRunStepsRequest extends RunAddress {
  readonly from?: number | undefined;
  readonly limit?: number | undefined;
  readonly names?: readonly string[] | undefined;
}

/** Reads a page of signals. */
export interface ListRunSignalsRequest extends RunAddress {
  readonly after?: string | undefined;
}

/** A page of signals. `number` gives the order in which they were sent. */
export interface RunSignalPage {
  readonly items: readonly (StoredSignal & { readonly number: number })[];
  readonly next?: string | undefined;
}

/** Reads the chunks of a job's or run's output after the number `after`. */
export interface ReadOutputRequest extends RunAddress {
  readonly stream?: string | undefined;
  readonly after?: number | undefined;
}

/** A page of output. The stream is complete when a page is empty and `isFinished`. */
export interface OutputPage {
  readonly chunks: readonly StoredChunk[];
  readonly isFinished: boolean;
}

/** The operations that read runs. */
export interface RunReads {
  getRun(request: GetRunRequest): RunDetails | undefined;
  getRunStatus(request: RunStatusRequest): RunStatus;
  listRunSteps(request: ListRunStepsRequest): readonly StepRow[];
  listRunSignals(request: ListRunSignalsRequest): RunSignalPage;
  listRuns(request: ListRunsRequest): RunPage;
  countRuns(request: { readonly topic: string }): RunCounts;
  readOutput(request: ReadOutputRequest): OutputPage;
}

/** The reader of a topic that does not exist. */
export const noRuns: RunReads = {
  getRun: () => undefined,
  getRunStatus: () => undefined,
  listRunSteps: () => [],
  listRunSignals: () => ({ items: [] }),
  listRuns: () => ({ items: [] }),
  countRuns: () => ({}),
  readOutput: () => ({ chunks: [], isFinished: true }),
};

export interface RunReaderDependencies extends RunDependencies {
  /** Whether a plain publish with this id would be a duplicate. */
  isIdUsed(view: ReadView, topic: Topic, id: string): boolean;
}

export class RunReader implements RunReads {
  readonly #view: ReadView;
  readonly #topic: Topic;
  readonly #deps: RunReaderDependencies;

  constructor(view: ReadView, topic: Topic, deps: RunReaderDependencies) {
    this.#view = view;
    this.#topic = topic;
    this.#deps = deps;
  }

  getRun({ id, isBrief = false }: GetRunRequest): RunDetails | undefined {
    const view = this.#view;
    const row = this.#row(id);
    if (row === undefined) return this.#runOfEvent(id);
    const keys = this.#keys(id);
    const details = detailsOf(id, row);
    if (isBrief) return details;
    const input = readTextRow(view, keys.part("input"));
    const result = readTextRow(view, keys.part("result"));
    return { ...details, input, result, streams: listStreams(view, keys) };
  }

  getRunStatus({ id, signalId, child }: RunStatusRequest): RunStatus {
    const [view, topic] = [this.#view, this.#topic];
    const row = this.#row(id);
    if (row === undefined) return this.#statusOfEvent(id);
    const keys = this.#keys(id);
    const { state, historyId, parent, stop } = row;
    const isChild = ([, dead]: [string, RunAddress]) =>
      dead.topic === child?.topic && dead.id === child.id;
    return {
      state,
      historyId,
      parent,
      stop: stop && { state: stop.state, isResumable: stop.isResumable, skipsUndo: stop.skipsUndo },
      tags: tagsOfRun(row),
      mustUndo: cancelMustUndo({ row, op: { tx: view, topic } }),
      isRepairable: isRepairable(row),
      isImported: row.documentSignals !== undefined,
      isAwaited: parent && view.get(batchRowKeys.link(topic.id, id)) !== undefined,
      isSignalKnown:
        signalId !== undefined && view.get(keys.named("signalId", signalId)) !== undefined,
      isDeadChild: child && deadChildrenOf(view, keys).some(isChild),
    };
  }

  #statusOfEvent(id: string): RunStatus {
    const { events, isIdUsed } = this.#deps;
    const event = findStartEvent(this.#view, events, { topic: this.#topic, id });
    if (event !== undefined)
      return { state: "running", historyId: 0, tags: event.meta, isEventOnly: true };
    return isIdUsed(this.#view, this.#topic, id) ? { state: "unknown" } : undefined;
  }

  listRunSteps({ id, from = 0, limit, names }: ListRunStepsRequest): StepRow[] {
    const keys = this.#keys(id);
    if (names === undefined) return readSteps(this.#view, keys, { from, limit });
    const budget = new RowBudget(limit);
    return names.flatMap((name) => {
      const step = budget.isSpent ? undefined : findStep(this.#view, keys, name);
      budget.spend(step === undefined ? 0 : JSON.stringify(step).length);
      return step ?? [];
    });
  }

  listRunSignals({ id, after = "" }: ListRunSignalsRequest): RunSignalPage {
    const keys = this.#keys(id);
    const resumed = keys.prefix + Buffer.from(after, "base64url").toString("latin1");
    const start = must([keys.part("readSignal"), resumed].toSorted()[1]);
    const end = keys.part("signalId");
    const budget = new RowBudget();
    const items: RunSignalPage["items"][number][] = [];
    for (const [key, value] of start < end ? this.#view.range(start, end) : []) {
      if (budget.isSpent) {
        const rest = key.slice(keys.prefix.length);
        return { items, next: Buffer.from(rest, "latin1").toString("base64url") };
      }
      budget.spend(value.length);
      items.push({
        ...decodeJsonRowValue<StoredSignal>(value),
        number: eventOffsetFromKeySuffix(key),
      });
    }
    return { items };
  }

  listRuns(request: ListRunsRequest): RunPage {
    return listRuns(this.#view, this.#topic.id, request);
  }

  countRuns(): RunCounts {
    return readJsonRow(this.#view, topicPartPrefix(this.#topic.id, "counts")) ?? {};
  }

  readOutput({ id, stream = OUTPUT_STREAM_DEFAULT, after = 0 }: ReadOutputRequest): OutputPage {
    const view = this.#view;
    const keys = this.#keys(id);
    const event = this.#deps.events.find(view, this.#topic, id);
    const isOfEarlierJob = event && !this.#row(id) && !isOutputOfJob(view, keys, event.position);
    const chunks = isOfEarlierJob ? [] : readChunks(view, keys.named("chunk", stream), after);
    return { chunks, isFinished: event === undefined || event.end !== undefined };
  }

  /** Describes the run that a plain event will start. */
  #runOfEvent(id: string): RunDetails | undefined {
    const { events, clock } = this.#deps;
    const event = findStartEvent(this.#view, events, { topic: this.#topic, id });
    if (event === undefined) return undefined;
    const request = requestOfEvent(event);
    const row = { ...newRunRow(request, clock.now()), createdAt: event.createdAt, epoch: 0 };
    return { ...detailsOf(id, row), input: request.input };
  }

  #row(id: string): RunRow | undefined {
    return readJsonRow(this.#view, runRowKey(this.#topic.id, id));
  }

  #keys(id: string): RunDataKeys {
    return new RunDataKeys(this.#topic.id, id);
  }
}

function detailsOf(id: string, row: RunRow): RunDetails {
  const { revision, epoch, generation, startAt, forkOf, steps, signals } = row;
  const parent = row.parent && { topic: row.parent.topic, id: row.parent.id };
  const counts = { stepCount: steps, signalCount: signals };
  return { ...infoOfRun(id, row), revision, epoch, generation, startAt, forkOf, parent, ...counts };
}
