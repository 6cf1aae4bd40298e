import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import type { FastifyRequest } from "fastify";
import { influxServer } from "../../../test/support/influx-server.ts";
import { endingInTurn } from "./ending-in-turn.ts";

const BYTES = 2_000_000;
const request = { headers: { "content-length": String(BYTES) } } as FastifyRequest;

test("endingInTurn() passes on the error of an aborted body", async () => {
  const body = new PassThrough();
  const read = buffer(endingInTurn(request, body, BYTES).resume());
  body.destroy(new Error("aborted"));
  await assert.rejects(read, /aborted/);
});

test("endingInTurn() leaves a body that is too large to be refused", () => {
  const body = new PassThrough();
  assert.equal(endingInTurn(request, body, BYTES - 1), body);
});

test("large bodies that arrive together are read to their ends", async (t) => {
  const { server, post } = await influxServer();
  t.after(() => server.close());
  const body = `#${"x".repeat(BYTES)}\nm v=<1`;
  const answers = await Promise.all([1, 2, 3].map(() => post("/write?db=db", body)));
  for (const answer of answers) assert.match(answer, /^400 .*invalid boolean/);
});
