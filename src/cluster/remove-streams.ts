/** Removes the streams of a cluster whose log is lost or incomplete, before it is rebuilt. */
import { JetStreamApiCodes, JetStreamApiError, jetstreamManager } from "@nats-io/jetstream";
import type { StreamAPI } from "@nats-io/jetstream";
import { CronosError } from "../base/errors.ts";
import { connectNatsCluster } from "../log/jetstream/connect-nats.ts";
import { streamNameOf } from "../log/jetstream/stream-config.ts";
import type { NodeConnectionOptions } from "./connect-node.ts";
import { SHARDS_MAX } from "./slot-map.ts";

/** The request timeout, which allows for deleting the files of a long log. */
const REQUEST_MS = 30_000;

/**
 * Removes the streams of all shards that have ever had a message, and returns their names. With
 * `isDryRun` it only lists them. Throws UNAVAILABLE if a request fails.
 */
export async function removeClusterNatsStreams(
  connectionOptions: NodeConnectionOptions,
  isDryRun: boolean,
): Promise<string[]> {
  const connection = await connectNatsCluster(connectionOptions.servers, connectionOptions);
  try {
    // Turn off the NATS client's `checkAPI`, which would require a permission that nodes do not
    // otherwise need.
    const options = { timeout: REQUEST_MS, checkAPI: false };
    const { streams } = await jetstreamManager(connection, options);
    const names = Array.from({ length: SHARDS_MAX }, (_, shard) => {
      return ["", "-lease", "-parts"].map((suffix) =>
        streamNameOf(`${shard}${suffix}`, connectionOptions),
      );
    });
    const used: string[] = [];
    for (const name of names.flat()) if (await isUsed(streams, name)) used.push(name);
    if (!isDryRun) for (const name of used) await streams.delete(name);
    return used;
  } catch (error) {
    const text = `Cannot remove the streams of the cluster: ${String(error)}`;
    throw new CronosError("UNAVAILABLE", text, { cause: error });
  } finally {
    await connection.close();
  }
}

async function isUsed(streams: StreamAPI, name: string): Promise<boolean> {
  try {
    return (await streams.info(name)).state.last_seq > 0;
  } catch (error) {
    const isMissing =
      error instanceof JetStreamApiError && error.code === JetStreamApiCodes.StreamNotFound;
    if (isMissing) return false;
    throw error;
  }
}
