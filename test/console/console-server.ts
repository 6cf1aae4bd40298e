/** Starts an empty server with a browser on its console, shared by the tests of one file. */
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Browser } from "playwright-core";
import { connect } from "../../src/client/connect.ts";
import type { RemoteDatabase } from "../../src/client/connect.ts";
import { ServerProcess } from "../support/server-process.ts";
import { ConsoleDriver } from "./console-driver.ts";

export interface ConsoleServer {
  readonly server: ServerProcess;
  readonly visitor: ConsoleDriver;
  /** A client of the same database, which bypasses the console. */
  readonly db: RemoteDatabase;
  command(...words: readonly (string | number)[]): Promise<unknown>;
  stop(): Promise<void>;
}

export async function consoleServer(
  browser: Browser,
  { password = "", flags = [] as readonly string[] } = {},
): Promise<ConsoleServer> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-console-"));
  const server = await ServerProcess.start(directory, [
    ...flags,
    ...(password ? ["--requirepass", password] : []),
  ]);
  const db = await connect(String(server.ready.grpc), password ? { password } : {});
  const visitor = await ConsoleDriver.of(browser, server.url("/console/"));
  const headers = {
    "content-type": "application/json",
    ...(password && { authorization: `Basic ${btoa(`default:${password}`)}` }),
  };
  return {
    server,
    visitor,
    db,
    async command(...command) {
      const response = await fetch(server.url("/api/v1/command"), {
        method: "POST",
        headers,
        body: JSON.stringify({ command }),
      });
      assert.equal(response.status, 200, await response.clone().text());
      return ((await response.json()) as { readonly reply: unknown }).reply;
    },
    async stop() {
      await visitor.page.close();
      await db.close();
      await server.stop();
      await rm(directory, { recursive: true });
      assert.deepEqual(visitor.faults, []);
    },
  };
}
