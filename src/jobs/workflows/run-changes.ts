/**
 * Changes runs outside of a transaction. Each change is one request, which keeps its place among the
 * client's other calls, unless the run may be a document of 0.2.0.
 */
import { isCronosError } from "../../base/errors.ts";
import type {
  CancelRunRequest,
  ForkRunRequest,
  RetryRunRequest,
  RunTarget,
  StartRunRequest,
} from "../../models/events/run-data/run-requests.ts";
import type { RunsApi } from "../../engine/events/runs-api.ts";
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

type Send = (events: RunsApi, flag: Pick<RunTarget, "unlessDocument">) => Promise<boolean>;

/** Returns false if a run with this id exists. */
export function startRun(store: JobStore, request: StartRunRequest): Promise<boolean> {
  const send: Send = (events, flag) => events.startRun({ ...request, ...flag });
  return change(store, send, async (inRows) => {
    return (await waitForRequestRate(store, () => isDocumentRun(store, request)))
      ? false
      : inRows();
  });
}

export function signalRun(store: JobStore, signal: PreparedSignal): Promise<boolean> {
  const { request } = signal;
  const send: Send = (events, flag) => events.signalRun({ ...request, ...flag });
  return change(store, send, async (inRows) => {
    if (!(await waitForRequestRate(store, () => isDocumentRun(store, request)))) return inRows();
    return waitForRequestRate(store, () => store.write((tx) => signalDocument(tx, signal)));
  });
}

export function cancelRun(store: JobStore, request: CancelRunRequest): Promise<boolean> {
  const send: Send = (events, flag) => events.cancelRun({ ...request, ...flag });
  return change(store, send, async (inRows) => {
    if (!(await waitForRequestRate(store, () => isDocumentRun(store, request)))) return inRows();
    return waitForRequestRate(store, () => store.write((tx) => cancelDocument(tx, request)));
  });
}

export function retryRun(store: JobStore, request: RetryRunRequest): Promise<boolean> {
  const send: Send = (events, flag) => events.retryRun({ ...request, ...flag });
  return change(store, send, async (inRows) => {
    const document = await waitForRequestRate(store, () => findDocument(store, request));
    if (document !== undefined && document.claims !== null)
      return retryDocument(store, request, document);
    const isRetried = await inRows();
    if (isRetried && document !== undefined) await reopenDocument(store.data(), request, document);
    return isRetried;
  });
}

export function forkRun(store: JobStore, request: ForkRunRequest): Promise<boolean> {
  const fork = { topic: request.topic, id: request.newId };
  const send: Send = (events, flag) => events.forkRun({ ...request, ...flag });
  return change(store, send, async (inRows) => {
    if (await waitForRequestRate(store, () => isDocumentRun(store, fork))) return false;
    const document = await waitForRequestRate(store, () => findDocument(store, request));
    if (document === undefined || document.claims === null) return inRows();
    return forkDocument(store, request, document);
  });
}

/** Sends the request at once. Calls `lookFirst` if the server cannot rule out a document. */
async function change(
  store: JobStore,
  send: Send,
  lookFirst: (inRows: () => Promise<boolean>) => Promise<boolean>,
): Promise<boolean> {
  try {
    return await send(store.data().events, { unlessDocument: true });
  } catch (error) {
    if (!isCronosError(error, "EXPECTATION_FAILED")) throw error;
  }
  return lookFirst(() => waitForRequestRate(store, () => send(store.data().events, {})));
}
