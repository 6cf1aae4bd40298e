/** Tests a server configured by OpenTelemetry environment variables, with in-process collectors. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { Server, ServerCredentials } from "@grpc/grpc-js";
import type { handleUnaryCall } from "@grpc/grpc-js";
import { exampleTraceContext } from "../support/recorded-spans.ts";
import { RespConnection } from "../support/resp-connection.ts";
import { ServerProcess } from "../support/server-process.ts";

interface Export {
  readonly path: string | undefined;
  readonly key: unknown;
  readonly body: Buffer;
}

interface Collector {
  readonly url: string;
  readonly exports: readonly Export[];
}

async function httpCollector(t: TestContext, { isFrozen = false } = {}): Promise<Collector> {
  const exports: Export[] = [];
  const server = createServer(async (request, response) => {
    const body = await buffer(request).catch(() => Buffer.alloc(0));
    exports.push({ path: request.url, key: request.headers["api-key"], body });
    if (!isFrozen) response.end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, exports };
}

async function grpcCollector(t: TestContext): Promise<Collector> {
  const exports: Export[] = [];
  const server = new Server();
  const asIs = (bytes: Buffer): Buffer => bytes;
  const path = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";
  const receive: handleUnaryCall<Buffer, Buffer> = ({ metadata, request }, answer) => {
    exports.push({ path, key: metadata.get("api-key")[0], body: request });
    answer(null, Buffer.alloc(0));
  };
  server.register(path, receive, asIs, asIs, "unary");
  const port = await new Promise((resolve) => {
    server.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (_, at) => resolve(at));
  });
  t.after(() => server.forceShutdown());
  return { url: `http://127.0.0.1:${port}`, exports };
}

/** Starts a server. The names in `variables` omit the OTEL_ prefix. */
async function serve(t: TestContext, variables: Record<string, string>): Promise<ServerProcess> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-tracing-"));
  const named = Object.entries(variables).map(([name, value]) => [`OTEL_${name}`, value]);
  // Clear inherited variables, which could point to another collector.
  const inherited = Object.keys(process.env).filter((name) => name.startsWith("OTEL_"));
  const environment = Object.fromEntries([...inherited.map((name) => [name, ""]), ...named]);
  const server = await ServerProcess.start(directory, [], { environment });
  t.after(async () => {
    await server.stop("SIGKILL");
    await rm(directory, { recursive: true });
  });
  return server;
}

async function publish(server: ServerProcess): Promise<void> {
  const answer = await fetch(server.url("/api/v1/topics/t/events"), {
    method: "POST",
    headers: { "content-type": "application/json", traceparent: exampleTraceContext.traceparent },
    body: JSON.stringify({ id: "a", delayMs: 0, payload: "x" }),
  });
  assert.ok(answer.ok, await answer.text());
}

for (const protocol of ["http/protobuf", "http/json", "grpc"]) {
  test(`${protocol}: sampled spans reach the collector, at SIGTERM at the latest`, async (t) => {
    const { url, exports } = await (protocol === "grpc" ? grpcCollector(t) : httpCollector(t));
    const server = await serve(t, {
      EXPORTER_OTLP_ENDPOINT: url,
      EXPORTER_OTLP_PROTOCOL: protocol,
      EXPORTER_OTLP_HEADERS: "api-key=k1",
      SERVICE_NAME: "orders-db",
      RESOURCE_ATTRIBUTES: "deployment.environment.name=staging",
      TRACES_SAMPLER: "parentbased_always_off",
      BSP_SCHEDULE_DELAY: "3600000",
    });
    await fetch(server.url("/health"));
    await publish(server);
    const { code, stderr } = await server.stop();
    assert.equal(code, 0);
    const [{ path, key, body } = assert.fail(stderr), ...others] = exports;
    assert.deepEqual([key, others], ["k1", []]);
    assert.match(path ?? "", /^\/v1\/traces$|\/Export$/);
    assert.ok(
      body.includes(exampleTraceContext.traceId, 0, protocol === "http/json" ? "utf8" : "hex"),
    );
    const names = ["POST /api/v1/topics/{topic}/events", "log append", "log sync"];
    for (const text of [...names, "orders-db", "staging"]) assert.ok(body.includes(text), text);
    assert.ok(!body.includes("/health"));
  });
}

test("an unresponsive collector delays neither requests nor shutdown", async (t) => {
  const { url, exports } = await httpCollector(t, { isFrozen: true });
  const forever = "3600000";
  const server = await serve(t, {
    EXPORTER_OTLP_ENDPOINT: url,
    EXPORTER_OTLP_TIMEOUT: forever,
    BSP_EXPORT_TIMEOUT: forever,
    BSP_MAX_QUEUE_SIZE: "20",
    BSP_MAX_EXPORT_BATCH_SIZE: "10",
  });
  const client = await RespConnection.open(Number(server.ready.resp?.split(":").at(-1)));
  client.ask(...Array.from({ length: 200 }, (_, n) => `SET k${n} v`));
  await client.expect("+OK\r\n".repeat(200));
  client.close();
  const { code, stderr } = await server.stop();
  assert.equal(code, 0);
  assert.match(stderr, /Tracing: the last spans were not sent: no answer within 5000 ms/);
  // Only the first batch and the queue were exported. All other spans were dropped.
  assert.ok(exports.length <= 3, `${exports.length} exports`);
});

test("a value that is not supported is logged, and the server runs without tracing", async (t) => {
  const server = await serve(t, { TRACES_EXPORTER: "console,zipkin" });
  await publish(server);
  const { code, stdout, stderr } = await server.stop();
  assert.equal(code, 0);
  assert.match(stderr, /Tracing is off: Invalid OTEL_TRACES_EXPORTER \\"zipkin\\": expected one/);
  assert.doesNotMatch(stdout, /traceId/);
});
