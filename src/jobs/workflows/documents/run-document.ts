/**
 * How the 0.2.0 library stores a run: one document in the bucket that is named like the workflow's
 * topic. That library writes the documents itself, so they can appear as long as it is in use.
 *
 * The first current worker that receives such a run imports it into rows. The document then remains
 * as a mirror, through which 0.2.0 can still signal, cancel and read the run.
 */
import { isCronosError } from "../../../base/errors.ts";
import type { WorkflowState, WorkflowStep } from "../../../engine/library/workflows-api.ts";
import type { RunAddress } from "../../../models/events/run-data/run-requests.ts";
import type { StoredSignal } from "../../../models/events/run-data/run-types.ts";
import { chainAwaitable } from "../../job-store.ts";
import type { Awaitable, JobStore, JobTransaction } from "../../job-store.ts";
import type { WorkflowRunRef } from "../run-names.ts";

export interface DocumentStep extends Omit<WorkflowStep, "result"> {
  readonly result?: string;
  /** The position of a finished step in the order of completion. */
  readonly sequence?: number;
  /** The `sequence` of the last result that the function had when it requested this step. */
  readonly after?: number;
  /** The index of the signal that this step has consumed. */
  readonly received?: number;
}

export interface RunDocument {
  readonly _id: string;
  readonly state: WorkflowState;
  readonly input: string;
  readonly createdAt: number;
  readonly retentionMs: number;
  readonly parent?: WorkflowRunRef;
  readonly steps: DocumentStep[];
  readonly signals: StoredSignal[];
  readonly revision: number;
  /** Null in a mirror. A worker of 0.2.0 increments this field to claim a run, which then fails. */
  readonly claims: number | null;
  readonly result?: string;
  readonly error?: string;
  readonly stack?: string;
  readonly finishedAt?: number;
  readonly expiresAt?: Date;
  /** The partition and offset of a failed run's dead letter. */
  readonly deadLetter?: string;
  /** The steps that a retry repeats. */
  readonly retrySteps?: string[];
}

/** The fields to $unset when a failed run is retried. */
export const failureFieldsToUnset = {
  error: "",
  stack: "",
  finishedAt: "",
  expiresAt: "",
  deadLetter: "",
} as const;

/** Matches the documents that are not mirrors. */
export const notImported = { claims: { $ne: null } } as const;

export function documentsOf(
  source: Pick<JobTransaction, "bucket">,
  { topic }: Pick<RunAddress, "topic">,
) {
  return source.bucket<RunDocument>(topic);
}

/** A user without permissions for the bucket cannot have used the workflow with 0.2.0. */
export function undefinedIfDenied(error: unknown): undefined {
  if (isCronosError(error, "PERMISSION_DENIED")) return undefined;
  throw error;
}

export async function findDocument(
  store: JobStore,
  run: RunAddress,
): Promise<RunDocument | undefined> {
  try {
    return await documentsOf(store.data(), run).findOne({ _id: run.id });
  } catch (error) {
    return undefinedIfDenied(error);
  }
}

export function isDocumentRunIn(
  source: Pick<JobTransaction, "bucket">,
  run: RunAddress,
): Awaitable<boolean> {
  const found = documentsOf(source, run).findOne({ _id: run.id });
  return chainAwaitable(found, (document) => document !== undefined && document.claims !== null);
}

/** Whether the run's history is in a document. */
export async function isDocumentRun(store: JobStore, run: RunAddress): Promise<boolean> {
  try {
    return await isDocumentRunIn(store.data(), run);
  } catch (error) {
    undefinedIfDenied(error);
  }
  // Starting a run needed only the permission to write, so ask with an update that changes nothing.
  const documents = store.data().bucket<RunDocument>(run.topic);
  const probe = documents.updateOne({ _id: run.id, ...notImported }, { $inc: { revision: 0 } });
  return (await probe.catch(undefinedIfDenied))?.matched === 1;
}

/** Whether steps with effects ran after a failure that a retry would repeat. */
export function documentNeedsForce({ steps, retrySteps = [] }: RunDocument): boolean {
  const effects = steps.filter(({ kind }) => kind !== "sleep" && kind !== "signal");
  const received = Math.max(0, ...effects.map(({ after = 0 }) => after));
  return steps.some(
    ({ name, sequence = Infinity }) => sequence <= received && retrySteps.includes(name),
  );
}
