/** A workload that adds and handles jobs through connect() on a multi-process server. */
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../src/base/assert.ts";
import { connect } from "../../src/client/connect.ts";
import { defineJob } from "../../src/jobs/define-job.ts";
import { moveToShard } from "../../test/support/move-to-shard.ts";
import type { ServerProcess } from "../../test/support/server-process.ts";
import type { Measurements } from "./figures.ts";
import { cpuMs } from "./process-usage.ts";
import type { ShardedLoadOptions } from "./spread-load.ts";

const TOPICS = 12;
/** The number of jobs kept in flight per topic. */
const UNFINISHED = 200;
const CONCURRENCY = 100;
/** The warm-up time for JIT compilation and client routing. */
const WARMING_MS = 15_000;
const MEASURED_MS = 15_000;

/** Measures jobs per second. The "Busiest" rate uses the CPU time of the busiest process. */
export async function jobsLoad(
  server: ServerProcess,
  load: ShardedLoadOptions,
): Promise<Measurements> {
  const db = await connect(must(server.ready.grpc));
  const state = { handled: 0, isOver: false, failure: undefined as unknown };
  for (let topic = 0; topic < TOPICS; topic++) {
    const job = defineJob<{ readonly to: string }>(`mail-${topic}`);
    await db.events.configureTopic(job.topic, {});
    const shard = topic % load.pids.length;
    if (shard > 0) await moveToShard(server, shard, [{ topic: job.topic }]);
    const add = (): void => {
      db.jobs.add(job, { to: "ann@example.com" }).catch((error) => (state.failure ??= error));
    };
    db.jobs.work(job, { concurrency: CONCURRENCY }, () => {
      state.handled++;
      if (!state.isOver) add();
    });
    for (let n = 0; n < UNFINISHED; n++) add();
  }
  const mark = () => ({ jobs: state.handled, at: performance.now(), used: load.pids.map(cpuMs) });
  try {
    await sleep(WARMING_MS * load.scale);
    if (!load.limit()) return {};
    const first = mark();
    do await sleep(MEASURED_MS * load.scale);
    while (state.handled === first.jobs && state.failure === undefined);
    if (state.failure !== undefined) throw state.failure;
    const last = mark();
    const busiest = Math.max(1, ...last.used.map((ms, at) => ms - (first.used[at] ?? 0)));
    const jobs = (last.jobs - first.jobs) * 1_000;
    return { jobs: jobs / (last.at - first.at), jobsBusiest: jobs / busiest };
  } finally {
    state.isOver = true;
    await db.close();
  }
}
