/** An HTTP server on an in-memory database with users, to test results, batches and workflows. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { createLibraryDatabase } from "../../src/jobs/with-jobs.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { listenHttp } from "../../src/protocols/http/http-server.ts";
import type { HttpBackend } from "../../src/protocols/http/route.ts";
import { routes } from "../../src/protocols/http/routes.ts";
import { basicAuthHeaders, BrowserPage } from "./browser.ts";
import { createCommandRunner } from "./lone-commands.ts";
import { memoryEngine } from "./memory-engine.ts";

export async function serveHttpJobs(t: TestContext, more: Pick<HttpBackend, "closeReason"> = {}) {
  const clock = new RealClock();
  const { engine } = await memoryEngine(clock);
  const { events, encoded, users, monitors } = engine;
  const db = createLibraryDatabase(engine);
  const backend: HttpBackend = {
    events,
    encoded,
    users,
    monitors,
    clock,
    eventsOf: (namespace) => engine.eventsOf(namespace),
    commands: async () => createCommandRunner(engine),
    stats: engine,
    library: db,
    notReady: () => undefined,
    metrics: async () => ({ contentType: "text/plain", text: "" }),
    ...more,
  };
  const onFault = (fault: Error): never => assert.fail(fault);
  const listener = await listenHttp({ host: "127.0.0.1", port: 0, routes, backend, onFault });
  t.after(() => listener.close().then(() => db.close()));
  const origin = `http://127.0.0.1:${listener.port}`;
  const ask = apiRequester(new BrowserPage(origin, {}));
  /** Creates or changes a user, and returns ask() for that user. */
  const user = async (name: string, rules: string) => {
    const command = ["ACL", "SETUSER", name, "on", "nopass", ...rules.split(" ")];
    assert.equal((await ask("POST command", { command }))[0], 200);
    return apiRequester(new BrowserPage(origin, basicAuthHeaders(name, "any")));
  };
  return { engine, db, listener, origin, ask, user };
}

/**
 * Creates a function that sends a request such as "POST command" to a path under /api/v1/ and
 * returns the status and the parsed body.
 */
export function apiRequester(page: BrowserPage) {
  return async (line: string, body?: object) => {
    const response = await page.ask(line.replace(" ", " /api/v1/"), body);
    return [response.status, response.json()] as const;
  };
}
