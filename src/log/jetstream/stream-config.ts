/**
 * Defines the name and settings of a shard's JetStream stream.
 *
 * The cluster needs at least `replicas` servers with JetStream enabled, all with the same
 * max_payload (at most 8MB is used; the default is 1MB). Surviving a power loss requires
 * nats-server 2.15 or newer with `sync_interval: always`. Older versions acknowledge before the
 * data is on disk, so they tolerate only the loss of a minority of machines.
 */
import type { StreamConfig } from "@nats-io/jetstream";
import { CronosError } from "../../base/errors.ts";
import { clusterPrefixOf } from "./cluster-name.ts";
import type { ClusterNameOptions } from "./cluster-name.ts";

/** The maximum number of replicas that JetStream supports. */
const replicasMax = 5;

export interface ShardStreamSettings extends ClusterNameOptions {
  /** The shard's name, which may contain letters, digits, "-" and "_". */
  readonly shard: string;
  /** The number of servers that store the stream. Three replicas survive the loss of one server. */
  readonly replicas: number;
  /** The stream's max_bytes, if the account refuses streams without one. */
  readonly bytesMax?: number | undefined;
}

export function streamNameOf(shard: string, cluster: ClusterNameOptions = {}): string {
  return `${clusterPrefixOf(cluster)}-log-${shard}`;
}

export function logSubjectOf(shard: string, cluster: ClusterNameOptions = {}): string {
  return `${clusterPrefixOf(cluster)}.log.${shard}`;
}

/** Returns the stream settings that the log relies on. */
export function requiredStreamConfig(settings: ShardStreamSettings) {
  const { shard, replicas } = settings;
  return {
    name: streamNameOf(shard, settings),
    subjects: [logSubjectOf(shard, settings)],
    num_replicas: replicas,
    storage: "file",
    // Nothing but a purge by the log itself may remove a message.
    retention: "limits",
    discard: "new",
    max_msgs: -1,
    max_bytes: -1,
    max_age: 0,
    max_msgs_per_subject: -1,
    max_msg_size: -1,
    deny_delete: true,
    deny_purge: false,
    allow_rollup_hdrs: false,
    // Direct gets let any replica serve reads as raw bytes.
    allow_direct: true,
  } as const satisfies Partial<StreamConfig>;
}

/** Throws INVALID_ARGUMENT, naming each setting that differs. */
export function checkStreamConfig(
  config: Partial<StreamConfig>,
  required: Partial<StreamConfig> & { readonly name: string },
): void {
  const actual = new Map<string, unknown>(Object.entries(config));
  // Allow a byte limit: with `discard: new`, it rejects new messages like a full disk and deletes
  // nothing.
  if ((config.max_bytes ?? 0) > 0) actual.set("max_bytes", required.max_bytes);
  // Accept more than the default of three replicas, which an operator may have set with --replicas.
  const hasMore = required.num_replicas === 3 && (config.num_replicas ?? 0) > 3;
  if (hasMore) actual.set("num_replicas", required.num_replicas);
  const differing = Object.entries(required)
    .filter(([key, value]) => JSON.stringify(actual.get(key)) !== JSON.stringify(value))
    .map(([key, value]) => {
      const [is, wanted] = [actual.get(key), value].map((each) => JSON.stringify(each));
      return `${key} is ${is}, not ${wanted}`;
    });
  if (config.mirror !== undefined || config.sources !== undefined) {
    differing.push("it copies another stream");
  }
  if (differing.length === 0) return;
  const advice =
    hasMore || config.num_replicas === required.num_replicas
      ? ""
      : ". Name all servers of the cluster; the number of copies is changed with " +
        `\`nats stream edit ${required.name} --replicas ${required.num_replicas}\``;
  throw new CronosError(
    "INVALID_ARGUMENT",
    `Stream ${required.name} cannot be used as a log: ${differing.join("; ")}${advice}`,
    { details: { stream: required.name, differing } },
  );
}

/** Throws INVALID_ARGUMENT if the shard name or the number of replicas is invalid. */
export function checkStreamSettings({ shard, replicas }: ShardStreamSettings): void {
  if (!/^[A-Za-z0-9_-]{1,64}$/.test(shard)) {
    throw new CronosError(
      "INVALID_ARGUMENT",
      `Shard name ${JSON.stringify(shard)} must be 1 to 64 letters, digits, "-" or "_"`,
    );
  }
  if (!Number.isInteger(replicas) || replicas < 1 || replicas > replicasMax) {
    throw new CronosError(
      "INVALID_ARGUMENT",
      `Number of replicas ${replicas} must be 1 to ${replicasMax}`,
    );
  }
}
