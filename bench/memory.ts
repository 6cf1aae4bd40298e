/**
 * Measures the server memory and the stalls that one client can cause. --scale 0.1, [case]
 *
 * Each case starts a new server. Its client either requests a lot of data without reading it, or
 * sends large requests that are rejected. The benchmark reports the peak resident memory, excluding
 * reclaimable file pages, and the processor time that passed during another client's slowest PING.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { ServerProcess } from "../test/support/server-process.ts";
import { greedyClientCases } from "./support/greedy-clients.ts";
import type { GreedyClient } from "./support/greedy-clients.ts";
import { residentMb } from "./support/process-usage.ts";
import { PingWatch } from "./support/ping-watch.ts";

/** The maximum memory that the server may use in any case. */
export const MEMORY_TARGET_MB = 600;
/** The maximum time that one client may block another client. */
export const STALL_TARGET_MS = 100;
const SAMPLE_INTERVAL_MS = 10;

export interface MemoryResult {
  /** The server's peak anonymous memory in MB. `beforeMb` is the value before the case ran. */
  readonly mostMb: number;
  readonly beforeMb: number;
  /** The longest time that another client waited for a reply. */
  readonly waitedMs: number;
  /** The server's reply to the client under test, if any. */
  readonly told: string;
}

/** Runs one case with its size multiplied by `scale`. */
export async function benchMemory(client: GreedyClient, scale: number): Promise<MemoryResult> {
  const directory = mkdtempSync(join(tmpdir(), "cronosdb-bench-memory-"));
  const server = await ServerProcess.start(join(directory, "data"), client.flags);
  try {
    const act = await client.prepare(server, scale);
    const beforeMb = residentMb(server.pid).own;
    let mostMb = beforeMb;
    const look = setInterval(() => {
      mostMb = Math.max(mostMb, residentMb(server.pid).own);
    }, SAMPLE_INTERVAL_MS);
    const pings = await PingWatch.start(server);
    const told = await act();
    await sleep(SAMPLE_INTERVAL_MS * 2);
    clearInterval(look);
    return { mostMb, beforeMb, waitedMs: await pings.end(), told };
  } finally {
    await server.stop("SIGKILL");
    rmSync(directory, { recursive: true });
  }
}

/** Formats the result of one case as a line of text. */
export function formatMemory(name: string, result: MemoryResult): string {
  const { mostMb, beforeMb, waitedMs, told } = result;
  const isMet = mostMb < MEMORY_TARGET_MB && waitedMs < STALL_TARGET_MS;
  const memory = `${mostMb.toFixed(0)} MB (before ${beforeMb.toFixed(0)})`;
  const waited = `others waited ${waitedMs.toFixed(0)} ms`;
  const answer = told === "" ? "" : `: ${told}`;
  return `${isMet ? "ok " : "NO "} ${name}: ${memory}, ${waited}${answer}`;
}

async function main(): Promise<void> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { scale: { type: "string", default: "1" } },
  });
  for (const [name, client] of Object.entries(greedyClientCases)) {
    if (positionals.length > 0 && !positionals.some((part) => name.includes(part))) continue;
    const result = await benchMemory(client, Number(values.scale));
    process.stdout.write(`${formatMemory(name, result)}\n`);
  }
}

if (import.meta.filename === process.argv[1]) await main();
