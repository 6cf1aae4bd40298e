/**
 * Implements zmap.watch() over gRPC. If retries are enabled, the client first reads the value and
 * sends it with the watch, so that a change during a failover is detected.
 */
import { isDeepStrictEqual } from "node:util";
import { isCronosError } from "../base/errors.ts";
import { encodeDataValue } from "../protocols/grpc/messages/data-values.ts";
import type { DataValueMessage } from "../protocols/grpc/messages/messages.ts";
import type { RpcClient } from "./rpc-client.ts";
import { isUnavailableError } from "./retries.ts";

export async function waitForZMapKeyChange(
  calls: Pick<RpcClient, "call"> & Partial<Pick<RpcClient, "retryMs">>,
  { namespace, key }: { readonly namespace: string; readonly key: Uint8Array },
  signal: AbortSignal | undefined,
): Promise<void> {
  const get = { operation: "zmap.get", namespace, arguments: [encodeDataValue(key)] };
  const read = () => calls.call<DataValueMessage>("DataService", "Call", get, { signal });
  const known = (calls.retryMs ?? 0) > 0 ? await read().catch(unlessDenied) : undefined;
  for (;;) {
    try {
      const options = { signal, mayBlock: true };
      await calls.call("DataService", "WatchMap", { namespace, key, known }, options);
      return;
    } catch (error) {
      if (known === undefined || !isCronosError(error) || !isUnavailableError(error)) throw error;
    }
    // Stop watching if the value changed while disconnected. read() waits for a server, and throws
    // if none responds within retryMs.
    if (!isDeepStrictEqual(await read(), known)) return;
  }
}

/** Ignores PERMISSION_DENIED, because a user may be allowed to watch a key but not to read it. */
function unlessDenied(error: unknown): undefined {
  if (!isCronosError(error, "PERMISSION_DENIED")) throw error;
  return undefined;
}
