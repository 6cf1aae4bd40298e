import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../base/assert.ts";
import { createResumableStream } from "./resumable-stream.ts";
import type { CallRetryState } from "./retries.ts";

test("reroute() moves a pending next() to a new call", async () => {
  const responders: ((part: IteratorResult<object>) => void)[] = [];
  let isOutdated = false;
  const stream = createResumableStream({
    retries: {} as CallRetryState,
    open: () => {
      let cancel = (): void => {};
      const part = new Promise<IteratorResult<object>>((resolve, reject) => {
        responders.push(resolve);
        cancel = () => reject(new Error("Cancelled"));
      });
      if (responders.length === 2) must(responders[1])({ value: { from: "second" } });
      return { next: () => part, cancel };
    },
    decode: (part) => part,
    isOutdated: () => isOutdated,
  });
  const next = stream.next();
  stream.reroute();
  assert.equal(responders.length, 1);
  isOutdated = true;
  stream.reroute();
  assert.deepEqual((await next).value, { from: "second" });
});
