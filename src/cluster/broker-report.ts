/**
 * Collects a report on the NATS servers that store the log: their versions and limits, the copies
 * of the streams, and any problems (broker-findings.ts). The report is logged when a node starts,
 * and shown in the cluster's status.
 *
 * Each server is queried separately, since their limits may differ. Whether a server syncs each
 * write (`sync_interval`) is known only if its monitoring port is configured.
 */
import type { NatsConnection } from "@nats-io/transport-node";
import { isError } from "../base/any-realm.ts";
import { connectFirstNatsServer } from "../log/jetstream/connect-nats.ts";
import type { NatsOptions } from "../log/jetstream/connect-nats.ts";
import { redactNatsAddress } from "../log/jetstream/nats-address.ts";
import { NATS_REQUEST_TIMEOUT_MS } from "../log/jetstream/shard-stream.ts";
import { streamNameOf } from "../log/jetstream/stream-config.ts";
import { diagnoseBrokers, streamReplicaCount } from "./broker-findings.ts";
import type {
  ObservedBrokerState,
  BrokerDiagnostic,
  BrokerServerStatus,
  StreamReplicationStatus,
  StreamReplicaStatus,
} from "./broker-findings.ts";
import { lastStreamSequenceOnServer, fetchNatsMonitorStatus } from "./broker-monitor.ts";
import {
  findMajorityStreamState,
  haveSameLeader,
  readReportedStreamState,
} from "./reported-stream-state.ts";
import type { ReportedStreamState } from "./reported-stream-state.ts";

/**
 * The factor by which the request timeout is extended, because requests for the report are not
 * retried.
 */
const REPORT_TIMEOUTS = 5;

/** The observed state of the NATS servers, and the problems found in it. */
export interface BrokerReport extends ObservedBrokerState {
  /** The problems, most serious first. The list is empty if there are none. */
  readonly findings: readonly BrokerDiagnostic[];
}

export interface BrokerConnectionOptions extends NatsOptions {
  /** The server addresses from --cluster. */
  readonly servers: readonly string[];
  /** The name of this shard's log. */
  readonly shard: string;
  /** URLs of the servers' monitoring ports, in any order. */
  readonly monitors?: readonly string[] | undefined;
  /**
   * Returns the current number of shards. If omitted, only the streams of `shard` are considered.
   */
  readonly shardCount?: (() => number) | undefined;
}

/** The names of the logs of all shards. */
export function shardLogNames({ shard, shardCount }: BrokerConnectionOptions): string[] {
  const numbers = Array.from({ length: shardCount?.() ?? 0 }, (_, number) => String(number));
  return [...new Set([...numbers, shard])];
}

/**
 * Builds the report by querying each NATS server over a separate connection. `connection` is used
 * only if no server accepts a new one.
 */
export async function collectBrokerReport(
  connection: NatsConnection,
  brokerOptions: BrokerConnectionOptions,
): Promise<BrokerReport> {
  const { servers: addresses, monitors = [], timeoutMs = NATS_REQUEST_TIMEOUT_MS } = brokerOptions;
  const waitMs = REPORT_TIMEOUTS * timeoutMs;
  const names = shardLogNames(brokerOptions)
    .flatMap((shard) => [shard, `${shard}-lease`, `${shard}-parts`])
    .map((name) => streamNameOf(name, brokerOptions));
  const readViews: ReadViews = (over) => {
    return Promise.all(names.map((name) => readReportedStreamState(over, name, waitMs)));
  };
  const [asked, monitored] = await Promise.all([
    Promise.all(
      addresses.map((address) => askServer([address, ...addresses], brokerOptions, readViews)),
    ),
    Promise.all(monitors.map((url) => fetchNatsMonitorStatus(url, waitMs))),
  ]);
  const answers = asked.map(({ views }) => views).filter((views) => views !== undefined);
  if (answers.length === 0) answers.push(await readViews(connection));
  const agreed = names.map((_, at) => findMajorityStreamState(answers.map((views) => views[at])));
  const led = agreed.map((view) => (view?.isMissing ? undefined : view));
  const servers = asked.map(({ views, ...server }): BrokerServerStatus => {
    const seen = monitored.find((each) => each?.name === server.says?.name);
    const agrees = views?.some((view, at) => haveSameLeader(view, led[at]));
    const isCutOff = agrees === false && led.some((view) => view !== undefined);
    return { ...server, isCutOff, syncsAlways: seen?.syncsAlways, placement: seen?.placement };
  });
  // Add each stream copy's last sequence number from its server's monitoring port. The NATS server
  // that leads a stream knows only its own number, and may report a stalled copy as current.
  const streams = names.flatMap((stream, at): StreamReplicationStatus | [] => {
    // Leave out a missing "-parts" stream. It stores the pieces of oversized records, and is
    // created only with the first such record.
    if (stream.endsWith("-parts") && led[at] === undefined) return [];
    const view = led[at] ?? {
      ...agreed[at],
      stream,
      wanted: streamReplicaCount(addresses),
      copies: [],
    };
    const copies = view.copies.map((copy): StreamReplicaStatus => {
      const seen = monitored.find((server) => server?.name === copy.server);
      const lastSequence = seen && lastStreamSequenceOnServer(seen, stream);
      return lastSequence === undefined ? copy : { ...copy, lastSequence };
    });
    return { ...view, copies };
  });
  return { servers, streams, findings: diagnoseBrokers({ servers, streams }) };
}

type ReadViews = (connection: NatsConnection) => Promise<ReportedStreamState[]>;

/** Queries the first server in `servers`. The other addresses may supply the user and password. */
async function askServer(
  servers: readonly [string, ...string[]],
  options: NatsOptions,
  readViews: ReadViews,
): Promise<BrokerServerStatus & { readonly views?: readonly ReportedStreamState[] }> {
  const address = redactNatsAddress(servers[0]);
  try {
    const connection = await connectFirstNatsServer(servers, options);
    const { info } = connection;
    const views = await readViews(connection).finally(() => connection.close());
    if (info === undefined) return { address, says: undefined, problem: "no response" };
    const { server_name: name, version, max_payload: payloadBytesMax } = info;
    return { address, says: { name, version, payloadBytesMax }, views };
  } catch (error) {
    const problem = isError(error) ? error.message : String(error);
    return { address, says: undefined, problem };
  }
}
