import assert from "node:assert/strict";
import { test } from "node:test";
import { negotiateMediaType } from "./accepted-type.ts";

test("negotiateMediaType() returns the supported type with the highest weight, or JSON", () => {
  const json = "application/json";
  const csv = "text/csv";
  const msgpack = "application/x-msgpack";
  const cases = [
    [undefined, json],
    ["", json],
    ["text/html, image/*", json],
    ["*/*", json],
    ["*/*,text/csv", json],
    ["text/csv, */*", csv],
    ["text/html, Application/CSV; header=present", csv],
    ["text/*", csv],
    ["text/csv;q=0.1, application/x-msgpack;q=0.2", msgpack],
    ["text/csv;q=0", json],
    ["text/csv;q=x", json],
    [";,/,q=", json],
  ] as const;
  for (const [accept, type] of cases)
    assert.equal(negotiateMediaType({ headers: { accept } }), type);
});
