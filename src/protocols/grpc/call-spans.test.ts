import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { Client, credentials, Metadata } from "@grpc/grpc-js";
import {
  exampleTraceContext,
  RecordedSpans,
  traceparentOf,
} from "../../../test/support/recorded-spans.ts";
import { startInProcessServer } from "../../../test/support/in-process-server.ts";
import { encodeBytesField, encodeVarintField } from "../../base/protobuf.ts";

const publish = "cronos_db.EventService/Publish";
const { traceparent, tracestate } = exampleTraceContext;
const asIs = (bytes: Buffer): Buffer => bytes;

/** Encodes a PublishRequest, which is also a valid PublishBatchRequest. */
function requestOf(id: string): Buffer {
  const fields = [
    encodeBytesField(1, id),
    encodeVarintField(2, 1),
    encodeBytesField(3, "x"),
    encodeBytesField(4, "t"),
  ];
  return encodeBytesField(1, Buffer.concat(fields));
}

async function setUp(t: TestContext) {
  const spans = new RecordedSpans(t);
  const { grpc, http } = await startInProcessServer(t);
  const client = new Client(grpc, credentials.createInsecure());
  t.after(() => client.close());
  const metaOf = async (id: string): Promise<unknown> => {
    const answer = await fetch(`${http}/api/v1/topics/t/events/${id}`);
    return ((await answer.json()) as { meta: unknown }).meta;
  };
  const metadata = Metadata.fromHttp2Headers({ traceparent, tracestate });
  return { spans, client, metadata, metaOf };
}

test("a call continues the caller's trace, down to the sync and into its event", async (t) => {
  const { spans, client, metadata, metaOf } = await setUp(t);
  await new Promise((resolve) => {
    client.makeUnaryRequest(`/${publish}`, asIs, asIs, requestOf("a"), metadata, resolve);
  });
  const span = await spans.ended(publish);
  assert.equal(spans.tree(span), `${publish}(log append(log sync))`);
  assert.equal(span.parentSpanContext?.spanId, exampleTraceContext.spanId);
  assert.deepEqual(span.attributes, {
    "rpc.system.name": "grpc",
    "rpc.method": publish,
    "rpc.status_code": "OK",
    "client.address": "127.0.0.1",
  });
  assert.deepEqual(await metaOf("a"), { traceparent: traceparentOf(span), tracestate });
});

test("the events of a stream carry its trace context, even after a pause", async (t) => {
  const { spans, client, metadata, metaOf } = await setUp(t);
  const stream = client.makeBidiStreamRequest(`/${publish}Stream`, asIs, asIs, metadata);
  // Send more requests than the server accepts at a time.
  for (let n = 0; n < 1100; n++) stream.write(requestOf(`e${n}`));
  await once(stream.end().resume(), "end");
  const meta = { traceparent: traceparentOf(await spans.ended(`${publish}Stream`)), tracestate };
  assert.deepEqual([await metaOf("e0"), await metaOf("e1099")], [meta, meta]);
});
