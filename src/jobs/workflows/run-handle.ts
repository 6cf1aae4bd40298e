/**
 * The handle of a workflow run. It waits on the run's event, and reads the outcome from its
 * document.
 */
import { JobError } from "../job-error.ts";
import { JobHandle } from "../job-handle.ts";
import type { AbortSignalOptions } from "../job-handle.ts";
import type { JobStore } from "../job-store.ts";
import { fromJson } from "../json-values.ts";
import { retryUntilAvailable } from "../until-available.ts";
import { cancelRun } from "./run-changes.ts";
import type { RunRecord, WorkflowRunRef } from "./run-record.ts";
import { workflowStorageName, formatRunLabel } from "./run-record.ts";

export class WorkflowRunHandle<Out> extends JobHandle<Out> {
  readonly #store: JobStore;
  readonly #run: WorkflowRunRef;

  constructor(store: JobStore, run: WorkflowRunRef) {
    super(store, workflowStorageName(run), run.id);
    this.#store = store;
    this.#run = run;
  }

  override async result(options: AbortSignalOptions = {}): Promise<Out> {
    const name = formatRunLabel(this.#run);
    const projection = { state: 1, result: 1, error: 1, stack: 1, revision: 1 } as const;
    const read = () => {
      const runs = this.#store.data().bucket<RunRecord>(workflowStorageName(this.#run));
      return runs.findOne({ _id: this.id }, { projection });
    };
    for (let previous: number | undefined; ;) {
      const ended = await this.wait(options);
      if (ended?.result !== undefined) return fromJson(ended.result) as Out;
      const record = await retryUntilAvailable(read, options.signal);
      if (record === undefined) {
        throw new JobError("cancelled", `${name} has expired, or was never started`);
      }
      const { state, result, error, stack, revision } = record;
      if (state === "completed") return (result && fromJson(result)) as Out;
      if (state === "failed") throw new JobError("failed", `${name} failed: ${error}`, stack);
      if (state === "cancelled") throw new JobError("cancelled", `${name} was cancelled`);
      // The run's document says that it is unfinished, but its event has ended. If the revision has
      // changed, the run was retried between reading the event and the document; otherwise the
      // event is lost.
      if (revision === previous) {
        throw new JobError("cancelled", `${name} has lost its event: retry() continues it`);
      }
      previous = revision;
    }
  }

  override cancel(): Promise<boolean> {
    return this.#store.write((tx) => cancelRun(tx, this.#run));
  }
}
