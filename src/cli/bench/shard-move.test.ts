import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { Histogram } from "./histogram.ts";
import { runReadWriteLoad } from "./shard-move.ts";

test("runReadWriteLoad() counts an error, a missing value and a lost connection as failed", async (t) => {
  const answers = [":10240\r\n", "-TRYAGAIN\r\n", ":0\r\n", undefined, ":10240\r\n"];
  const server = createServer((socket) => {
    socket.on("data", () => {
      const answer = answers.shift();
      use.isOver = answers.length === 0;
      if (answer === undefined) socket.destroy();
      else socket.write(answer);
    });
  });
  t.after(() => server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const place = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  const use = { place, keys: ["key"], times: new Histogram(), isOver: false, failed: 0 };
  await runReadWriteLoad(use);
  assert.deepEqual([use.times.count, use.failed], [5, 3]);
});
