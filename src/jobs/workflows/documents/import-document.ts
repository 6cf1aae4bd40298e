/** Copies the history of a run from its document into rows. */
import { must } from "../../../base/assert.ts";
import type { EventDelivery } from "../../../engine/events/events-api.ts";
import { needsForceError, unknownStepError } from "../../../models/events/runs/run-errors.ts";
import type {
  ForkRunRequest,
  ImportRunRequest,
} from "../../../models/events/run-data/run-requests.ts";
import {
  isRunUnfinished,
  RUN_EVENT_TAG,
  runEventKinds,
} from "../../../models/events/run-data/run-types.ts";
import type { StepRow } from "../../../models/events/run-data/run-types.ts";
import type { JobStore } from "../../job-store.ts";
import { runAddress } from "../run-names.ts";
import { stepsOfDocument } from "./read-documents.ts";
import {
  documentNeedsForce,
  documentsOf,
  failureFieldsToUnset,
  findDocument,
  undefinedIfDenied,
} from "./run-document.ts";
import type { RunDocument } from "./run-document.ts";

/**
 * Imports the run of a delivered event, if it has a document. Returns false if that run has ended
 * instead, and so has the delivery.
 */
export async function importDocument(store: JobStore, event: EventDelivery): Promise<boolean> {
  // If 0.2.0 may have executed the event, a missing permission must not look like a missing run.
  const mayHaveRun = event.meta[RUN_EVENT_TAG] === runEventKinds.document || event.attempt > 1;
  const found = mayHaveRun
    ? documentsOf(store.data(), event).findOne({ _id: event.id })
    : findDocument(store, event);
  if ((await found) === undefined) return true;
  // Only workers of 0.2.0 create this index, and there may have been none.
  const expiry = { expireAfterSeconds: 0, sparse: true };
  await store
    .data()
    .bucket(event.topic)
    .createIndex({ expiresAt: 1 }, expiry)
    .catch(undefinedIfDenied);
  return store.transact(async (tx) => {
    const documents = documentsOf(tx, event);
    const document = await documents.findOne({ _id: event.id });
    if (document === undefined || document.claims === null) return true;
    const isRedriven = document.deadLetter === `${event.partition}:${event.offset}`;
    if (!isRedriven && !isRunUnfinished(document)) {
      await tx.events.ack(event, { result: document.result });
      return false;
    }
    if (isRedriven && documentNeedsForce(document)) {
      await tx.events.nack(event, `${needsForceError(event).message}. ${document.error}`, {
        final: true,
      });
      return false;
    }
    const $set = { state: "running", claims: null, revision: document.revision + 1 } as const;
    await documents.updateOne({ _id: event.id }, { $set, $unset: failureFieldsToUnset });
    await tx.events.changeRun({
      operation: "importRun",
      request: requestOf(event, document, tx.now),
    });
    return true;
  });
}

function requestOf(
  { topic, id, meta, priority }: EventDelivery,
  document: RunDocument,
  now: number,
): ImportRunRequest {
  const { input, createdAt, retentionMs, retrySteps = [] } = document;
  const read = new Set(document.steps.map(({ received }) => received));
  const signals = document.signals.map((signal, index) => ({ ...signal, isRead: read.has(index) }));
  const steps = stepsOfDocument(document).map((step): StepRow => {
    const { index, name, kind, child } = step;
    if (!retrySteps.includes(name)) return step;
    return { index, name, kind, child, state: "running", startedAt: now, failures: 0 };
  });
  const parent = document.parent && runAddress(document.parent.workflow, document.parent.id);
  const hasFailedBetweenSteps = document.state === "failed" && retrySteps.length === 0;
  const mustReach = hasFailedBetweenSteps ? steps.at(-1)?.name : undefined;
  return {
    topic,
    id,
    meta,
    priority,
    input,
    createdAt,
    retentionMs,
    parent,
    steps,
    signals,
    mustReach,
  };
}

export function forkDocument(
  store: JobStore,
  request: ForkRunRequest,
  document: RunDocument,
): Promise<boolean> {
  const { topic, newId: id, from } = request;
  const { input, createdAt, retentionMs, retrySteps = [] } = document;
  const end = from === undefined ? 0 : document.steps.findIndex(({ name }) => name === from);
  if (end < 0) throw unknownStepError(request, must(from));
  const steps = stepsOfDocument(document)
    .slice(0, end)
    .filter(({ name, sequence }) => sequence !== undefined && !retrySteps.includes(name))
    .map((step) => ({ ...step, isCopy: true }));
  const fork = { topic, id, input, createdAt, retentionMs, steps, signals: [], isFork: true };
  return store.data().events.importRun({ ...fork, version: request.version });
}
