import assert from "node:assert/strict";
import { test } from "node:test";
import fastify from "fastify";
import { isCronosError } from "../../base/errors.ts";
import { parseJsonBody, installBodyParsers, parseJsonBodyInSteps } from "./read-body.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";

const clock = new SimulatedClock();

test("parseJsonBody() takes JSON in UTF-8, with or without a byte-order mark, or nothing", () => {
  assert.deepEqual(parseJsonBody(Buffer.from('{"id":"ü"}')), { id: "ü" });
  assert.deepEqual(parseJsonBody(Buffer.from('\ufeff{"id":"ü"}')), { id: "ü" });
  assert.equal(parseJsonBody(Buffer.alloc(0)), undefined);
});

test("parseJsonBody() says what is wrong with a body, on one line", () => {
  const cases: readonly (readonly [body: string | Buffer, message: RegExp])[] = [
    ["{'id': 1}", /^Body must be JSON: line 1, column 2 has a single quote/],
    ['{"id": 1}\n{"id": 2}', /^Body must be JSON: line 2, column 1 has unexpected "{"$/],
    ["id=1&payload=x", /^Body must be JSON: /],
    [Buffer.from('{"id":"\xff"}', "latin1"), /^Body must be UTF-8: line 1, column 8 has/],
  ];
  for (const [body, message] of cases) {
    assert.throws(() => parseJsonBody(Buffer.from(body)), { code: "INVALID_ARGUMENT", message });
  }
});

/** Reads a body. Returns the value or the error, and the number of event loop ticks used. */
async function read(text: string): Promise<{ readonly value: unknown; readonly turns: number }> {
  let turns = 0;
  const pause = async (): Promise<void> => void turns++;
  const value = await parseJsonBodyInSteps(Buffer.from(text), pause).catch(
    (error: unknown) => error,
  );
  return { value, turns };
}

const long = `{"id":"\\\\","payload":"${'a\\"],[{'.repeat(30)}"}`;
const many = Array.from({ length: 9000 }, () => long).join(" , ");

test("parseJsonBodyInSteps() matches JSON.parse() however the body is split", async () => {
  const texts = [
    `{"events":[${many}],"replace":true}`,
    `\ufeff { "a" : [1] , "events" : [ ${many} ] , "b" : [1] , "events" : [ ${many} ] }`,
    `{"__proto__":[${many}],"\\u0065vents":[${many}],"z":{"events":[${many}]}}`,
    `[${many}]`,
    `{"a":"${"x".repeat(5_000_000)}\\\\","b":"${"\\\\".repeat(2_000_001)}"}`,
  ];
  for (const text of texts) {
    const { value, turns } = await read(text);
    assert.deepEqual(value, JSON.parse(text.replace(/^\ufeff/, "")));
    assert.ok(turns > 0, "Others have their turn");
  }
});

test("parseJsonBodyInSteps() says where a large body is wrong, as for a small one", async () => {
  const texts = [
    `{"events":[${many},],"replace":true}`,
    `{"events":[\n${many},x,${many}]}`,
    `{"events":[${many}],\n"replace":x}`,
    `{"events":[${many}`,
    `{"events":[${many},\n,${many}]}`,
  ];
  for (const text of texts) {
    const { value, turns } = await read(text);
    assert.ok(isCronosError(value, "INVALID_ARGUMENT"), text.slice(-30));
    assert.ok(turns > 0);
    assert.throws(() => parseJsonBody(Buffer.from(text)), { message: value.message });
  }
});

test("installBodyParsers() refuses a body that is compressed", async () => {
  const server = fastify();
  installBodyParsers(server, clock);
  server.post("/", async () => ({}));
  const headers = { "content-type": "application/json", "content-encoding": "gzip" };
  const answer = await server.inject({ method: "POST", url: "/", headers, body: "\x1f\x8b" });
  assert.equal(answer.statusCode, 415);
  assert.equal(answer.json().message, "Body must not be compressed: got gzip");
});

test("installBodyParsers() takes an empty body of any type, and says which type it was given", async () => {
  const server = fastify();
  installBodyParsers(server, clock);
  server.post("/", async ({ body = "nothing" }) => ({ body }));
  const ask = async (type: string, body: string, url = "/") => {
    const headers = { "content-type": type };
    const answer = await server.inject({ method: "POST", url, headers, body });
    return [answer.statusCode, answer.json().body ?? answer.json().message];
  };
  const form = "application/x-www-form-urlencoded";
  assert.deepEqual(await ask("application/json; charset=utf-8", "[1]"), [200, [1]]);
  assert.deepEqual(await ask(form, ""), [200, "nothing"]);
  const refused = `Content-Type must be application/json: got ${form}`;
  assert.deepEqual(await ask(form, "a=b"), [415, refused]);
  assert.deepEqual((await ask(form, "a=b", "/nowhere"))[0], 404);
  assert.deepEqual((await ask("application/json", "{", "/nowhere"))[0], 404);
});
