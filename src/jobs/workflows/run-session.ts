/**
 * A worker's connection to a run, from its claim until the delivery ends. Only one write is in
 * progress at a time.
 *
 * A write that meets an outage or a limit is repeated, so that no finished step runs again. That is
 * safe: if the first request was applied, the second has an old revision and is refused.
 */
import { must } from "../../base/assert.ts";
import type { EventDelivery } from "../../engine/events/events-api.ts";
import type { RemoteTransaction } from "../../engine/library/async-transaction-api.ts";
import type { DatabaseClock } from "../../engine/library/database-api.ts";
import { runTakenError } from "../../models/events/runs/run-errors.ts";
import type {
  ClaimedRun,
  RunAddress,
  SaveRunRequest,
  StepChange,
} from "../../models/events/run-data/run-requests.ts";
import type { RunStop } from "../../models/events/run-data/run-types.ts";
import type { DescribeCalls } from "../atomic/described-calls.ts";
import type { JobStore, JobTransaction } from "../job-store.ts";
import { retryUntilAvailable } from "../until-available.ts";
import { encodeAtomicResults } from "./atomic-step.ts";
import type { RunHistory } from "./run-history.ts";
import type { AnyWorkflow } from "./run-inputs.ts";
import { fitIntoId } from "../../models/events/run-data/step-ids.ts";
import { refOfRun, stepIdempotencyKey } from "./run-names.ts";

const NAMES_PER_REQUEST = 1000;

/** What the executions of one worker share. */
export interface WorkerContext {
  readonly store: JobStore;
  readonly workflow: AnyWorkflow;
  /** Starts a timer that does not make a simulated clock consider the handler idle. */
  readonly after: DatabaseClock["after"];
  isClosing(): boolean;
  /** Emits the worker's first warning of each kind. */
  warnOnce(kind: string, message: string): void;
}

/** Its `steps` enter the history only if the request succeeds. */
export type SaveOptions = Omit<SaveRunRequest, "topic" | "id" | "deliveryId" | "revision">;

export interface Claim {
  readonly event: EventDelivery;
  readonly claimed: ClaimedRun;
  readonly history: RunHistory;
}

export class RunSession {
  readonly worker: WorkerContext;
  readonly event: EventDelivery;
  readonly run: RunAddress;
  readonly claimed: ClaimedRun;
  readonly history: RunHistory;
  stop: RunStop | undefined;
  /** The server's time minus this process's. It is too low by the latency of a reply. */
  #skewMs: number;

  constructor(worker: WorkerContext, { event, claimed, history }: Claim) {
    this.worker = worker;
    this.event = event;
    this.run = { topic: event.topic, id: event.id };
    this.claimed = claimed;
    this.history = history;
    this.stop = claimed.stop;
    this.#skewMs = claimed.now - worker.store.clock.now();
  }

  /** Returns a time that the server has reached. */
  serverNow(): number {
    return this.worker.store.clock.now() + this.#skewMs;
  }

  /** Returns the later of both clocks, so that no wait ends early by either. */
  now(): number {
    return this.worker.store.clock.now() + Math.max(0, this.#skewMs);
  }

  /** Identifies a step among all namespaces. A run of 0.2.0 keeps the keys that it may have used. */
  idempotencyKeyOf(step: string): string {
    const { firstNamespace, documentSignals } = this.claimed;
    const key = this.keyOf(step);
    if (firstNamespace === undefined || documentSignals !== undefined) return key;
    return fitIntoId(`${encodeURIComponent(firstNamespace)}:${key}`);
  }

  /** Identifies a step within its namespace. */
  keyOf(step: string): string {
    const { generation, steps } = this.history;
    return stepIdempotencyKey(refOfRun(this.run), step, {
      generation,
      round: steps.get(step)?.round,
    });
  }

  /** Completes the history. For one from the cache, reads only what other workers have changed. */
  async loadHistory(): Promise<void> {
    const { history, claimed } = this;
    const changed = history.revision + 1 === claimed.revision ? [] : [...history.open];
    const read = async (which: { from: number } | { names: string[] }): Promise<number> => {
      const steps = await this.call(({ events }) => events.listRunSteps({ ...this.run, ...which }));
      if (steps.length === 0) throw runTakenError(this.run);
      history.load(steps);
      return steps.length;
    };
    history.load(claimed.steps);
    while (history.steps.size < claimed.stepCount) await read({ from: history.steps.size });
    while (changed.length > 0)
      changed.splice(0, await read({ names: changed.slice(0, NAMES_PER_REQUEST) }));
    history.revision = claimed.revision;
  }

  /** Stores the unsaved changes, followed by `options`. Returns whether the delivery has ended. */
  async save(options: SaveOptions = {}): Promise<boolean> {
    const { history } = this;
    const isUndoing = this.stop !== undefined;
    for (;;) {
      const unsaved = history.takeUnsaved();
      const isLast = unsaved.length === history.unsavedCount;
      const own = isLast ? options : {};
      const request = this.#request({ ...own, isUndoing }, unsaved);
      const reply = await this.call(({ events }) => events.saveRun(request));
      this.stop = reply.stop;
      this.#skewMs = reply.now - this.worker.store.clock.now();
      history.revision = reply.revision;
      history.saved(own.steps);
      history.load(reply.ended);
      if (isLast) return reply.isSettled;
    }
  }

  /** Runs a step's transaction, and stores the returned change in it. */
  async transact(run: (tx: RemoteTransaction) => Promise<StepChange>): Promise<void> {
    const { history } = this;
    if (history.takeUnsaved().length < history.unsavedCount) await this.save();
    let change: StepChange | undefined;
    await this.worker.store.transact(async (writer, tx) => {
      change = await run(tx);
      await this.saveIn(writer, { steps: [change], isUndoing: change.kind === "undo" });
    });
    history.revision++;
    history.saved([must(change)]);
  }

  /** Runs the calls of an atomic step, and stores `change` with their results. */
  async atomic(describe: DescribeCalls, change: StepChange): Promise<void> {
    const { history } = this;
    if (history.takeUnsaved().length < history.unsavedCount) await this.save();
    const withResults = (results: readonly unknown[]): StepChange => {
      return { ...change, result: encodeAtomicResults(change.name, results) };
    };
    const all = await must(this.worker.store.atomic)(describe, (writer, results) => {
      return this.saveIn(writer, { steps: [withResults(results)], isUndoing: false });
    });
    history.revision++;
    history.saved([withResults(all.slice(0, -1))]);
  }

  /** Returns the change that starts a step's child. */
  async startOf(change: StepChange): Promise<StepChange> {
    return change;
  }

  protected async saveIn(tx: JobTransaction, options: SaveOptions): Promise<void> {
    const request = this.#request(options, this.history.takeUnsaved());
    await tx.events.changeRun({ operation: "saveRun", request, isDeferred: true });
  }

  protected call<T>(call: (data: ReturnType<JobStore["data"]>) => Promise<T>): Promise<T> {
    const { store } = this.worker;
    return retryUntilAvailable(store, () => call(store.data()), this.event);
  }

  #request(options: SaveOptions, unsaved: readonly StepChange[]): SaveRunRequest {
    const { topic, id, deliveryId } = this.event;
    const steps = options.steps === undefined ? unsaved : [...unsaved, ...options.steps];
    return { topic, id, deliveryId, revision: this.history.revision, ...options, steps };
  }
}
