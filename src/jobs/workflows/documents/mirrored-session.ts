/**
 * The session of a run that was imported from a document. Processes with the 0.2.0 library still add
 * signals to that document, and end the children that they started. The session reads both, and
 * updates the document in the transaction that suspends or ends the run, so no wake-up is lost.
 */
import { isCronosError } from "../../../base/errors.ts";
import { withoutUndefined } from "../../../base/without-undefined.ts";
import type { StepChange } from "../../../models/events/run-data/run-requests.ts";
import { isRunUnfinished } from "../../../models/events/run-data/run-types.ts";
import type { JobTransaction } from "../../job-store.ts";
import { retryRun } from "../run-changes.ts";
import type { KnownStep } from "../run-history.ts";
import { refOfRun } from "../run-names.ts";
import { RunSession } from "../run-session.ts";
import type { SaveOptions } from "../run-session.ts";
import { finishAndExpiryTimes, notifyRelatedDocuments } from "./document-changes.ts";
import { documentsOf, failureFieldsToUnset } from "./run-document.ts";
import type { DocumentStep, RunDocument } from "./run-document.ts";

/** The mirror has the open steps and the last finished ones, without large results. */
const mirrorMax = { steps: 1000, resultCharacters: 1000 };

type Source = Pick<JobTransaction, "bucket">;

export class MirroredSession extends RunSession {
  #signalsRead = this.claimed.documentSignals ?? 0;

  override async save({ wait, end, ...options }: SaveOptions = {}): Promise<boolean> {
    const { history } = this;
    const { waits } = options;
    const wasRunning = this.stop === undefined && options.failure === undefined;
    const news = waits && (await this.call((data) => this.#readNews(data)));
    const openBefore = history.open.size;
    if (await super.save({ ...options, ...news })) return true;
    this.#signalsRead += news?.documentSignals.length ?? 0;
    if (wasRunning && this.stop !== undefined) return false;
    if (end === undefined && (wait === undefined || history.open.size < openBefore)) return false;
    return this.call(() =>
      this.worker.store.transact((tx) => this.#settle(tx, { wait, end, waits })),
    );
  }

  override async startOf(change: StepChange): Promise<StepChange> {
    const { child } = this.history.get(change.name);
    if (child?.isDocument !== true) return change;
    const { topic, id } = child;
    // If the child has expired or needs force, its document fails the step again.
    await retryRun(this.worker.store, { topic, id }).catch((error: unknown) => {
      if (!isCronosError(error) || error.kind !== "request") throw error;
    });
    return { ...change, start: undefined };
  }

  async #settle(tx: JobTransaction, options: SaveOptions): Promise<boolean> {
    if (options.wait !== undefined) {
      const { steps, documentSignals } = await this.#readNews(tx);
      if (steps.length + documentSignals.length > 0) return false;
    }
    await this.saveIn(tx, { ...options, isUndoing: this.stop !== undefined });
    const documents = documentsOf(tx, this.run);
    const filter = { _id: this.run.id, claims: null };
    const document = await documents.findOne(filter);
    if (document === undefined) return true;
    const steps = [...this.history.steps.values()]
      .filter(({ state }, at, all) => state === "waiting" || at >= all.length - mirrorMax.steps)
      .flatMap(mirrorOfStep);
    const fields = { steps, revision: document.revision + 1 };
    if (options.end === undefined) {
      await documents.updateOne(filter, {
        $set: { ...fields, state: "waiting" },
        $unset: failureFieldsToUnset,
      });
      return true;
    }
    const $set = {
      ...fields,
      ...this.#outcome(options.end),
      ...finishAndExpiryTimes(document, tx.now),
    };
    await documents.updateOne(filter, { $set });
    await notifyRelatedDocuments(tx, this.run, { ...document, ...$set });
    return true;
  }

  #outcome({ result, undoError }: NonNullable<SaveOptions["end"]>) {
    const { error = undoError, stack } = this.stop ?? {};
    const state: RunDocument["state"] =
      undoError === undefined ? (this.stop?.state ?? "completed") : "failed";
    return { state, ...withoutUndefined({ result, error, stack }) };
  }

  async #readNews(source: Source) {
    const { history, run } = this;
    const document = await documentsOf(source, run).findOne(
      { _id: run.id },
      { projection: { signals: 1 } },
    );
    const ends = Array.from(history.open, (name) => endOfChild(source, history.get(name)));
    const steps = (await Promise.all(ends)).flat();
    return { steps, documentSignals: document?.signals.slice(this.#signalsRead) ?? [] };
  }
}

async function endOfChild(
  source: Source,
  { name, kind, state, child }: KnownStep,
): Promise<StepChange[]> {
  if (state !== "waiting" || child?.isDocument !== true) return [];
  const projection = { state: 1, result: 1, error: 1 } as const;
  const found = await documentsOf(source, child).findOne({ _id: child.id }, { projection });
  if (found !== undefined && isRunUnfinished(found)) return [];
  if (found?.state === "completed") return [{ name, kind, state: "done", result: found.result }];
  const { error = "The child run was cancelled" } = found ?? {
    error: "The history of the child run has expired",
  };
  return [{ name, kind, state: "failed", failure: { error } }];
}

/** A select() appears once for each signal, so that any of them wakes the run. */
function mirrorOfStep(step: KnownStep): DocumentStep[] {
  const { name, kind, state, startedAt, finishedAt, failures, until, child, result } = step;
  const optional = withoutUndefined({
    finishedAt,
    until,
    child: child?.isDocument === true ? refOfRun(child) : undefined,
    result: (result?.length ?? 0) > mirrorMax.resultCharacters ? undefined : result,
    error: step.failure?.error,
  });
  const mirror = { name, kind, state, startedAt, failures, ...optional };
  return step.signals?.map((signal) => ({ ...mirror, signal })) ?? [mirror];
}
