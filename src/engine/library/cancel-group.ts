/** Calls that each cancel one run, or events by their ids. They become one cancel for each topic. */
import { forEachInSteps, wrapEachStep } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { RunCancellation } from "../../models/events/runs/run-cancellation.ts";
import { isWorkflowTopic, readTextRow, runRowKey } from "../../models/events/runs/run-keys.ts";
import { runInSlices } from "../../ports/run-slice.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { AtomicEventChange } from "../events/atomic-event-change.ts";
import { CallGroup } from "./call-group.ts";
import { applyDeferredEventOperation } from "./deferred-event-operation.ts";

/** What reading a run's row counts as in a StepMeter. */
const RUN_ROW_BYTES = 512;

interface DraftedCancel {
  readonly change: AtomicEventChange;
  readonly runs: RunCancellation | undefined;
}

export class CancelGroup extends CallGroup {
  readonly #drafted = new Map<string, DraftedCancel>();

  get isNeeded(): boolean {
    return [...this.topics].some(([name, calls]) => this.#changeOf(name, calls.keys()).isNeeded);
  }

  async prepare(): Promise<void> {
    for (const [name, calls] of this.topics) {
      if (!this.#changeOf(name, calls.keys()).isNeeded) continue;
      await this.publishBacklog(name);
      const runs = this.first.kind === "cancel" ? undefined : await this.#selectRuns(name);
      const change = this.#changeOf(name, runs?.ids ?? calls.keys(), runs);
      // The draft would wait for the rest of a large batch, which may wait for this commit.
      if (this.findTopic(name)?.backlog.length !== 0 || !change.isNeeded) continue;
      this.#drafted.set(name, { change, runs });
      await change.prepare();
    }
  }

  release(): void {
    for (const { change } of this.#drafted.values()) change.release();
    this.#drafted.clear();
  }

  protected override get mayApply(): boolean {
    return this.first.kind === "cancel" ? super.mayApply : this.#drafted.size > 0;
  }

  protected *applyTogether(tx: Transaction): Steps<boolean> {
    if (this.first.kind !== "cancel") return yield* this.#cancelRuns(tx);
    if (this.#selectsParent(tx)) return false;
    for (const [topic, calls] of this.topics) {
      const change = this.findTopic(topic) && this.#drafted.get(topic)?.change;
      const count = change && ((yield* change.applyInSteps(tx)) ?? change.applyPrepared(tx));
      if (count === undefined) this.eventsIn(tx).cancel({ topic, ids: [...calls.keys()] });
      yield;
    }
    return true;
  }

  /** A parent and its children replace each other's events when they end, so their order matters. */
  #selectsParent(tx: Transaction): boolean {
    return [...this.topics].some(([name, calls]) => {
      const topic = this.findTopic(name);
      if (topic === undefined || !isWorkflowTopic(topic)) return false;
      // Searching the text is much faster than parsing it, and a false match does no harm.
      return [...calls.keys()].some((id) =>
        readTextRow(tx, runRowKey(topic.id, id))?.includes('"hasChildren":'),
      );
    });
  }

  async #selectRuns(name: string): Promise<RunCancellation | undefined> {
    const { model, clock } = this.deps;
    const topic = this.findTopic(name);
    if (topic === undefined) return undefined;
    const runs = new RunCancellation(topic, this.first.kind === "cancelRun");
    const selecting = forEachInSteps(this.topics.get(name) ?? [], ([id, { operation }]) => {
      if (operation.kind === "run" && operation.command.expected === true)
        model.runs.select(runs, id);
      return RUN_ROW_BYTES;
    });
    await runInSlices(selecting, clock);
    return runs;
  }

  *#cancelRuns(tx: Transaction): Steps<boolean> {
    for (const [name, { change, runs }] of this.#drafted) {
      if (runs === undefined || runs.topic !== this.findTopic(name) || !runs.topic.isWhole)
        return false;
      tx.useReserve();
      const count = yield* wrapEachStep(change.applyDraft(tx), (step) =>
        this.deps.model.runs.whileCancelling(runs, step),
      );
      if (count === undefined) return false;
    }
    const events = this.eventsIn(tx);
    for (const { topic, ids, operation } of this.calls) {
      const isCancelled = ids.every((id) => this.#drafted.get(topic)?.runs?.cancelled.has(id));
      if (isCancelled) continue;
      applyDeferredEventOperation(events, operation);
      yield;
    }
    return true;
  }

  #changeOf(topic: string, ids: Iterable<string>, runs?: RunCancellation): AtomicEventChange {
    const { model, clock } = this.deps;
    const { namespaceId } = this.first;
    const request = { namespaceId, selector: { topic, ids: [...ids] }, runs };
    return new AtomicEventChange(model, request, () => clock.now());
  }
}
