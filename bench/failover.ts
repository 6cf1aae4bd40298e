/**
 * Measures how long writes pause when a cluster's leader stops. --events 1000000 --times 30
 *
 *   kill      SIGKILL to the leader
 *   stop      SIGTERM to the leader
 *   machine   SIGKILL to the leader and to the nats-server that leads the log's stream
 *
 * Use `--only kill` to run a single case. Three nodes and three nats-servers run on this machine. A
 * client writes continuously, and the pause is the gap between its acknowledged writes. The stopped
 * processes are then restarted, and once they have caught up, the next leader is stopped.
 *
 * A pause has two parts: "noticed" lasts until a node starts to take over, and "taken over" until
 * that node is the leader with all listeners up.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { jetstreamManager } from "@nats-io/jetstream";
import { must } from "../src/base/assert.ts";
import { connect } from "../src/client/connect.ts";
import { connectNatsCluster } from "../src/log/jetstream/connect-nats.ts";
import { streamNameOf } from "../src/log/jetstream/stream-config.ts";
import { NatsCluster } from "../test/support/nats-cluster.ts";
import { findServer, missingServerMessage } from "../test/support/real-server.ts";
import { ServerCluster } from "../test/support/server-cluster.ts";
import { loadPending } from "./pending.ts";
import { formatMeasurement, median } from "./support/figures.ts";
import { markdownTable } from "./support/results.ts";
import { SteadyWriter } from "./support/steady-writer.ts";

export const failureModes = ["kill", "stop", "machine"] as const;
export type FailureMode = (typeof failureModes)[number];

/** The length of one write pause and of its two parts, in milliseconds. */
export interface FailoverPause {
  readonly pause: number;
  readonly noticed: number;
  readonly takenOver: number;
}

export interface FailoverOptions {
  /** The number of pending events in the database. */
  readonly events: number;
  /** The number of measurements for each kind of failure. */
  readonly times: number;
  readonly only?: readonly FailureMode[];
  readonly onPause?: (ending: FailureMode, pause: FailoverPause) => void;
  /** The time that the cluster is left to settle before each failure. */
  readonly restMs?: number;
}

export async function benchFailover(
  options: FailoverOptions,
): Promise<ReadonlyMap<FailureMode, readonly FailoverPause[]>> {
  const program = findServer("nats-server");
  if (program === undefined) throw new Error(missingServerMessage("nats-server"));
  const { events, times, only = failureModes, onPause, restMs = 2_000 } = options;
  const cluster = await ServerCluster.start(await NatsCluster.start(program));
  const pauses = new Map<FailureMode, FailoverPause[]>();
  try {
    const first = await cluster.settled();
    const db = await connect(first.ready.grpc);
    await loadPending(db, events);
    await db.close();
    const writer = new SteadyWriter(cluster);
    for (const ending of only) {
      const measured: FailoverPause[] = [];
      pauses.set(ending, measured);
      for (let time = 0; time < times; time++) {
        await cluster.settled();
        await sleep(restMs);
        const pause = await pauseOf(ending, { cluster, writer });
        measured.push(pause);
        onPause?.(ending, pause);
      }
    }
    await writer.stop();
    return pauses;
  } finally {
    await cluster.close();
  }
}

interface Running {
  readonly cluster: ServerCluster;
  readonly writer: SteadyWriter;
}

async function pauseOf(ending: FailureMode, { cluster, writer }: Running): Promise<FailoverPause> {
  const { nats } = cluster;
  const leader = await cluster.settled();
  const others = cluster.nodes.filter((node) => node !== leader);
  const broker = ending === "machine" ? await logLeader(nats) : undefined;
  writer.longestPause();
  await Promise.all([
    broker === undefined ? undefined : nats.kill(broker),
    leader.stop(ending === "stop" ? "SIGTERM" : "SIGKILL"),
  ]);
  while (!others.some(({ role }) => role === "leading")) await sleep(10);
  const next = must(others.find(({ role }) => role === "leading"));
  const at = (role: string): number => must(next.roles.findLast((each) => each.role === role)).at;
  // Let some more writes complete, so that the end of the pause is recorded.
  await sleep(1_000);
  const { from, ms } = writer.longestPause();
  if (broker !== undefined) await nats.restart(broker);
  await leader.start();
  const noticed = Math.max(0, at("taking over") - from);
  return { pause: ms, noticed, takenOver: at("leading") - at("taking over") };
}

/** Returns the name of the nats-server that leads the log's stream. */
async function logLeader(nats: NatsCluster): Promise<string> {
  const connection = await connectNatsCluster(nats.addresses);
  try {
    const manager = await jetstreamManager(connection, { checkAPI: false });
    const { cluster } = await manager.streams.info(streamNameOf("0"));
    return must(cluster?.leader);
  } finally {
    await connection.close();
  }
}

function print(pauses: ReadonlyMap<FailureMode, readonly FailoverPause[]>): void {
  const ms = (values: readonly number[]): string[] => {
    return [
      `${formatMeasurement(median(values))} ms`,
      `${formatMeasurement(Math.max(...values))} ms`,
    ];
  };
  const rows = [...pauses].map(([ending, all]) => [
    ending,
    String(all.length),
    ...ms(all.map(({ pause }) => pause)),
    ...ms(all.map(({ noticed }) => noticed)),
    ...ms(all.map(({ takenOver }) => takenOver)),
  ]);
  const head = ["", "times", "pause", "worst", "noticed", "worst", "taken over", "worst"];
  console.log(markdownTable([head, ...rows]));
}

if (process.argv[1] === import.meta.filename) {
  const { values } = parseArgs({
    options: {
      events: { type: "string", default: "1000000" },
      times: { type: "string", default: "30" },
      only: { type: "string", multiple: true },
    },
  });
  const only = failureModes.filter((ending) => values.only?.includes(ending) ?? true);
  print(
    await benchFailover({
      events: Number(values.events),
      times: Number(values.times),
      only,
      onPause: (ending, { pause, noticed, takenOver }) => {
        const parts = `noticed ${noticed.toFixed(0)}, taken over ${takenOver.toFixed(0)}`;
        console.log(`${ending.padEnd(8)} ${pause.toFixed(0)} ms (${parts})`);
      },
    }),
  );
}
