/**
 * Implements events.result() as a long poll that is repeated after a lost connection. The result is
 * stored, so a repeated call misses nothing.
 */
import { isCronosError } from "../base/errors.ts";
import { awaitResult } from "../engine/events/await-result.ts";
import type { EventsApi } from "../engine/events/events-api.ts";
import type { EventResult } from "../models/events/results/event-results.ts";
import type { Clock } from "../ports/clock.ts";
import { sleep } from "../ports/sleep.ts";
import { decodeDataValue, encodeDataValue } from "../protocols/grpc/messages/data-values.ts";
import type { DataValueMessage } from "../protocols/grpc/messages/messages.ts";
import type { RpcClient } from "./rpc-client.ts";
import { isUnavailableError } from "./retries.ts";

/**
 * The maximum duration of one poll, which bounds how long a server keeps a vanished client's call.
 */
const POLL_MS_MAX = 30_000;
const RECONNECT_MS = 200;

export function createResultPoller(calls: RpcClient, clock: Clock): EventsApi["result"] {
  return async (topic, id, options = {}) => {
    const { knownUpdates } = options;
    const { signal, end } = calls.beginWait(options.signal);
    const poll = async (leftMs: number): Promise<EventResult | undefined> => {
      const deadline = clock.monotonic() + leftMs;
      for (let ms = leftMs; ;) {
        const args = [topic, id, { waitMs: Math.min(ms, POLL_MS_MAX), knownUpdates }];
        const { namespace } = calls;
        const request = {
          operation: "events.result",
          namespace,
          arguments: args.map(encodeDataValue),
        };
        const how = { signal, isRepeatable: true, mayBlock: ms > 0 };
        try {
          const answer = await calls.call<DataValueMessage>("DataService", "Call", request, how);
          return decodeDataValue(answer) as EventResult | undefined;
        } catch (error) {
          signal.throwIfAborted();
          ms = Math.floor(deadline - clock.monotonic() - RECONNECT_MS);
          if (ms < 0 || !isTransient(error)) throw error;
        }
        await sleep(clock, RECONNECT_MS);
      }
    };
    const alive = clock.keepAlive();
    try {
      return await awaitResult(clock, { ...options, signal }, poll);
    } finally {
      alive.cancel();
      end();
    }
  };
}

function isTransient(error: unknown): boolean {
  if (!isCronosError(error)) return false;
  return isUnavailableError(error) || error.kind === "retry" || error.kind === "closed";
}
