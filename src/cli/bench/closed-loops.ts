/** Clients that send their next request when the last one is answered, and how fast they are. */
import { performance } from "node:perf_hooks";
import { RespError } from "../reply-reader.ts";
import { RespLink } from "../transfer/resp-link.ts";
import type { RespCommand, RespPlace } from "../transfer/resp-link.ts";

export interface Timing {
  /** Not measured: meanwhile the servers compile their code, which a short run would show. */
  readonly warmUpMs: number;
  readonly durationMs: number;
}

/** One request. It resolves with how much it has done. */
export type Loop = () => Promise<number>;

/** The commands that a client sends at once. */
export type Pipeline = () => RespCommand[];

export async function perSecond(timing: Timing, loops: readonly Loop[]): Promise<number> {
  await runLoops(timing.warmUpMs, loops);
  const began = performance.now();
  const done = await runLoops(timing.durationMs, loops);
  return (done * 1_000) / (performance.now() - began);
}

/** Each runs at least once. Resolves with how much all have done. */
export async function runLoops(ms: number, loops: readonly Loop[]): Promise<number> {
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

/** A refused command ends the measurement: it would count as a fast one. */
export function commandLoops(links: readonly RespLink[], pipeline: Pipeline): Loop[] {
  return links.map((link) => async () => {
    const replies = await link.run(pipeline());
    const refused = replies.find((reply) => reply instanceof RespError);
    if (refused !== undefined) throw link.refusal(refused);
    return replies.length;
  });
}

export async function withLinks<T>(
  place: RespPlace,
  count: number,
  use: (links: readonly RespLink[]) => Promise<T>,
): Promise<T> {
  const links: RespLink[] = [];
  try {
    while (links.length < count) links.push(await RespLink.open(place));
    return await use(links);
  } finally {
    for (const link of links) link.close();
  }
}

/** Of "host:port". */
export function placeOf(address: string): RespPlace {
  const { hostname, port } = new URL(`redis://${address}`);
  return { host: hostname.replace(/^\[|\]$/g, ""), port: Number(port) };
}
