/** An in-process server with all listeners, on the database from limited-engine.ts. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import type { LimitValues } from "../../src/engine/limits/limit-names.ts";
import type { LimitReport } from "../../src/engine/limits/limits.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { listenerNames } from "../../src/server/config/listen-address.ts";
import { readSettings } from "../../src/server/config/read-settings.ts";
import { buildServerConfig } from "../../src/server/config/server-config.ts";
import { listenerStarters } from "../../src/server/listeners.ts";
import { Server } from "../../src/server/server.ts";
import { openLimitsTestEngine } from "./limited-engine.ts";
import { RespConnection } from "./resp-connection.ts";

export interface HttpRequestOptions {
  /** The request body. An object is sent as JSON. */
  readonly body?: object | string;
  readonly headers?: Readonly<Record<string, string>>;
}

export async function startLimitsTestServer(
  t: TestContext,
  ...options: Parameters<typeof openLimitsTestEngine>
) {
  const { engine, time } = await openLimitsTestEngine(...options);
  const flags = Object.fromEntries(listenerNames.map((name) => [`${name}-addr`, "127.0.0.1:0"]));
  const config = buildServerConfig(readSettings({ flags, environment: {} }).values);
  const faults: object[] = [];
  const log = { info: () => {}, warn: () => {}, error: (fault: object) => void faults.push(fault) };
  const parts = {
    clock: new RealClock(),
    log,
    listeners: listenerStarters,
    openEngine: async () => engine,
  };
  const server = await Server.start(config, parts);
  const ready = server.readyLine;
  const ends: (() => unknown)[] = [];
  t.after(async () => {
    await Promise.all(ends.map((end) => end()));
    await server.stop();
    assert.deepEqual(faults, []);
  });
  const ask = (line: string, { body, headers }: HttpRequestOptions = {}): Promise<Response> => {
    const [method = "", path = ""] = line.split(" ");
    const isJson = typeof body === "object";
    return fetch(`http://${ready.http}${path}`, {
      method,
      headers: { ...(isJson && { "content-type": "application/json" }), ...headers },
      body: isJson ? JSON.stringify(body) : (body ?? null),
    });
  };
  return {
    engine,
    time,
    ready,
    ask,
    /** Registers a cleanup function to run before the server stops. */
    atEnd: (end: () => unknown) => void ends.push(end),
    /** Sets the limits of a subject such as "users/ann". */
    limit: async (subject: string, body: LimitValues): Promise<void> => {
      const response = await ask(`PUT /api/v1/limits/${subject}`, { body });
      assert.equal(response.status, 200, await response.text());
    },
    report: (limit: string): LimitReport => {
      return engine.limits.list().find((each) => each.limit === limit) ?? assert.fail(limit);
    },
    resp: async (address = ready.resp): Promise<RespConnection> => {
      const connection = await RespConnection.open(Number(address?.split(":").at(-1)));
      ends.push(() => connection.close());
      return connection;
    },
  };
}
