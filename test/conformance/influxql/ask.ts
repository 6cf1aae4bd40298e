/**
 * Loads data sets into a server over the InfluxDB 1.x HTTP API, runs queries, and compares
 * responses as text with a tolerance for floating-point numbers.
 */
import { request } from "node:http";
import type { IncomingMessage } from "node:http";
import { text as readText } from "node:stream/consumers";
import type { DatasetName } from "./datasets.ts";
import { datasets } from "./datasets.ts";

/** A query with the status and body of its response. */
export interface QueryResponse {
  readonly dataset: DatasetName;
  readonly question: string;
  readonly status: number;
  readonly body: string;
}

/** The relative tolerance for floats, which is needed because the order of summation varies. */
const TOLERANCE = 1e-9;
/** Integer sums in the data sets stay below this value unless they overflow. */
const WHOLE_MAX = 1e18;
/** The relative tolerance for holt_winters(), whose fit is found iteratively. */
const FIT_TOLERANCE = 1e-3;

/** Recreates the data set's database and writes its points. */
export async function writeDataset(url: string, name: DatasetName): Promise<void> {
  await post(`${url}/query?${new URLSearchParams({ q: `DROP DATABASE ${name}` })}`, "");
  await post(`${url}/query?${new URLSearchParams({ q: `CREATE DATABASE ${name}` })}`, "");
  const answer = await post(`${url}/write?db=${name}`, datasets[name].join("\n"));
  if (answer.status !== 204) throw new Error(`Write of ${name}: ${answer.status} ${answer.body}`);
}

/** Runs a query on a data set. A trailing ` -- ` comment supplies extra request parameters. */
export async function queryDataset(
  url: string,
  dataset: DatasetName,
  question: string,
): Promise<QueryResponse> {
  const [q = "", comment = ""] = question.split(/ -- /);
  const given = new URLSearchParams(comment);
  const accept = given.get("accept") ?? "application/json";
  given.delete("accept");
  const parameters = new URLSearchParams({ db: dataset, q, ...Object.fromEntries(given) });
  const { status, body } = await post(`${url}/query?${parameters}`, "", accept);
  return { dataset, question, status, body: body.trimEnd() };
}

async function post(
  url: string,
  body: string,
  accept = "*/*",
): Promise<{ status: number; body: string }> {
  // Use node:http, because fetch() needs several times the processor time per query.
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request(url, { method: "POST", headers: { accept } }, resolve).on("error", reject).end(body);
  });
  return { status: response.statusCode ?? 0, body: await readText(response) };
}

/** Matches JSON strings and numbers. The text between them must be identical. */
const tokens = /"(?:[^"\\]|\\.)*"|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?/g;

/** Describes how a response differs from the expected one, or returns undefined if it matches. */
export function responseDifference(
  expected: QueryResponse,
  got: QueryResponse,
): string | undefined {
  if (expected.status !== got.status) return `status ${got.status}, not ${expected.status}`;
  if (expected.body === got.body) return undefined;
  const shape = (text: string): string => text.replace(tokens, "#");
  const same = shape(expected.body) === shape(got.body);
  const [theirs, ours] = [expected.body, got.body].map((body) => body.match(tokens) ?? []);
  const tolerance = expected.question.includes("holt_winters") ? FIT_TOLERANCE : TOLERANCE;
  const isEqual = (token: string, at: number): boolean =>
    token === ours?.[at] || isNear(token, ours?.[at] ?? "", tolerance);
  return same && theirs?.every(isEqual) ? undefined : `answered ${got.body}`;
}

/** Compares numbers within a tolerance. Integers below WHOLE_MAX get no tolerance. */
function isNear(a: string, b: string, tolerance: number): boolean {
  if (a.startsWith('"') || b.startsWith('"')) return false;
  const isWhole = !/[.e]/.test(a) && !/[.e]/.test(b);
  if (isWhole && Math.abs(Number(a)) < WHOLE_MAX) return false;
  return Math.abs(Number(a) - Number(b)) <= tolerance * Math.max(Math.abs(Number(a)), 1e-12);
}
