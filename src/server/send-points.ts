/**
 * Sends the points of time-series subscriptions as InfluxDB 1.x does: to an HTTP server's /write,
 * or to a UDP port in datagrams of whole lines.
 */
import { createSocket } from "node:dgram";
import { isError, systemErrorCode } from "../base/any-realm.ts";
import type { PointSender } from "../engine/series/standing/subscription-sender.ts";

const HTTP_MS_MAX = 30_000;
/** The datagram size that fits in one packet on most networks. A single longer line exceeds it. */
const DATAGRAM_BYTES = 1400;

/** Rejects if the destination does not accept the points; over UDP this cannot be detected. */
export const sendPoints: PointSender = async (destination, { database, policy, lines }) => {
  const url = new URL(destination);
  try {
    if (url.protocol === "udp:") await sendDatagrams(url, lines);
    else await post(url, { database, policy }, lines);
  } catch (error) {
    throw new Error(describeNetworkError(error), { cause: error });
  }
};

const faults: ReadonlyMap<unknown, string> = new Map([
  ["ECONNREFUSED", "connection refused"],
  ["ECONNRESET", "connection closed before the response"],
  ["UND_ERR_SOCKET", "connection closed before the response"],
  ["ENOTFOUND", "unknown host"],
  ["EAI_AGAIN", "unknown host: no response from the name server"],
  ["EHOSTUNREACH", "no route to the host"],
  ["ENETUNREACH", "no route to the host"],
  ["ETIMEDOUT", "timed out"],
  ["UND_ERR_CONNECT_TIMEOUT", "timed out"],
]);

/**
 * Describes a network error. It follows `cause`, because fetch() itself says only "fetch failed".
 */
export function describeNetworkError(error: unknown): string {
  if (!isError(error)) return String(error);
  if (error.name === "TimeoutError") return `timed out after ${HTTP_MS_MAX / 1000} s`;
  const known = faults.get(systemErrorCode(error));
  if (known !== undefined) return known;
  return error.cause === undefined ? error.message : describeNetworkError(error.cause);
}

async function post(
  url: URL,
  { database, policy }: { readonly database: string; readonly policy: string },
  lines: string,
): Promise<void> {
  const target = new URL(url);
  target.pathname = `${url.pathname.replace(/\/$/, "")}/write`;
  target.search = new URLSearchParams({ db: database, rp: policy, precision: "ns" }).toString();
  const { username, password } = target;
  target.username = "";
  target.password = "";
  const credentials = `${decodeURIComponent(username)}:${decodeURIComponent(password)}`;
  const answer = await fetch(target, {
    method: "POST",
    body: lines,
    headers: username === "" ? {} : { authorization: `Basic ${base64(credentials)}` },
    signal: AbortSignal.timeout(HTTP_MS_MAX),
  });
  const text = await answer.text();
  // A partial write counts as success, or a point that is always rejected would block later points.
  const isRefused = answer.status === 400 && text.includes("partial write");
  if (!answer.ok && !isRefused) throw new Error(`it answered ${answer.status}: ${text.trim()}`);
}

function base64(text: string): string {
  return Buffer.from(text).toString("base64");
}

async function sendDatagrams({ hostname, port }: URL, lines: string): Promise<void> {
  const host = hostname.replaceAll(/[[\]]/g, "");
  const socket = createSocket(host.includes(":") ? "udp6" : "udp4");
  try {
    for (const datagram of packDatagrams(lines)) {
      await new Promise<void>((resolve, reject) => {
        socket.send(datagram, Number(port), host, (error) => (error ? reject(error) : resolve()));
      });
    }
  } finally {
    socket.close();
  }
}

/** Packs whole lines into datagrams of up to DATAGRAM_BYTES. */
export function packDatagrams(lines: string): Buffer[] {
  const datagrams: Buffer[] = [];
  let lot: Buffer[] = [];
  let size = 0;
  for (const line of lines.split("\n")) {
    if (line === "") continue;
    const bytes = Buffer.from(`${line}\n`);
    if (size > 0 && size + bytes.length > DATAGRAM_BYTES) {
      datagrams.push(Buffer.concat(lot));
      lot = [];
      size = 0;
    }
    lot.push(bytes);
    size += bytes.length;
  }
  if (size > 0) datagrams.push(Buffer.concat(lot));
  return datagrams;
}
