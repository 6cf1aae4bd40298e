/** The handle of a workflow run. It waits on the run's event, and reads a failure from the run. */
import { formatRunLabel } from "../../models/events/runs/run-errors.ts";
import type { RunAddress } from "../../models/events/run-data/run-requests.ts";
import { JobError } from "../job-error.ts";
import { JobHandle } from "../job-handle.ts";
import type { AbortSignalOptions } from "../job-handle.ts";
import type { JobStore } from "../job-store.ts";
import { retryUntilAvailable } from "../until-available.ts";
import { findRun } from "./read-runs.ts";
import { cancelRun } from "./run-changes.ts";
import { decodeValue } from "./stored-values.ts";

export class WorkflowRunHandle<Out> extends JobHandle<Out> {
  readonly #store: JobStore;
  readonly #run: RunAddress;

  constructor(store: JobStore, { topic, id }: RunAddress) {
    super(store, topic, id);
    this.#store = store;
    this.#run = { topic, id };
  }

  override async result(options: AbortSignalOptions = {}): Promise<Out> {
    const name = formatRunLabel(this.#run);
    for (let previous: number | undefined; ;) {
      const ended = await this.wait(options);
      if (ended?.result !== undefined) return decodeValue(ended.result) as Out;
      const run = await retryUntilAvailable(
        this.#store,
        () => findRun(this.#store, this.#run),
        options,
      );
      if (run === undefined)
        throw new JobError("cancelled", `${name} has expired, or was never started`);
      const { state, result, error, stop, revision } = run;
      if (state === "completed") return decodeValue(result) as Out;
      if (state === "failed") throw new JobError("failed", `${name} failed: ${error}`, stop?.stack);
      if (state === "cancelled") {
        throw new JobError(
          "cancelled",
          `${name} was cancelled${error === undefined ? "" : `: ${error}`}`,
        );
      }
      // The run is unfinished, but its event has ended. If the revision has changed, the run was
      // retried between the two reads; otherwise the event is lost.
      if (revision === previous) {
        throw new JobError("cancelled", `${name} has lost its event: retry() continues it`);
      }
      previous = revision;
    }
  }

  override cancel(): Promise<boolean> {
    return cancelRun(this.#store, this.#run);
  }
}
