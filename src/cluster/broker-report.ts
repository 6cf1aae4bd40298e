/**
 * What a node sees of the NATS servers that keep its log: their versions and limits, the copies of
 * the streams, and what is wrong or weak about them (broker-findings.ts). For the log at the start
 * of a node, and for whoever shows the state of a cluster.
 *
 * Each server is asked for itself, since limits may differ. Whether it syncs each write
 * (`sync_interval`) is known only if its monitoring port is named.
 */
import type { NatsConnection } from "@nats-io/transport-node";
import { isError } from "../base/any-realm.ts";
import { connectNatsServer } from "../log/jetstream/connect-nats.ts";
import type { NatsOptions } from "../log/jetstream/connect-nats.ts";
import { shownAddress } from "../log/jetstream/nats-address.ts";
import { REQUEST_MS } from "../log/jetstream/shard-stream.ts";
import { streamNameOf } from "../log/jetstream/stream-config.ts";
import { brokerFindings, replicasOn } from "./broker-findings.ts";
import type {
  BrokerFacts,
  BrokerFinding,
  BrokerServer,
  StreamCopies,
  StreamCopy,
} from "./broker-findings.ts";
import { lastSequenceAt, readMonitor } from "./broker-monitor.ts";
import { agreedView, haveSameLeader, readStreamView } from "./stream-views.ts";
import type { StreamView } from "./stream-views.ts";

/** Nothing is asked again here, so a request has this many times the timeout. */
const REPORT_TIMEOUTS = 5;

/** All that is known of the servers, and what follows from it. */
export interface BrokerReport extends BrokerFacts {
  /** The worst first; empty when all is as it should be. */
  readonly findings: readonly BrokerFinding[];
}

export interface BrokerPlace extends NatsOptions {
  /** As in --cluster. */
  readonly servers: readonly string[];
  /** Name of the log. */
  readonly shard: string;
  /** URLs of the servers' monitoring ports, in any order. */
  readonly monitors?: readonly string[] | undefined;
  /** How many shards the cluster has now; absent: only the streams of `shard` are known. */
  readonly shardCount?: (() => number) | undefined;
}

/** The names of the logs of all shards. */
export function shardsOf({ shard, shardCount }: BrokerPlace): string[] {
  const numbers = Array.from({ length: shardCount?.() ?? 0 }, (_, number) => String(number));
  return [...new Set([...numbers, shard])];
}

/** Asks each server over a connection of its own; `connection` only if none accepts one. */
export async function brokerReport(
  connection: NatsConnection,
  place: BrokerPlace,
): Promise<BrokerReport> {
  const { servers: addresses, monitors = [], timeoutMs = REQUEST_MS } = place;
  const waitMs = REPORT_TIMEOUTS * timeoutMs;
  const names = shardsOf(place)
    .flatMap((shard) => [shard, `${shard}-lease`, `${shard}-parts`])
    .map((name) => streamNameOf(name, place));
  const readViews: ReadViews = (over) => {
    return Promise.all(names.map((name) => readStreamView(over, name, waitMs)));
  };
  const [asked, monitored] = await Promise.all([
    Promise.all(addresses.map((address) => askServer([address, ...addresses], place, readViews))),
    Promise.all(monitors.map((url) => readMonitor(url, waitMs))),
  ]);
  const answers = asked.map(({ views }) => views).filter((views) => views !== undefined);
  if (answers.length === 0) answers.push(await readViews(connection));
  const agreed = names.map((_, at) => agreedView(answers.map((views) => views[at])));
  const led = agreed.map((view) => (view?.isMissing ? undefined : view));
  const servers = asked.map(({ views, ...server }): BrokerServer => {
    const seen = monitored.find((each) => each?.name === server.says?.name);
    const agrees = views?.some((view, at) => haveSameLeader(view, led[at]));
    const isCutOff = agrees === false && led.some((view) => view !== undefined);
    return { ...server, isCutOff, syncsAlways: seen?.syncsAlways };
  });
  // A stream's leader knows only its own sequence, and may call a copy current that stands still.
  const streams = names.flatMap((stream, at): StreamCopies | [] => {
    // It exists only after the first large record.
    if (stream.endsWith("-parts") && led[at] === undefined) return [];
    const view = led[at] ?? { ...agreed[at], stream, wanted: replicasOn(addresses), copies: [] };
    const copies = view.copies.map((copy): StreamCopy => {
      const seen = monitored.find((server) => server?.name === copy.server);
      const lastSequence = seen && lastSequenceAt(seen, stream);
      return lastSequence === undefined ? copy : { ...copy, lastSequence };
    });
    return { ...view, copies };
  });
  return { servers, streams, findings: brokerFindings({ servers, streams }) };
}

type ReadViews = (connection: NatsConnection) => Promise<StreamView[]>;

/** The first of the addresses; user and password may be in another one. */
async function askServer(
  servers: readonly [string, ...string[]],
  options: NatsOptions,
  readViews: ReadViews,
): Promise<BrokerServer & { readonly views?: readonly StreamView[] }> {
  const address = shownAddress(servers[0]);
  try {
    const connection = await connectNatsServer(servers, options);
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
