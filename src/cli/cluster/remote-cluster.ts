/** Inspects and manages a running cluster through the HTTP interface of one of its nodes. */
import { CronosError } from "../../base/errors.ts";
import { extractErrorMessage } from "../http-client-response.ts";
import { HttpClient } from "../http-client.ts";
import type { HttpRequest } from "../http-client.ts";
import { resolveLogin, urlWithoutCredentials as shown, parseServerUrl } from "../http-target.ts";
import type { StreamReplicaStatus } from "../../cluster/broker-findings.ts";
import type { ClusterView, NodeView } from "../../cluster/cluster-view.ts";
import type { ReplicaVerification } from "../../cluster/verify-replicas.ts";

const RESPONSE_TIMEOUT_MS = 30_000;
const NOT_COMPARED = "not all rows could be compared: the node is joining, stopped or overloaded";

/** The NATS servers that keep the log. */
export interface NatsBrokersStatus {
  readonly servers: readonly {
    readonly address: string;
    readonly version?: string;
    readonly problem?: string;
  }[];
  readonly streams?: readonly BrokerStream[];
  /** Warnings about the configuration or health of the NATS servers. */
  readonly findings: readonly string[];
}

interface BrokerStream {
  readonly stream: string;
  /** The number of replicas that are up to date. */
  readonly copies: number;
  readonly wanted: number;
  /** The state of each replica. Older server versions do not report it. */
  readonly replicas?: readonly StreamReplicaStatus[];
}

export interface ClusterStatus extends ClusterView {
  readonly brokers: NatsBrokersStatus;
}

export async function fetchClusterStatus(url: string): Promise<ClusterStatus> {
  const view = (await requestJson(url, "/api/v1/cluster")) as ClusterView;
  if (view.nodes.length > 0) {
    const brokers = await requestJson(url, "/api/v1/cluster/brokers");
    return { ...view, brokers: brokers as NatsBrokersStatus };
  }
  throw new CronosError("INVALID_ARGUMENT", `The server at ${shown(url)} is not part of a cluster`);
}

/** Transfers leadership and returns the name of the new leader. */
export async function transferLeadership(url: string, to: string | undefined): Promise<string> {
  const answer = await requestJson(url, "/api/v1/cluster/transfer", { body: { to } });
  return String((answer as { readonly leader?: unknown }).leader);
}

/**
 * Compares the rows of all nodes. Returns the text to print and whether the nodes are identical.
 */
export async function verifyReplicasMatch(
  url: string,
): Promise<{ text: string; isEqual: boolean }> {
  const problems = new Set<string>();
  let rows = 0;
  let after: string | undefined;
  do {
    const step = (await requestJson(url, "/api/v1/cluster/verify", {
      body: { after },
    })) as ReplicaVerification;
    for (const node of step.differing) problems.add(`${node}: its rows differ from the others'`);
    for (const node of step.notCompared) problems.add(`${node}: ${NOT_COMPARED}`);
    rows += step.rows;
    after = step.next;
  } while (after !== undefined);
  if (problems.size > 0) return { text: [...problems].sort().join("\n"), isEqual: false };
  return { text: `All nodes have the same ${rows} rows`, isEqual: true };
}

const columns = ["NODE", "ROLE", "RECORD", "BEHIND", "LAG", "GRPC", "HTTP", "RESP"];
const streamColumns = ["STREAM", "COPIES", "LAST SEQUENCE"];

/** Formats the status as a table with one line per node, followed by the NATS servers. */
export function formatClusterStatus(status: ClusterStatus): string {
  const { nodes, leader, leaseAgeMs, brokers, differing = [] } = status;
  const lease = leader === undefined ? "There is no leader" : `${leader} leads`;
  const servers = brokers.servers.map(({ address, version, problem = "" }) => {
    return `NATS ${address}  ${version ?? problem}`;
  });
  const renewed = `${lease}; the lease was renewed ${leaseAgeMs} ms ago`;
  const table = formatTable([columns, ...nodes.map(rowOf)]);
  const diverged = nodes.filter(({ role }) => role === "diverged");
  const alarms = [
    ...differing.map((name) => `${name} has different rows from the other nodes`),
    ...diverged.map(({ name }) => `${name} has records that the NATS servers have lost`),
  ].map((text) => `ALARM: ${text}; see Emergencies in docs/operations/cluster.md`);
  const streams = brokers.streams?.map(streamRow) ?? [];
  const copies = streams.length === 0 ? [] : ["", formatTable([streamColumns, ...streams]), ""];
  const lines = [table, "", ...alarms, renewed, ...servers, ...copies, ...brokers.findings];
  return lines.join("\n").trimEnd();
}

function streamRow({ stream, copies, wanted, replicas = [] }: BrokerStream): string[] {
  const sorted = replicas.toSorted((a, b) => a.server.localeCompare(b.server));
  const each = sorted.map(({ server, state, lastSequence = "?" }) => {
    return `${server} ${lastSequence}${state === "current" ? "" : ` (${state})`}`;
  });
  return [stream, `${copies} of ${wanted}`, each.join(", ")];
}

/** Formats rows as aligned columns. The first row is the header. */
export function formatTable(rows: readonly (readonly string[])[]): string {
  const [titles = []] = rows;
  const widths = titles.map((_, at) => Math.max(...rows.map((row) => (row[at] ?? "").length)));
  const lines = rows.map((row) => row.map((text, at) => text.padEnd(widths[at] ?? 0)).join("  "));
  return lines.map((line) => line.trimEnd()).join("\n");
}

function rowOf(node: NodeView): string[] {
  const { name, index, recordsBehind, lagMs, addresses, isFull } = node;
  const { grpc = "-", http = "-", resp = "-" } = addresses;
  const role = isFull ? `${node.role}, disk full` : node.role;
  return [name, role, String(index), String(recordsBehind), `${lagMs} ms`, grpc, http, resp];
}

type RequestOptions = Pick<HttpRequest, "method" | "body">;

export async function requestJson(
  url: string,
  path: string,
  request: RequestOptions = {},
): Promise<unknown> {
  const client = new HttpClient(url, { login: resolveLogin(parseServerUrl(url)) });
  const limits = { answerMs: RESPONSE_TIMEOUT_MS, silenceMs: RESPONSE_TIMEOUT_MS };
  const answer = await client.send({ path, ...request, ...limits });
  const text = await answer.text();
  if (answer.ok) return JSON.parse(text);
  throw new CronosError(
    "UNAVAILABLE",
    `${shown(url)} answers ${answer.status}: ${extractErrorMessage(text)}`,
  );
}
