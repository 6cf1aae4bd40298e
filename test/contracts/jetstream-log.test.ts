/**
 * Runs the Log contract on the JetStream log, with a simulated stream and with three real NATS
 * servers. Also tests servers killed under load, a full stream, and competing writers.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, before, describe, test } from "node:test";
import { jetstreamManager } from "@nats-io/jetstream";
import type { JetStreamManager } from "@nats-io/jetstream";
import type { NatsConnection } from "@nats-io/transport-node";
import { must } from "../../src/base/assert.ts";
import { isCronosError } from "../../src/base/errors.ts";
import { epoch, logIndex } from "../../src/base/ids.ts";
import { connectNatsCluster } from "../../src/log/jetstream/connect-nats.ts";
import { openJetstreamLog } from "../../src/log/jetstream/jetstream-log.ts";
import { openNatsLogStream } from "../../src/log/jetstream/nats-log-stream.ts";
import { NATS_REQUEST_TIMEOUT_MS } from "../../src/log/jetstream/shard-stream.ts";
import { streamNameOf } from "../../src/log/jetstream/stream-config.ts";
import type { Log } from "../../src/log/log.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { RealRandom } from "../../src/ports/real-random.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { longTimeoutOptions } from "../support/cluster-deadlines.ts";
import { NatsCluster } from "../support/nats-cluster.ts";
import { findExecutables, requireServer } from "../support/real-server.ts";
import { scenarioPause } from "../support/scenario-pause.ts";
import { SimulatedStream, noFaults } from "../support/simulated-stream.ts";
import { until } from "../support/until.ts";
import { logContract } from "./log-contract.ts";

/** Test every installed version, because operators also run their distribution's older one. */
const programByVersion = new Map(
  findExecutables("nats-server").map((program) => {
    return [execFileSync(program, ["--version"], { encoding: "utf8" }).trim(), program];
  }),
);

/**
 * The 16 writers pause between appends, or there would be tens of thousands of records to verify.
 */
const pauseMs = 20;

const clock = new RealClock();
const random = new RealRandom();

logContract("JetstreamLog on SimulatedStream", async () => {
  // The clock never advances, because nothing here depends on a timer.
  const parts = { clock: new SimulatedClock(), random: new SeededRandom(1), epoch: epoch(9) };
  const stream = new SimulatedStream();
  let connection = stream.connect({ ...parts, faults: noFaults });
  const open = () => openJetstreamLog({ ...parts, stream: connection });
  let log = await open();
  return {
    log: () => log,
    reopen: async () => {
      await log.close();
      log = await open();
    },
    kill: async () => {
      connection = stream.connect({ ...parts, faults: noFaults });
      log = await open();
    },
    breakAppends: () => {
      connection.faults = { ...noFaults, noRoom: 1 };
    },
    heal: () => {
      connection.faults = noFaults;
    },
  };
});

test("nats-server is installed", (t) => void requireServer(t, "nats-server"));

/** Runs three servers for the duration of one suite. */
class Servers {
  #cluster: NatsCluster | undefined;
  #connection: NatsConnection | undefined;

  constructor(program: string) {
    before(async () => {
      this.#cluster = await NatsCluster.start(program);
      this.#connection = await connectNatsCluster(this.#cluster.addresses, longTimeoutOptions);
    });
    after(async () => {
      await this.#connection?.close();
      await this.#cluster?.stop();
    });
  }

  get cluster(): NatsCluster {
    return must(this.#cluster);
  }

  manager(timeout: number = longTimeoutOptions.timeoutMs): Promise<JetStreamManager> {
    return jetstreamManager(must(this.#connection), { timeout, checkAPI: false });
  }

  readonly open = async (
    shard: string,
    leadership = 1,
    timeoutMs: number = longTimeoutOptions.timeoutMs,
  ) => {
    const place = { shard, replicas: 3, timeoutMs };
    const { stream } = await openNatsLogStream(must(this.#connection), place);
    return openJetstreamLog({ stream, epoch: epoch(leadership), clock, random });
  };
}

for (const [version, program] of programByVersion) {
  describe(`JetstreamLog on three servers, ${version}`, () => {
    const servers = new Servers(program);
    testContract(servers, version);
    testRefusals(servers);
    testKills(servers);
  });
}

function testContract({ open }: Servers, version: string): void {
  let shards = 0;
  logContract(`JetstreamLog on ${version}`, async () => {
    const shard = `contract-${++shards}`;
    let log = await open(shard, 9);
    return {
      log: () => log,
      reopen: async () => {
        await log.close();
        log = await open(shard, 9);
      },
      // Imitate a killed process by abandoning the log with messages in flight.
      kill: async () => {
        log = await open(shard, 9);
      },
    };
  });
}

function testRefusals(servers: Servers): void {
  const { open } = servers;

  test("append() and recover() of a deposed writer are FENCED", async () => {
    const old = await open("fenced", 1);
    await append(old, 1, "old 1");
    const newer = await open("fenced", 2);
    await append(newer, 2, "new 2");
    await assert.rejects(append(old, 2, "old 2"), isFenced);
    await assert.rejects(old.recover(), isFenced);
    await assert.rejects(open("fenced", 1), isFenced);
    assert.deepEqual(await texts(newer), ["old 1", "new 2"]);
  });

  test("append() accepts bodies that fill a message, and splits larger ones", async () => {
    const log = await open("large");
    const whole = must(log.batchBytesMax);
    assert.ok(whole > 8_000_000);
    const bodies = [whole, whole + 1, 5].map((bytes) => Buffer.alloc(bytes, "abcdefg"));
    const records = bodies.map((body, at) => ({ ...recordOf(at + 1, ""), chunks: [body] }));
    await Promise.all(records.map((record) => log.append(record)));
    const next = await open("large");
    for await (const { body } of next.read(logIndex(1))) assert.ok(bodies.shift()?.equals(body));
    assert.equal(bodies.length, 0);
    await next.trim(next.head);
    const { state } = await (await servers.manager()).streams.info(streamNameOf("large-parts"));
    assert.deepEqual([state.last_seq, state.messages], [8, 0]);
  });

  test("append() to a full stream fails with DISK_FULL until space is freed and recover() is called", async () => {
    const manager = await servers.manager();
    const log = await open("full");
    await append(log, 1, "one");
    await manager.streams.update(streamNameOf("full"), { max_bytes: 2_000 });
    const appends = [2, 3, 4].map((index) => append(log, index, "x".repeat(1_500)));
    for (const outcome of await Promise.allSettled(appends)) {
      assert.ok(outcome.status === "rejected" && isCronosError(outcome.reason, "DISK_FULL"));
    }
    await assert.rejects(log.recover(), (error) => isCronosError(error, "DISK_FULL"));
    await manager.streams.update(streamNameOf("full"), { max_bytes: -1 });
    await log.recover();
    await append(log, 2, "two");
    assert.deepEqual(await texts(await open("full")), ["one", "two"]);
  });

  test("openNatsLogStream() rejects a stream with different settings and names them", async () => {
    const manager = await servers.manager();
    await manager.streams.add({
      name: streamNameOf("foreign"),
      subjects: ["foreign"],
      num_replicas: 1,
    });
    await assert.rejects(open("foreign"), (error: unknown) => {
      assert.ok(isCronosError(error, "INVALID_ARGUMENT"));
      assert.match(error.message, /num_replicas is 1, not 3/);
      assert.match(error.message, /subjects is \["foreign"\]/);
      return true;
    });
  });
}

function testKills(servers: Servers): void {
  test("JetstreamLog stores acknowledged records once and in order while servers are killed", async () => {
    const { cluster, open } = servers;
    // Use the default timeout, after which appends to a dead server are resent.
    const load = new Load(await open("killed", 1, NATS_REQUEST_TIMEOUT_MS));
    const manager = await servers.manager(2 * NATS_REQUEST_TIMEOUT_MS);
    await load.more(200);

    // During an election the request times out, or its response names no leader.
    const streamLeader = (): Promise<string> =>
      until(async () => {
        const info = await manager.streams.info(streamNameOf("killed")).catch(() => undefined);
        return info?.cluster?.leader;
      });
    const leader = await streamLeader();
    await cluster.kill(leader);
    await load.more(200);
    await cluster.restart(leader);

    const newLeader = await streamLeader();
    const follower = must(cluster.serverNames.find((name) => name !== newLeader));
    await cluster.kill(follower);
    await load.more(200);
    await cluster.restart(follower);
    await load.stop();

    assert.deepEqual(await texts(await open("killed", 2)), load.acknowledged);
  });
}

function recordOf(index: number, text: string) {
  const chunks = [Buffer.from(text)];
  return { index: logIndex(index), time: index, epoch: epoch(1), chunks };
}

function append(log: Log, index: number, text: string): Promise<void> {
  return log.append(recordOf(index, text));
}

async function texts(log: Log): Promise<string[]> {
  const found: string[] = [];
  for await (const { index, body } of log.read(log.first)) {
    assert.equal(index, log.first + found.length);
    found.push(Buffer.from(body).toString());
  }
  return found;
}

function isFenced(error: unknown): boolean {
  return isCronosError(error, "FENCED");
}

/** Keeps the maximum number of appends in flight until it is stopped. */
class Load {
  readonly acknowledged: string[] = [];
  readonly #log: Log;
  readonly #workers: Promise<void[]>;
  #next: number;
  #isStopped = false;
  #onAcknowledged: () => void = () => undefined;

  constructor(log: Log) {
    this.#log = log;
    this.#next = log.head + 1;
    this.#workers = Promise.all(Array.from({ length: log.inFlightMax }, () => this.#work()));
  }

  /** Resolves when `count` more records were acknowledged; rejects when an append failed. */
  async more(count: number): Promise<void> {
    const wanted = this.acknowledged.length + count;
    const reached = new Promise<void>((resolve) => {
      this.#onAcknowledged = () => {
        if (this.acknowledged.length >= wanted) resolve();
      };
    });
    await Promise.race([reached, this.#workers]);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#workers;
  }

  async #work(): Promise<void> {
    while (!this.#isStopped) {
      const index = this.#next++;
      const text = `record ${index} ${"x".repeat(index % 2_000)}`;
      await append(this.#log, index, text);
      this.acknowledged.push(text);
      this.#onAcknowledged();
      await scenarioPause(pauseMs);
    }
  }
}
