/**
 * Measures the monitoring routes on a server with many events. --events 10000000
 *
 * The server has the events of pending.ts, due within 30 days, and 1 % as many dead letters. Each
 * route is requested 20 times. "longest wait" is the worst latency of another client meanwhile.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { connect } from "../src/client/connect.ts";
import type { RemoteDatabase } from "../src/client/connect.ts";
import type { ServerProcess } from "../test/support/server-process.ts";
import { loadPending } from "./pending.ts";
import { withServer } from "./support/cronosdb.ts";
import { formatMeasurement, median } from "./support/figures.ts";
import { formatMachine, describeMachine } from "./support/machine.ts";
import { markdownTable } from "./support/results.ts";

const paths = [
  "/groups",
  "/topics",
  "/timeline?scale=log&bins=100",
  "/events?state=pending",
  "/events?id=pending-7",
  "/events?text=nowhere&order=any",
  "/topics/pending/events/pending-7?history=true",
  "/dead-letters",
  "/dead-letters/errors",
  "/rates",
];

interface Answer {
  readonly complete?: boolean;
  readonly scanned?: number;
}

async function loadDead(db: RemoteDatabase, count: number): Promise<void> {
  const topic = "failing";
  await db.events.configureTopic(topic, { maxAttempts: 1 });
  const onFailure = (): void => {};
  const worker = db.events.work({ topic, concurrency: 500, onFailure }, ({ offset }) => {
    throw new Error(`HTTP 503 from 10.0.0.${offset % 200}`);
  });
  for (let first = 0; first < count; first += 1000) {
    const length = Math.min(1000, count - first);
    const events = Array.from({ length }, (_, n) => ({ topic, id: `${first + n}`, payload: "x" }));
    await db.events.publishBatch(events);
  }
  const lag = async () => [...((await db.events.listGroups(topic))[0]?.lag.values() ?? [1])];
  while ((await lag()).some((events) => events > 0)) await sleep(50);
  await worker.close();
}

async function ask(server: ServerProcess, path: string): Promise<Answer & { ms: number }> {
  const start = performance.now();
  const response = await fetch(server.url(path));
  const text = await response.text();
  if (!response.ok) throw new Error(`${path}: ${text}`);
  const answer = text.startsWith("{") ? (JSON.parse(text) as Answer) : {};
  return { ...answer, ms: performance.now() - start };
}

async function measure(server: ServerProcess, path: string, times: number): Promise<string[]> {
  const start = performance.now();
  const state = { isAsking: true, longest: 0 };
  const other = (async () => {
    for (; state.isAsking; await sleep(5)) {
      state.longest = Math.max(state.longest, (await ask(server, "/health")).ms);
    }
  })();
  let answer = await ask(server, `/api/v1${path}`);
  // Repeat until the server has finished counting. A search would restart, so it is not repeated.
  while (answer.complete === false && answer.scanned === undefined) {
    answer = await ask(server, `/api/v1${path}`);
  }
  const firstMs = performance.now() - start;
  const all: number[] = [];
  while (all.length < times) all.push((answer = await ask(server, `/api/v1${path}`)).ms);
  state.isAsking = false;
  await other;
  const figures = [firstMs, median(all), state.longest].map(formatMeasurement);
  return [path, ...figures, answer.scanned === undefined ? "" : formatMeasurement(answer.scanned)];
}

export function benchMonitor(events: number, times = 20): Promise<string> {
  return withServer(async (server) => {
    const db = await connect(server.ready.grpc ?? "");
    await loadPending(db, events);
    await loadDead(db, Math.ceil(events / 100));
    await db.close();
    const rows = [
      ["", "first whole answer, ms", "then, ms", "longest wait, ms", "events looked at"],
    ];
    // Warm up fetch(), which loads its implementation on first use.
    await ask(server, "/health");
    for (const path of paths) rows.push(await measure(server, path, times));
    return markdownTable(rows);
  });
}

if (process.argv[1] === import.meta.filename) {
  const { values } = parseArgs({ options: { events: { type: "string", default: "10000000" } } });
  console.log(`${formatMachine(describeMachine())}; ${values.events} events\n`);
  console.log(await benchMonitor(Number(values.events)));
}
