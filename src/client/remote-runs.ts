/** The client's side of the operations on workflow runs. */
import { CronosError, isCronosError } from "../base/errors.ts";
import { requestWithCallerTrace } from "../engine/events/run-trace.ts";
import type { RunsApi } from "../engine/events/runs-api.ts";
import { runOperations } from "../engine/operations/run-operations.ts";
import type { RunCommand } from "../models/events/run-data/run-requests.ts";

/** Wraps the plain calls. `onSettled` gets the deliveries that need no acknowledgement any more. */
export function createRemoteRunsApi(
  calls: RunsApi,
  onSettled: (deliveryIds: readonly string[]) => void,
): RunsApi {
  const entries = (Object.keys(runOperations) as (keyof RunsApi)[]).map((name) => {
    const call = calls[name] as (request: unknown, options: unknown) => Promise<unknown>;
    const wrapped: typeof call = async (request, options) => {
      return call(requestWithCallerTrace(name, request), options).catch(explainOlderServer);
    };
    return [name, wrapped];
  });
  const runs = Object.fromEntries(entries) as RunsApi;
  return {
    ...runs,
    claimRun: async (request) => {
      const reply = await runs.claimRun(request);
      if (reply.status === "settled") onSettled([request.deliveryId]);
      return reply;
    },
    saveRun: async (request) => {
      const reply = await runs.saveRun(request);
      if (reply.isSettled) onSettled([request.deliveryId]);
      return reply;
    },
  };
}

/** Returns the id of the delivery that ends if a transaction with this command commits. */
export function deliveryEndedBy({ operation, request }: RunCommand): string | undefined {
  if (operation !== "saveRun") return undefined;
  const { wait, end, restart, isUndoing, failure, deliveryId } = request;
  const mayRestart = isUndoing !== true && failure === undefined;
  return wait || end || (restart && mayRestart) ? deliveryId : undefined;
}

export function explainOlderServer(error: unknown): never {
  const isUnknown =
    isCronosError(error, "INVALID_ARGUMENT") && error.message.endsWith(": no such operation");
  if (!isUnknown) throw error;
  const text = "Workflows and output streams need a server newer than 0.2.0: upgrade the server";
  throw new CronosError("INVALID_ARGUMENT", text, {
    cause: error,
    details: { isOlderServer: true },
  });
}
