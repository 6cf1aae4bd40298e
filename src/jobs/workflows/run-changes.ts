/**
 * Changes runs outside of a transaction. Each change is one request, unless the run is still a
 * document of 0.2.0, or only the event that will start it.
 */
import { isCronosError } from "../../base/errors.ts";
import type {
  CancelRunRequest,
  ForkRunRequest,
  RetryRunRequest,
  StartRunRequest,
} from "../../models/events/run-data/run-requests.ts";
import type { JobStore } from "../job-store.ts";
import {
  cancelDocument,
  reopenDocument,
  retryDocument,
  signalDocument,
} from "./documents/document-changes.ts";
import { forkDocument } from "./documents/import-document.ts";
import { findDocument, isDocumentRun } from "./documents/run-document.ts";
import type { PreparedSignal } from "./run-inputs.ts";
import { waitForRequestRate } from "../until-available.ts";

/** Returns false if a run with this id exists. */
export async function startRun(store: JobStore, request: StartRunRequest): Promise<boolean> {
  if (await isDocumentRun(store, request)) return false;
  return waitForRequestRate(store, () => store.data().events.startRun(request));
}

export async function signalRun(store: JobStore, signal: PreparedSignal): Promise<boolean> {
  const { events } = store.data();
  const { request } = signal;
  try {
    return await events.signalRun({ ...request, isStoredOnly: true });
  } catch (error) {
    if (!isCronosError(error, "NOT_FOUND")) throw error;
  }
  const isDocument = await waitForRequestRate(store, () => isDocumentRun(store, request));
  if (!isDocument) return waitForRequestRate(store, () => events.signalRun(request));
  return waitForRequestRate(store, () => store.write((tx) => signalDocument(tx, signal)));
}

export async function cancelRun(store: JobStore, request: CancelRunRequest): Promise<boolean> {
  const { events } = store.data();
  if (await events.cancelRun({ ...request, isStoredOnly: true })) return true;
  const isDocument = await waitForRequestRate(store, () => isDocumentRun(store, request));
  if (!isDocument) return events.cancelRun(request);
  return waitForRequestRate(store, () => store.write((tx) => cancelDocument(tx, request)));
}

export async function retryRun(store: JobStore, request: RetryRunRequest): Promise<boolean> {
  const document = await findDocument(store, request);
  if (document !== undefined && document.claims !== null)
    return retryDocument(store, request, document);
  const isRetried = await waitForRequestRate(store, () => store.data().events.retryRun(request));
  if (isRetried && document !== undefined) await reopenDocument(store.data(), request, document);
  return isRetried;
}

export async function forkRun(store: JobStore, request: ForkRunRequest): Promise<boolean> {
  if (await isDocumentRun(store, { topic: request.topic, id: request.newId })) return false;
  const document = await waitForRequestRate(store, () => findDocument(store, request));
  if (document === undefined || document.claims === null)
    return waitForRequestRate(store, () => store.data().events.forkRun(request));
  return forkDocument(store, request, document);
}
