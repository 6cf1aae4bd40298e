/** Connects clients to one random node after another, like an application that reconnects. */
import { Redis } from "ioredis";
import type { SeededRandom } from "../../../src/ports/seeded-random.ts";
import type { NodeProcess } from "../../support/node-process.ts";
import { isTransientReplyError, isReplyError } from "../../support/redis-errors.ts";
import { scenarioPause } from "../../support/scenario-pause.ts";

/** The command timeout. A command that times out may still have been executed. */
const answerMsMax = 2_000;
const restMs = 20;

export interface VisitNodesOptions {
  readonly nodes: readonly NodeProcess[];
  readonly random: SeededRandom;
  readonly signal: AbortSignal;
}

/** Calls `use` with a new connection to a random node, repeatedly, until the signal aborts. */
export async function visitNodes(
  { nodes, random, signal }: VisitNodesOptions,
  use: (redis: Redis) => Promise<void>,
): Promise<void> {
  for (; !signal.aborted; await scenarioPause(restMs)) {
    const { ports } = nodes[random.below(nodes.length)] as NodeProcess;
    const redis = connectTo(ports.resp);
    try {
      await use(redis);
    } finally {
      redis.disconnect();
    }
  }
}

/** Opens a connection that does not reconnect after a failure. */
export function connectTo(port: number): Redis {
  const redis = new Redis({
    port,
    host: "127.0.0.1",
    retryStrategy: () => null,
    enableReadyCheck: false,
    connectTimeout: answerMsMax,
    commandTimeout: answerMsMax,
  });
  redis.on("error", () => {});
  return redis;
}

/** The reply to a request, or undefined if its outcome is unknown. */
export type RequestOutcome = { readonly reply: unknown } | undefined;

/** Awaits a reply. Returns undefined for connection and transient errors, and throws all others. */
export async function outcomeOf(asking: Promise<unknown>): Promise<RequestOutcome> {
  try {
    return { reply: await asking };
  } catch (error) {
    if (isReplyError(error) && !isTransientReplyError(error)) throw error;
    return undefined;
  }
}
