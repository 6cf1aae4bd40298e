/**
 * Measures continuous backups to MinIO on loopback, which shares the processors with the server.
 *
 *   npm run bench -- continuous-backup [--only throughput,loss,memory] [--scale 0.1] [--runs 3]
 *
 *   throughput  orders, and pipelined SET, on a server with a backup and one without, at the same time
 *   loss        the seconds of writes that are missing after a kill just before the next increment
 *   memory      the server's peak memory while it uploads a database of 5 GB, above that before
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { must } from "../src/base/assert.ts";
import { bucket, startMinio } from "../test/support/minio.ts";
import type { Minio } from "../test/support/minio.ts";
import { findServer, missingServerMessage } from "../test/support/real-server.ts";
import { ServerProcess } from "../test/support/server-process.ts";
import { withDirectory } from "./support/cronosdb.ts";
import { formatMeasurement, median } from "./support/figures.ts";
import { respLink, setKeys } from "./support/fill.ts";
import { describeMachine, formatMachine } from "./support/machine.ts";
import { cpuMs, residentMb } from "./support/process-usage.ts";
import { measureTenants } from "./support/tenant-loads.ts";

const SECONDS = 30;
/** How long a load is measured, after a warm-up that includes several increments. */
const LOAD_SECONDS = 60;
const LARGE_KEYS = 1_250_000;
const LARGE_KEY_BYTES = 4000;

export interface ContinuousBackupOptions {
  readonly only: readonly string[];
  readonly scale: number;
  readonly runs: number;
}

interface World extends ContinuousBackupOptions {
  /** Starts a server. With a prefix, it sends encrypted backups there. */
  start(dataDir: string, prefix?: string): Promise<ServerProcess>;
}

type Load = (server: ServerProcess, seconds: number) => Promise<{ rate: number; us: number }>;

const loads: Readonly<Record<string, Load>> = {
  async orders({ ready, pid }, seconds) {
    const options = { load: "orders", tenants: 4, warmUp: seconds * 400, seconds, pids: [pid] };
    const { perSecond, usByShard } = await measureTenants(must(ready.grpc), {
      ...options,
      limit: () => {},
    });
    return { rate: perSecond, us: must(usByShard[0]) };
  },
  async "pipelined SET"(server, seconds) {
    const warmAt = performance.now() + seconds * 500;
    await setUntil(server, () => performance.now() > warmAt);
    const [used, started] = [cpuMs(server.pid), performance.now()];
    const count = await setUntil(server, () => performance.now() > started + seconds * 1000);
    const rate = (count * 1000) / (performance.now() - started);
    return { rate, us: ((cpuMs(server.pid) - used) * 1000) / count };
  },
};

/** Writes random keys out of a million, and the time of each batch, on four connections. */
async function setUntil(server: ServerProcess, isOver: () => boolean): Promise<number> {
  let count = 0;
  const write = async (): Promise<void> => {
    const link = await respLink(server);
    for (; !isOver(); count += 100) {
      const sets = Array.from({ length: 99 }, () => {
        return ["SET", `key:${Math.floor(Math.random() * 1e6)}`, `${Math.random()}`.repeat(3)];
      });
      await link.run([...sets, ["SET", "time", Date.now()]]);
    }
    link.close();
  };
  await Promise.all(Array.from({ length: 4 }, write));
  return count;
}

async function throughput({ start, scale, runs }: World): Promise<string[]> {
  const lines: string[] = [];
  for (const [name, load] of Object.entries(loads)) {
    const measure = (prefix?: string) =>
      withDirectory(async (directory) => {
        const server = await start(directory, prefix);
        return load(server, LOAD_SECONDS * scale).finally(() => server.stop("SIGKILL"));
      });
    const ratios = { rate: [] as number[], us: [] as number[] };
    for (let run = 0; run < runs; run++) {
      // The speed of a shared machine varies by more than the cost of the backup.
      const [plain, backedUp] = await Promise.all([measure(), measure(`${lines.length}-${run}`)]);
      ratios.rate.push(backedUp.rate / plain.rate);
      ratios.us.push(backedUp.us / plain.us);
    }
    const [rate, us] = [ratios.rate, ratios.us].map((all) => {
      return `${formatMeasurement(median(all))} (${all.map(formatMeasurement).join(", ")})`;
    });
    lines.push(`${name} with a backup against without: rate ${rate}, processor time ${us}`);
  }
  return lines;
}

function loss({ start, scale }: World): Promise<string[]> {
  return withDirectory(async (directory) => {
    const server = await start(join(directory, "lost"), "loss");
    await server.logged("A new generation", "ever");
    const writing = setUntil(server, () => false).catch(() => {});
    await sleep((SECONDS - 0.5) * 1000 * scale);
    const killedAt = Date.now();
    await Promise.all([server.stop("SIGKILL"), writing]);
    const restored = await start(join(directory, "new"), "loss");
    const link = await respLink(restored);
    const time = await link.request(["GET", "time"]).finally(() => link.close());
    await restored.stop("SIGKILL");
    const lostMs = time === null ? Number.NaN : killedAt - Number(String(time));
    return [
      `writes missing after the loss of the directory: ${formatMeasurement(lostMs / 1000)} s`,
    ];
  });
}

function memory({ start, scale }: World): Promise<string[]> {
  return withDirectory(async (directory) => {
    const filling = await start(directory);
    const count = Math.ceil((LARGE_KEYS * scale) / 100) * 100;
    await setKeys(filling, { count, bytes: LARGE_KEY_BYTES });
    await filling.stop();
    const peakMb = async (
      prefix: string | undefined,
      until: (it: ServerProcess) => Promise<unknown>,
    ) => {
      const server = await start(directory, prefix);
      let peak = residentMb(server.pid).own;
      const sampler = setInterval(() => (peak = Math.max(peak, residentMb(server.pid).own)), 50);
      await until(server).finally(() => clearInterval(sampler));
      const read = /^rchar: (\d+)/m.exec(readFileSync(`/proc/${server.pid}/io`, "utf8"));
      const seconds = cpuMs(server.pid) / 1000;
      await server.stop();
      return { peak, seconds, readMb: Number(read?.[1]) / 1e6 };
    };
    const before = await peakMb(undefined, () => sleep(5000 * scale));
    const during = await peakMb("memory", (server) => server.logged("A new generation", "ever"));
    assert.ok(during.readMb > (count * LARGE_KEY_BYTES) / 1e6, "The backup must read all data");
    const [more, mb, seconds] = [during.peak - before.peak, during.readMb, during.seconds].map(
      formatMeasurement,
    );
    return [`a full backup of ${mb} MB: ${more} MB more memory, ${seconds} s of processor time`];
  });
}

export async function benchContinuousBackup(options: ContinuousBackupOptions): Promise<string[]> {
  const minio: Minio = await startMinio(
    findServer("minio") ?? assert.fail(missingServerMessage("minio")),
  );
  const environment = { ...minio.environment, AWS_ENDPOINT_URL: minio.directEndpoint };
  const start: World["start"] = (dataDir, prefix) => {
    const url = ["--backup-url", `s3://${bucket}/${prefix}`, "--restore-if-empty"];
    const flags = [...url, "--backup-key", "a key of enough characters"];
    return ServerProcess.start(dataDir, prefix === undefined ? [] : flags, { environment });
  };
  const lines: string[] = [];
  try {
    for (const [name, measure] of Object.entries({ throughput, loss, memory }))
      if (options.only.includes(name)) lines.push(...(await measure({ ...options, start })));
  } finally {
    await minio.stop();
  }
  return lines;
}

if (process.argv[1] === import.meta.filename) {
  const { values } = parseArgs({
    options: {
      only: { type: "string", default: "throughput,loss,memory" },
      scale: { type: "string", default: "1" },
      runs: { type: "string", default: "3" },
    },
  });
  console.log(formatMachine(describeMachine()));
  const options = {
    only: values.only.split(","),
    scale: Number(values.scale),
    runs: Number(values.runs),
  };
  console.log((await benchContinuousBackup(options)).join("\n"));
}
