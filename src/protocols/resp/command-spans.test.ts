import assert from "node:assert/strict";
import { test } from "node:test";
import {
  exampleTraceContext,
  spanErrorType,
  RecordedSpans,
} from "../../../test/support/recorded-spans.ts";
import { until } from "../../../test/support/until.ts";
import { listClients, startInProcessServer } from "../../../test/support/in-process-server.ts";
import { CronosError } from "../../base/errors.ts";

test("each command of a pipeline has a span, without its arguments", async (t) => {
  const spans = new RecordedSpans(t);
  const client = await (await startInProcessServer(t)).connect();
  client.ask("SET secret secret", "set b 2", "HGET b secret", "client id", "secret", "AUTH secret");
  await client.lines(6);
  await spans.ended("AUTH");
  const commands = spans.all.filter((span) => span.parentSpanContext === undefined);
  assert.deepEqual(
    commands.map((span) => [spans.tree(span), spanErrorType(span)]),
    [
      ["SET(log append(log sync))", undefined],
      ["SET(log append(log sync))", undefined],
      ["HGET", "WRONGTYPE"],
      ["CLIENT ID", undefined],
      ["cronosdb", "ERR"],
      ["AUTH", "ERR"],
    ],
  );
  assert.deepEqual(commands[0]?.attributes, {
    "db.system.name": "cronosdb",
    "db.operation.name": "SET",
    "db.namespace": "global",
    "network.protocol.name": "resp",
    "client.address": "127.0.0.1",
  });
  assert.doesNotMatch(spans.text, /secret/i);
});

test("the span of a lost write has an error status", async (t) => {
  const spans = new RecordedSpans(t);
  const { connect, administer, log } = await startInProcessServer(t);
  const client = await connect();
  const admin = await administer();
  log.hold();
  client.ask("SET a 1");
  await until(async () => (await listClients(admin)).some(({ cmd }) => cmd === "set"));
  log.failNext(new CronosError("IO", "Disk is gone"));
  log.release();
  assert.equal(spanErrorType(await spans.ended("SET")), "IO");
});

test("EVENT.PUBLISH continues the trace in its META, which the consumer gets", async (t) => {
  const spans = new RecordedSpans(t);
  const { connect } = await startInProcessServer(t);
  const consumer = await connect();
  const publisher = await connect();
  publisher.ask(`EVENT.PUBLISH t a IN 0 x META traceparent ${exampleTraceContext.traceparent} b c`);
  const span = await spans.ended("EVENT.PUBLISH");
  assert.equal(span.parentSpanContext?.spanId, exampleTraceContext.spanId);
  consumer.ask("EVENT.TAKE t GROUP g BLOCK 60000");
  await consumer.match(
    new RegExp(`traceparent\\r\\n\\$55\\r\\n${exampleTraceContext.traceparent}`),
  );
  await spans.ended("EVENT.TAKE");
});

test("acknowledgements that are stored together each show their wait", async (t) => {
  const spans = new RecordedSpans(t);
  const { connect } = await startInProcessServer(t);
  const publisher = await connect();
  const acks = [];
  for (const id of ["a", "b"]) {
    publisher.ask(`EVENT.PUBLISH t ${id} IN 0 x`);
    const client = await connect();
    client.ask("EVENT.TAKE t GROUP g BLOCK 60000");
    const [, , , delivery] = await client.lines(4);
    acks.push({ client, command: `EVENT.ACK ${delivery}` });
  }
  for (const { client, command } of acks) client.ask(command);
  for (const count of [1, 2]) {
    const span = await spans.ended("EVENT.ACK", count);
    assert.equal(spans.tree(span), "EVENT.ACK(log append(log sync))");
  }
});
