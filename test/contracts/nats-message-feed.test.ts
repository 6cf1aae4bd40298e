import assert from "node:assert/strict";
import { test } from "node:test";
import { openNatsLogStream } from "../../src/log/jetstream/nats-log-stream.ts";
import { longTimeoutOptions } from "../support/cluster-deadlines.ts";
import { NatsCluster } from "../support/nats-cluster.ts";
import { requireServer } from "../support/real-server.ts";
import { epoch, logIndex } from "../../src/base/ids.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { RealRandom } from "../../src/ports/real-random.ts";
import type { Log } from "../../src/log/log.ts";
import { connectNatsCluster } from "../../src/log/jetstream/connect-nats.ts";
import { openJetstreamLog } from "../../src/log/jetstream/jetstream-log.ts";
import { NatsShardStream } from "../../src/log/jetstream/nats-shard-stream.ts";
import { StreamFollower } from "../../src/log/jetstream/stream-follower.ts";

const shard = "followed";
const replicas = 3;

async function write(log: Log, to: number): Promise<void> {
  let next = log.head + 1;
  const writers = Array.from({ length: log.inFlightMax }, async () => {
    while (next <= to) {
      const index = logIndex(next++);
      const chunks = [Buffer.alloc(1 + (index % 3000), index % 256)];
      await log.append({ index, time: index, epoch: epoch(1), chunks });
    }
  });
  await Promise.all(writers);
}

test("a log on three servers is followed while each of them is killed", async (t) => {
  const program = requireServer(t, "nats-server");
  if (program === undefined) return;
  const cluster = await NatsCluster.start(program);
  t.after(() => cluster.stop());
  const connection = await connectNatsCluster(cluster.addresses, longTimeoutOptions);
  t.after(() => connection.close());
  const clock = new RealClock();
  const alive = clock.keepAlive();
  t.after(() => alive.cancel());
  const random = new RealRandom();
  const opened = await openNatsLogStream(connection, { shard, replicas });
  const log = await openJetstreamLog({ stream: opened.stream, epoch: epoch(1), clock, random });
  const stream = await NatsShardStream.open(connection, { shard, replicas });
  const follower = new StreamFollower({ stream, clock, from: logIndex(1) });
  let seen = 0;
  const readTo = async (last: number): Promise<void> => {
    while (seen < last) {
      for (const { index, body } of await follower.next()) {
        assert.equal(index, ++seen);
        assert.equal(body.length, 1 + (index % 3000));
      }
    }
  };
  let last = 1_500;
  await Promise.all([write(log, last), readTo(last)]);
  for (const name of cluster.serverNames) {
    await cluster.kill(name);
    last += 50;
    await Promise.all([write(log, last), readTo(last)]);
    await cluster.restart(name);
  }
  follower.close();
  await log.close();
});
