/** Hashes the data that cluster nodes have on disk, to check that their replicas are identical. */
import { createHash } from "node:crypto";
import { join } from "node:path";
import { logIndex } from "../../src/base/ids.ts";
import { openOnDiskBaseTree } from "../../src/engine/open/open-file-tree.ts";
import { connectNatsCluster } from "../../src/log/jetstream/connect-nats.ts";
import { NatsShardStream } from "../../src/log/jetstream/nats-shard-stream.ts";
import type { ShardStream } from "../../src/log/jetstream/shard-stream.ts";
import { StreamFollower } from "../../src/log/jetstream/stream-follower.ts";
import { readStreamTail } from "../../src/log/jetstream/stream-tail.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { RealDisk } from "../../src/ports/real-disk.ts";
import { FollowerLogApplier } from "../../src/shard/follower.ts";
import { openReplica } from "../../src/shard/replica.ts";
import { longTimeoutOptions } from "./cluster-deadlines.ts";

/**
 * Applies the rest of the log to each data directory and returns a hash of its rows. The nodes must
 * be stopped.
 */
export async function hashNodeRows(
  servers: readonly string[],
  directories: readonly string[],
): Promise<readonly string[]> {
  const connection = await connectNatsCluster(servers, longTimeoutOptions);
  try {
    const stream = await NatsShardStream.open(connection, {
      ...longTimeoutOptions,
      shard: "0",
      replicas: 3,
    });
    const { head } = await readStreamTail(stream, new RealClock());
    const index = head?.record.index ?? 0;
    return await Promise.all(directories.map((directory) => rowsAt(index, directory, stream)));
  } finally {
    await connection.close();
  }
}

async function rowsAt(head: number, directory: string, stream: ShardStream): Promise<string> {
  const clock = new RealClock();
  const base = await openOnDiskBaseTree(new RealDisk(), join(directory, "store"), {
    warn: () => {},
  });
  const replica = openReplica(base, 16 * 1024 * 1024);
  const source = new StreamFollower({ stream, clock, from: logIndex(replica.index + 1) });
  const follower = new FollowerLogApplier({ replica, clock });
  while (follower.index < head) {
    for (const record of await source.next()) {
      await follower.backpressure();
      follower.apply(record);
    }
  }
  const hash = createHash("sha256");
  for (const [key, value] of follower.view.range("", undefined)) {
    hash.update(`${key.length} ${value.length} `).update(key, "latin1").update(value);
  }
  source.close();
  await follower.close();
  await base.close();
  return hash.digest("hex");
}
