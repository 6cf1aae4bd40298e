/**
 * A silent network failure closes no connection. RESP and HTTP/1.1 have no server-initiated ping,
 * so the server uses TCP keepalive to detect dead clients.
 */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { EventStreamReader } from "../support/event-stream-reader.ts";
import { respDatabase } from "../support/resp-database.ts";
import { ServerProcess } from "../support/server-process.ts";
import { until } from "../support/until.ts";

/** The number of a keepalive timer in /proc/net/tcp, whose times are in hundredths of a second. */
const keepaliveTimer = "02";

/** In how many seconds the system will probe the connection at this local port. */
async function asksIn(port: number): Promise<number> {
  // The keepalive timer only starts once all sent data has been acknowledged.
  const { seconds } = await until(() => keepaliveOf(port));
  return seconds;
}

function keepaliveOf(port: number): { readonly seconds: number } | undefined {
  const local = `:${port.toString(16).toUpperCase().padStart(4, "0")}`;
  for (const line of readFileSync("/proc/net/tcp", "utf8").split("\n")) {
    const [, address = "", , state, , timer = ""] = line.trim().split(/\s+/);
    const [kind, ticks = ""] = timer.split(":");
    const isEstablished = state === "01";
    if (!address.endsWith(local) || !isEstablished || kind !== keepaliveTimer) continue;
    return { seconds: Number.parseInt(ticks, 16) / 100 };
  }
  return undefined;
}

test("a silent RESP client is probed within 15 seconds", async () => {
  const database = await respDatabase();
  const client = await database.connect();
  await client.check("PING", "+PONG\r\n");
  const seconds = await asksIn(database.port);
  await database.close();
  assert.ok(seconds <= 15, `It is asked in ${seconds} s`);
});

test("a silent HTTP subscriber is probed within 4 seconds", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-silent-"));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const server = await ServerProcess.start(folder);
  const url = server.url("/api/v1/topics/t/subscribe");
  const reader = await new EventStreamReader().start(url);
  const seconds = await asksIn(Number(new URL(url).port));
  reader.stop();
  await server.stop();
  assert.ok(seconds <= 4, `It is asked in ${seconds} s`);
});
