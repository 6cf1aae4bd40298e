/**
 * Measures the throughput of closed-loop clients, which send each request after the previous reply.
 */
import { performance } from "node:perf_hooks";
import { RespError } from "../resp-reply-parser.ts";
import { PipelinedRespClient } from "../transfer/pipelined-resp-client.ts";
import type { RespCommand, RespEndpoint } from "../transfer/pipelined-resp-client.ts";

export interface BenchTiming {
  /** The time to run before measuring, so that JIT compilation does not distort a short run. */
  readonly warmUpMs: number;
  readonly durationMs: number;
}

/** Sends one request and returns the number of operations that it completed. */
export type BenchRequestSender = () => Promise<number>;

/** Returns the commands that a client sends as one pipeline. */
export type RespPipelineFactory = () => RespCommand[];

export async function measureThroughput(
  timing: BenchTiming,
  loops: readonly BenchRequestSender[],
): Promise<number> {
  await runRequestLoops(timing.warmUpMs, loops);
  const began = performance.now();
  const done = await runRequestLoops(timing.durationMs, loops);
  return (done * 1_000) / (performance.now() - began);
}

/** Repeats each loop for `ms`, at least once. Returns the total number of completed operations. */
export async function runRequestLoops(
  ms: number,
  loops: readonly BenchRequestSender[],
): Promise<number> {
  let done = 0;
  const began = performance.now();
  const running = loops.map(async (loop) => {
    do {
      const count = await loop();
      done += count;
    } while (performance.now() - began < ms);
  });
  await Promise.all(running);
  return done;
}

/**
 * Returns one loop per connection. An error reply aborts the measurement, because it would
 * otherwise count as a fast command.
 */
export function createPipelineSenders(
  links: readonly PipelinedRespClient[],
  pipeline: RespPipelineFactory,
): BenchRequestSender[] {
  return links.map((link) => async () => {
    const replies = await link.run(pipeline());
    const refused = replies.find((reply) => reply instanceof RespError);
    if (refused !== undefined) throw link.toError(refused);
    return replies.length;
  });
}

export async function withRespConnections<T>(
  endpoint: RespEndpoint,
  count: number,
  use: (links: readonly PipelinedRespClient[]) => Promise<T>,
): Promise<T> {
  const links: PipelinedRespClient[] = [];
  try {
    while (links.length < count) links.push(await PipelinedRespClient.open(endpoint));
    return await use(links);
  } finally {
    for (const link of links) link.close();
  }
}

/** Parses a "host:port" address. */
export function parseRespAddress(address: string): RespEndpoint {
  const { hostname, port } = new URL(`redis://${address}`);
  return { host: hostname.replace(/^\[|\]$/g, ""), port: Number(port) };
}
