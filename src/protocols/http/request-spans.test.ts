import assert from "node:assert/strict";
import { test } from "node:test";
import { SpanKind } from "@opentelemetry/api";
import {
  exampleTraceContext,
  spanErrorType,
  RecordedSpans,
  traceparentOf,
} from "../../../test/support/recorded-spans.ts";
import { startInProcessServer } from "../../../test/support/in-process-server.ts";
import { CronosError } from "../../base/errors.ts";

const { traceparent, tracestate } = exampleTraceContext;
const route = "/api/v1/topics/{topic}/events";

function publish(http: string, id: string, headers: Record<string, string> = {}) {
  // The body is long enough to arrive in several chunks.
  const body = JSON.stringify({ id, delayMs: 0, payload: "secret".repeat(50_000) });
  const all = { "content-type": "application/json", ...headers };
  return fetch(`${http}/api/v1/topics/t/events`, { method: "POST", headers: all, body });
}

async function metaOf(http: string, id: string): Promise<unknown> {
  const answer = await fetch(`${http}/api/v1/topics/t/events/${id}`);
  return ((await answer.json()) as { meta: unknown }).meta;
}

test("a request continues the caller's trace, down to the sync and into its event", async (t) => {
  const spans = new RecordedSpans(t);
  const { http } = await startInProcessServer(t);
  const { status } = await publish(http, "secret", { traceparent, tracestate });
  const span = await spans.ended(`POST ${route}`);
  assert.equal(spans.tree(span), `POST ${route}(log append(log sync))`);
  assert.deepEqual(
    [span.kind, span.parentSpanContext?.spanId],
    [SpanKind.SERVER, exampleTraceContext.spanId],
  );
  assert.deepEqual(span.attributes, {
    "http.request.method": "POST",
    "http.route": route,
    "http.response.status_code": status,
    "url.scheme": "http",
    "network.protocol.version": "1.1",
    "client.address": "127.0.0.1",
  });
  assert.deepEqual(await metaOf(http, "secret"), { traceparent: traceparentOf(span), tracestate });
  await spans.ended(`GET ${route}/{id}`);
  assert.doesNotMatch(spans.text, /secret/);
});

test("events of a client that does not trace stay as they are", async (t) => {
  const spans = new RecordedSpans(t);
  const { http } = await startInProcessServer(t);
  await publish(http, "a");
  await publish(http, "b", { traceparent: "00-nonsense" });
  assert.deepEqual([await metaOf(http, "a"), await metaOf(http, "b")], [{}, {}]);
  assert.equal((await spans.ended(`POST ${route}`, 2)).parentSpanContext, undefined);
});

test("a trace that is not sampled has no spans, and its event says so", async (t) => {
  const spans = new RecordedSpans(t);
  const { http } = await startInProcessServer(t);
  await publish(http, "a", { traceparent: traceparent.replace(/01$/, "00") });
  assert.match(
    JSON.stringify(await metaOf(http, "a")),
    new RegExp(`${exampleTraceContext.traceId}-\\w+-00"`),
  );
  assert.deepEqual(
    spans.all.filter((span) => span.spanContext().traceId === exampleTraceContext.traceId),
    [],
  );
});

test("InfluxDB's routes have spans; the server's faults are errors", async (t) => {
  const spans = new RecordedSpans(t);
  const { http, log } = await startInProcessServer(t);
  const write = () => fetch(`${http}/write?db=d`, { method: "POST", body: "m,a=secret v=1" });
  await fetch(`${http}/query?q=CREATE+DATABASE+d`, { method: "POST" });
  await write();
  const written = await spans.ended("POST /write");
  assert.match(spans.tree(written), /^POST \/write\(log append\(log sync\)/);
  await fetch(`${http}/secret?p=secret`);
  const unknown = await spans.ended("GET");
  assert.equal(unknown.attributes["http.response.status_code"], 404);
  assert.equal(spanErrorType(unknown), undefined);
  log.failNext(new CronosError("IO", "Disk is gone"));
  const { status } = await write();
  assert.equal(spanErrorType(await spans.ended("POST /write", 2)), String(status));
  assert.doesNotMatch(spans.text, /secret/);
});
