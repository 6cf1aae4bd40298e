/**
 * The database of a fictional shop, for console tests and screenshots. It has two days of history,
 * many future events, and a mail server that has been down for a quarter of an hour.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "../../src/client/connect.ts";
import type { RemoteDatabase } from "../../src/client/connect.ts";
import type { DatabaseWithoutJobs } from "../../src/engine/library/database-api.ts";
import type { EventInput, EventWorker } from "../../src/engine/events/events-api.ts";
import { openWithClock } from "../../src/engine/open/open.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { scenarioPause } from "../support/scenario-pause.ts";
import { ServerProcess } from "../support/server-process.ts";

const MINUTE = 60_000;
const HOUR = 3_600_000;
const DAY = 86_400_000;
const OUTAGE_MS = 14 * MINUTE;

/** A string that would load an image and run code if a page failed to escape it. */
export const htmlInjectionProbe = '<img src="x" onerror="window.wasRun=true">';

/** The topics, with their relative shares of the events. */
const topics = { emails: 10, reminders: 5, invoices: 2, webhooks: 2, exports: 1 } as const;
const drawn = Object.entries(topics).flatMap(([topic, share]) => Array<string>(share).fill(topic));
const groups = [
  ["emails", "mailer"],
  ["emails", "audit"],
  ["reminders", "push"],
  ["invoices", "billing"],
  ["webhooks", "hooks"],
  ["exports", "exporter"],
  ["reports", "reporter"],
] as const;

const schedules = [
  ["reports", "daily-sales", "30 6 * * *", "Europe/Berlin"],
  ["reports", "hourly-sync", "0 * * * *", "UTC"],
  ["reports", "weekly-summary", "0 9 * * MON", "Europe/Berlin"],
  ["reports", "stock-count", "15 */4 * * *", "Asia/Tokyo"],
  ["exports", "partner-feed", "*/30 9-17 * * *", "Europe/London"],
  ["exports", "search-index", "@every 90m", "UTC"],
  ["reminders", "digest", "0 8,18 * * 1-5", "America/New_York"],
  ["reminders", "trial-ends", "0 10 * * *", "Europe/Berlin"],
  ["invoices", "month-end", "0 2 1 * *", "America/New_York"],
  ["invoices", "dunning", "45 */2 * * *", "UTC"],
] as const;

/** Generates the shop's events and time-series points. */
class Traffic {
  readonly #random = new SeededRandom(18);
  #made: number;

  constructor(firstId: number) {
    this.#made = firstId;
  }

  events(count: number, dueAt: (share: number) => number): EventInput[] {
    return Array.from({ length: count }, (_, at) => {
      const topic = drawn[this.#random.below(drawn.length)] ?? "";
      const user = this.#random.below(90_000);
      const kind = this.#random.below(3);
      const template = ["welcome", "receipt", "digest"][kind] ?? "";
      const payload = JSON.stringify({ to: `user-${user}@example.org`, template });
      const meta = { region: ["eu", "us", "ap"][user % 3] ?? "", customer: `${user}` };
      const share = (at + this.#random.next()) / count;
      return {
        topic,
        id: `${template}-${this.#made++}`,
        at: Math.round(dueAt(share)),
        payload,
        meta,
      };
    });
  }

  points(time: number): string {
    const lines = ["api-1", "api-2", "worker-1"].map((host, at) => {
      const usage = 45 + 25 * Math.sin(time / (9 + 4 * at) / MINUTE + at) + 6 * this.#random.next();
      return `cpu,host=${host} usage=${usage.toFixed(2)},cores=4i ${time}000000`;
    });
    return lines.join("\n");
  }
}

function startWorkers(
  { events }: Pick<DatabaseWithoutJobs, "events">,
  isDown: () => boolean,
): EventWorker[] {
  return groups.map(([topic, group]) => {
    return events.work({ topic, group, concurrency: 8, onFailure() {} }, ({ offset }) => {
      if (group === "mailer" && isDown())
        throw new Error(`SMTP 421 too many connections from 10.0.4.${offset % 40}`);
      if (group === "hooks" && offset % 23 === 0)
        throw new Error(offset % 2 ? "HTTP 410 Gone" : `No answer after ${5000 + offset} ms`);
    });
  });
}

export interface Shop {
  readonly server: ServerProcess;
  /** The id of a dead letter in the topic "emails". */
  readonly deadId: string;
  stop(): Promise<void>;
}

/** Starts a server with the shop's data and workload. `pending` is the number of future events. */
export async function startShop(pending: number): Promise<Shop> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-shop-"));
  await writeShop(directory, pending);
  const server = await ServerProcess.start(directory);
  const db = await connect(String(server.ready.grpc));
  const pause = runShop(db);
  const { items } = await db.events.listDeadLetters({ topic: "emails", limit: 1 });
  const stop = async (): Promise<void> => {
    await pause();
    await db.close();
    await server.stop();
    await rm(directory, { recursive: true });
  };
  return { server, deadId: items[0]?.id ?? "", stop };
}

/** Writes the shop's database to a directory, simulating the last two days. */
export async function writeShop(directory: string, pending: number): Promise<void> {
  const start = Date.now();
  const clock = new SimulatedClock(start - 2 * DAY);
  const db = await openWithClock(clock, directory, { settings: { fsyncMode: "periodic" } });
  const traffic = new Traffic(1);
  await db.events.configureTopic("emails", { maxAttempts: 4, retryBackoffMs: 60_000 });
  await db.events.configureTopic("webhooks", { maxAttempts: 1 });
  for (const [topic, name, cron, timeZone] of schedules) {
    await db.events.schedule({ topic, name, cron, timeZone, payload: `{"run":"${name}"}` });
  }
  await writeData(db);
  // Events become sparser further in the future.
  const dueAt = (share: number): number => start + 20_000 + share ** 1.6 * 30 * DAY;
  for (let first = 0; first < pending; first += 10_000) {
    const count = Math.min(10_000, pending - first);
    const batch = traffic.events(
      count,
      (share) => Math.ceil(dueAt((first + share * count) / pending) / 5000) * 5000,
    );
    await db.events.publishBatch(batch);
  }
  const workers = startWorkers(db, () => clock.now() > start - OUTAGE_MS);
  const live = async (end: () => number, stepMs: number, count: number): Promise<void> => {
    while (clock.now() + stepMs < end()) {
      await db.events.publishBatch(traffic.events(count, () => clock.now()));
      await db.series("telemetry").write(traffic.points(clock.now()));
      await clock.advance(stepMs);
    }
  };
  await live(() => start - 3 * HOUR, 40 * MINUTE, 60);
  await live(() => start - HOUR, 5 * MINUTE, 40);
  db.monitors.recordRates(30_000);
  await live(Date.now, 30_000, 30);
  await Promise.all(workers.map((worker) => worker.close()));
  await db.close();
}

async function writeData(db: DatabaseWithoutJobs): Promise<void> {
  await db.series("telemetry").createDatabase();
  await db.events.publish({
    topic: "exports",
    id: htmlInjectionProbe,
    in: 40 * DAY,
    payload: htmlInjectionProbe,
    meta: { [htmlInjectionProbe]: htmlInjectionProbe },
  });
  const cities = ["Rome", "Oslo", "Lima", htmlInjectionProbe];
  await db.transact((tx) => {
    for (let id = 1; id <= 300; id++) {
      tx.keys().set(`session:${id}`, JSON.stringify({ customer: id, cart: [id % 7, id % 11] }));
      tx.keys().hash.set(`customer:${id}`, { name: `Customer ${id}`, city: cities[id % 3] ?? "" });
      tx.zmap().set(`order:${String(id).padStart(5, "0")}`, `{"total":${id * 3}.50}`);
      tx.bucket("customers").insert({
        _id: id,
        name: `Customer ${id}`,
        city: cities[id % 3],
        age: 20 + (id % 50),
      });
    }
    tx.keys().set(htmlInjectionProbe, htmlInjectionProbe);
    tx.keys().set("logo", new Uint8Array([0x89, 0x50, 0x4e, 0x47, 0, 255]));
    tx.zmap().set(htmlInjectionProbe, htmlInjectionProbe);
    tx.bucket("notes").insert({
      _id: htmlInjectionProbe,
      [htmlInjectionProbe]: htmlInjectionProbe,
    });
  });
}

/** Runs the shop's workload against a server, and returns a function that stops it. */
export function runShop(db: RemoteDatabase): () => Promise<void> {
  const traffic = new Traffic(5_000_000);
  const workers = startWorkers(db, () => true);
  const state = { isStopped: false };
  const running = (async () => {
    while (!state.isStopped) {
      const events = traffic.events(3, (share) => Date.now() + share * 20_000);
      await Promise.allSettled([
        db.events.publishBatch(events),
        db.series("telemetry").write(traffic.points(Date.now())),
        scenarioPause(1000),
      ]);
    }
  })();
  return async () => {
    state.isStopped = true;
    await running;
    await Promise.all(workers.map((worker) => worker.close()));
  };
}
