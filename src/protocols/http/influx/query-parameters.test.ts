/** Parameters from URLs, forms and JSON. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { InfluxRequest } from "./influx-route.ts";
import { parseBoundParameters, parseEpochUnit, readRequestParameters } from "./query-parameters.ts";

function request(type: string, body: string): InfluxRequest {
  return {
    method: "POST",
    beforeWriting: () => undefined,
    describeAs: () => {},
    url: "",
    params: {},
    query: new Map([
      ["db", "url"],
      ["epoch", "s"],
    ]),
    headers: { "content-type": type },
    body: Buffer.from(body),
    caller: "nobody",
    client: "",
    signal: new AbortController().signal,
  };
}

test("readRequestParameters() prefers form fields to URL parameters", () => {
  const form = readRequestParameters(request("application/x-www-form-urlencoded", "q=a+b%21&db=d"));
  assert.deepEqual([form.get("q"), form.get("db"), form.get("epoch")], ["a b!", "d", "s"]);
  assert.equal(readRequestParameters(request("text/plain", "q=x")).get("q"), undefined);
});

test("readRequestParameters() reads the query from a file in a multipart form", () => {
  const body = [
    "--xyz",
    'Content-Disposition: form-data; name="q"; filename="q.txt"',
    "Content-Type: text/plain",
    "",
    "SELECT é\r\nFROM m",
    "--xyz",
    'Content-Disposition: form-data; name="db"',
    "",
    "d",
    "--xyz--",
    "",
  ].join("\r\n");
  const form = readRequestParameters(request("multipart/form-data; boundary=xyz", body));
  assert.deepEqual([form.get("q"), form.get("db")], ["SELECT é\r\nFROM m", "d"]);
});

test("readRequestParameters() reads a file that was saved as UTF-16", () => {
  const head = Buffer.from('--x\r\nContent-Disposition: form-data; name="q"\r\n\r\n');
  const file = Buffer.from("\ufeffSELECT é FROM m", "utf16le");
  const body = Buffer.concat([head, file, Buffer.from("\r\n--x--\r\n")]);
  const asked = { ...request("multipart/form-data; boundary=x", ""), body };
  assert.equal(readRequestParameters(asked).get("q"), "SELECT é FROM m");
});

test("parseBoundParameters() takes a JSON object", () => {
  assert.deepEqual(parseBoundParameters('{"a":1}'), { a: 1 });
  for (const none of [undefined, "", "null"]) assert.deepEqual(parseBoundParameters(none), {});
  assert.throws(() => parseBoundParameters("[1]"), /error parsing query parameters: /);
  assert.throws(() => parseBoundParameters("{"), /error parsing query parameters: /);
});

test("parseEpochUnit() knows the units of 1.x", () => {
  assert.deepEqual(["ns", "u", "h", "x", undefined].map(parseEpochUnit), [
    1n,
    1000n,
    3_600_000_000_000n,
    1n,
    undefined,
  ]);
});
