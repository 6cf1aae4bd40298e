/**
 * The processor time of a command that is passed on to another process, and of one that is not.
 *
 * The same commands go to the port of the shard that has their keys, and to that of the other one,
 * so none or all are forwarded. The time is what INFO reports for both processes with all their
 * threads; the supervisor has no part in an open connection.
 */
import { assert, must } from "../../base/assert.ts";
import type { RespCommand, RespLink } from "../transfer/resp-link.ts";
import { commandLoops, placeOf, runLoops, withLinks } from "./closed-loops.ts";
import type { Timing } from "./closed-loops.ts";
import type { Addresses } from "./own-server.ts";
import { ownerPorts } from "./shard-layout.ts";
import { anyKey, KEYS, TAGS, VALUE } from "./shard-loads.ts";

const CLIENTS = 50;
export const FORWARDED_DEPTH = 16;
/** The two ways take turns, so that bursts of the store and of other programs meet both. */
const TURNS = 5;
const ways = ["directUs", "forwardedUs"] as const;

/** For each command. */
export type Cost = Readonly<Record<(typeof ways)[number], number>>;
/** Null: the system has counted no time, as one with a coarse clock does in a short run. */
export type ForwardingCost = Readonly<Record<"SET" | "GET", Cost | null>>;

type Clients = Readonly<Record<keyof Cost | "observer", readonly RespLink[]>>;

/** Of a server with two shards at rest. */
export async function forwardingCost(server: Addresses, timing: Timing): Promise<ForwardingCost> {
  const shared = placeOf(server.resp);
  const portOf = await ownerPorts(server);
  const [tag, otherTag] = TAGS;
  assert(portOf(tag) !== portOf(otherTag), "The tags must be on two shards");
  const measure = async (clients: Clients): Promise<ForwardingCost> => {
    for (const link of ways.flatMap((way) => clients[way])) {
      await link.ask(["SESSION.ATTRIBUTE", "SET", "routing", "server"]);
    }
    // So that each GET finds a value, however short the run is.
    const all = Array.from({ length: KEYS }, (_, at) => [`${tag}key:${at}`, VALUE]);
    await must(clients.directUs[0]).ask(["MSET", ...all.flat()]);
    // Reads come first: they would be charged for what the store does after writes.
    const GET = await costOf(clients, timing, () => ["GET", tag + anyKey()]);
    return { SET: await costOf(clients, timing, () => ["SET", tag + anyKey(), VALUE]), GET };
  };
  return withLinks(shared, 1, (observer) =>
    withLinks({ ...shared, port: portOf(tag) }, CLIENTS, (directUs) =>
      withLinks({ ...shared, port: portOf(otherTag) }, CLIENTS, (forwardedUs) =>
        measure({ observer, directUs, forwardedUs }),
      ),
    ),
  );
}

async function costOf(
  clients: Clients,
  timing: Timing,
  command: () => RespCommand,
): Promise<Cost | null> {
  const pipeline = (): RespCommand[] => Array.from({ length: FORWARDED_DEPTH }, command);
  const run = (way: keyof Cost, ms: number) => runLoops(ms, commandLoops(clients[way], pipeline));
  const used = async () => usedUs(String(await must(clients.observer[0]).ask(["INFO", "cpu"])));
  for (const way of ways) await run(way, timing.warmUpMs / ways.length);
  const sums = { directUs: { us: 0, count: 0 }, forwardedUs: { us: 0, count: 0 } };
  for (let turn = 0; turn < TURNS; turn++) {
    for (const way of ways) {
      const before = await used();
      sums[way].count += await run(way, timing.durationMs / TURNS);
      sums[way].us += (await used()) - before;
    }
  }
  const [directUs = 0, forwardedUs = 0] = ways.map((way) => sums[way].us / sums[way].count);
  return directUs > 0 && forwardedUs > 0 ? { directUs, forwardedUs } : null;
}

/** Of a text of INFO; 0 if it has no times. */
export function usedUs(info: string): number {
  const times = Array.from(info.matchAll(/^used_cpu_(?:sys|user):([\d.]+)/gm));
  return times.reduce((sum, [, seconds]) => sum + Number(seconds) * 1e6, 0);
}

export function shownCost(cost: Cost | null): string {
  if (cost === null) return "not available: this system reported no CPU time";
  const { directUs, forwardedUs } = cost;
  const ratio = (forwardedUs / directUs).toFixed(2);
  return `${directUs.toFixed(1)} µs direct, ${forwardedUs.toFixed(1)} µs forwarded (${ratio} ×)`;
}
