/** Connections of clients that go from node to node, as those of an application that reconnects. */
import { Redis } from "ioredis";
import type { SeededRandom } from "../../../src/ports/seeded-random.ts";
import type { NodeProcess } from "../../support/node-process.ts";
import { isExcusable, isReplyError } from "../../support/redis-errors.ts";
import { scenarioPause } from "../../support/scenario-pause.ts";

/** How long an answer is waited for; what was asked may have been done. */
const answerMsMax = 2_000;
const restMs = 20;

export interface Visitor {
  readonly nodes: readonly NodeProcess[];
  readonly random: SeededRandom;
  readonly signal: AbortSignal;
}

/** Gives `use` one connection after the other, each to some node, until the signal comes. */
export async function visitNodes(
  { nodes, random, signal }: Visitor,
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

/** A connection that ends with the first thing that goes wrong. */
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

/** What a request came to: an answer, or nothing that is known. */
export type Outcome = { readonly reply: unknown } | undefined;

/** Errors that a client must expect while nodes change or a disk is full; others are thrown. */
export async function outcomeOf(asking: Promise<unknown>): Promise<Outcome> {
  try {
    return { reply: await asking };
  } catch (error) {
    if (isReplyError(error) && !isExcusable(error)) throw error;
    return undefined;
  }
}
