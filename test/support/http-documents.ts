/** Serves the document routes of an in-memory database over a real HTTP connection. */
import assert from "node:assert/strict";
import { openEngineWithTestLayout } from "./layout-engine.ts";
import type { Engine } from "../../src/engine/engine.ts";
import { RealClock } from "../../src/ports/real-clock.ts";
import { RealRandom } from "../../src/ports/real-random.ts";
import { HttpDocumentService } from "../../src/protocols/http/documents/http-document-service.ts";
import { listenHttp } from "../../src/protocols/http/http-server.ts";
import { routes } from "../../src/protocols/http/routes.ts";

export interface DocumentRequestOptions {
  readonly method?: string;
  /** The request body. A string is sent unchanged, and any other value as JSON. */
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
}

export async function serveHttpDocuments(given?: Engine) {
  const clock = new RealClock();
  const engine = given ?? (await openEngineWithTestLayout(clock)).engine;
  const documents = new HttpDocumentService({ engine, clock, random: new RealRandom() });
  const listener = await listenHttp({
    host: "127.0.0.1",
    port: 0,
    routes,
    backend: {
      events: engine.events,
      eventsOf: (namespace) => engine.eventsOf(namespace),
      encoded: engine.encoded,
      stats: engine,
      clock,
      documents,
      notReady: () => undefined,
      metrics: async () => ({ contentType: "text/plain", text: "" }),
    },
    onFault: (fault) => assert.fail(fault),
  });
  const fetchPath = (path: string, options: DocumentRequestOptions = {}): Promise<Response> => {
    const { body, headers = {}, method = body === undefined ? "GET" : "POST" } = options;
    const type = { "content-type": "application/json" };
    const text = typeof body === "string" ? body : JSON.stringify(body);
    return fetch(`http://127.0.0.1:${listener.port}/api/v1/${path}`, {
      method,
      headers: { ...(body === undefined ? {} : type), ...headers },
      ...(body === undefined ? {} : { body: text }),
    });
  };
  /** Sends a request and returns the response as "status body". */
  const ask = async (path: string, options?: DocumentRequestOptions): Promise<string> => {
    const answer = await fetchPath(path, options);
    return `${answer.status} ${await answer.text()}`;
  };
  const close = async (): Promise<void> => {
    await listener.close();
    await engine.close();
  };
  return { engine, documents, ask, fetchPath, close };
}
