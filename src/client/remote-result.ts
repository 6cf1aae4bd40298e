/**
 * Implements events.result() and readOutput() as long polls that are repeated after a lost
 * connection. What they read is stored, so a repeated call misses nothing.
 */
import { isCronosError } from "../base/errors.ts";
import { awaitResult, awaitOutput } from "../engine/events/await-result.ts";
import type { EventsApi } from "../engine/events/events-api.ts";
import type { Clock } from "../ports/clock.ts";
import { sleep } from "../ports/sleep.ts";
import { decodeDataValue, encodeDataValue } from "../protocols/grpc/messages/data-values.ts";
import type { DataValueMessage } from "../protocols/grpc/messages/messages.ts";
import type { RpcClient } from "./rpc-client.ts";
import { isUnavailableError } from "./retries.ts";
import type { ResultOptions } from "../engine/events/results-api.ts";
import type { DataValue } from "../protocols/grpc/messages/data-values.ts";

/**
 * The maximum duration of one poll, which bounds how long a server keeps a vanished client's call.
 */
const POLL_MS_MAX = 30_000;
const RECONNECT_MS = 200;

interface LongPoll<Value> {
  readonly operation: string;
  /** The arguments before the options. */
  readonly args: readonly DataValue[];
  readonly options: ResultOptions;
  readonly repeat: (
    clock: Clock,
    options: ResultOptions,
    poll: (waitMs: number) => Promise<Value>,
  ) => Promise<Value>;
}

export function createResultPoller(calls: RpcClient, clock: Clock): EventsApi["result"] {
  return (topic, id, options = {}) => {
    return longPoll(calls, clock, {
      operation: "events.result",
      args: [topic, id],
      options,
      repeat: awaitResult,
    });
  };
}

export function createOutputPoller(calls: RpcClient, clock: Clock): EventsApi["readOutput"] {
  return (request, options = {}) => {
    return longPoll(calls, clock, {
      operation: "events.readOutput",
      args: [{ ...request }],
      options,
      repeat: awaitOutput,
    });
  };
}

async function longPoll<Value>(
  calls: RpcClient,
  clock: Clock,
  { operation, args, options, repeat }: LongPoll<Value>,
): Promise<Value> {
  const { knownUpdates } = options;
  const { signal, end } = calls.beginWait(options.signal);
  const poll = async (leftMs: number): Promise<Value> => {
    const deadline = clock.monotonic() + leftMs;
    for (let ms = leftMs; ;) {
      const sent = [...args, { waitMs: Math.min(ms, POLL_MS_MAX), knownUpdates }];
      const { namespace } = calls;
      const request = { operation, namespace, arguments: sent.map(encodeDataValue) };
      const how = { signal, isRepeatable: true, mayBlock: ms > 0 };
      try {
        const answer = await calls.call<DataValueMessage>("DataService", "Call", request, how);
        return decodeDataValue(answer) as Value;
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
    return await repeat(clock, { ...options, signal }, poll);
  } finally {
    alive.cancel();
    end();
  }
}

function isTransient(error: unknown): boolean {
  if (!isCronosError(error)) return false;
  return isUnavailableError(error) || error.kind === "retry" || error.kind === "closed";
}
