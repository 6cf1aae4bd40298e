import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { ConnectionError } from "../connection-error.ts";
import { RespConnection } from "./resp-connection.ts";

test("RespConnection distinguishes pushes from replies, and closes on abort", async (t) => {
  const answers = [
    "%0\r\n",
    "+OK\r\n",
    "-NOPERM\r\n",
    "+OK\r\n",
    ">1\r\n+note\r\n:1\r\n",
    "-ERR no\r\n",
    "$5\r\nha",
  ];
  const stop = new AbortController();
  const server = createServer((socket) => {
    socket
      .on("error", () => {})
      .on("data", () => {
        socket.write(answers.shift() ?? "");
        if (answers.length === 0) stop.abort(new Error("Stopped"));
      });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const { port } = server.address() as AddressInfo;
  const start = { host: "127.0.0.1", port, isTls: false, login: undefined, namespace: undefined };
  const connection = await RespConnection.open(start, stop.signal);
  const pushes: unknown[] = [];
  assert.equal(
    await connection.request(["A"], stop.signal, async (push) => void pushes.push(push)),
    1,
  );
  assert.deepEqual(pushes, [["note"]]);
  await assert.rejects(connection.request(["B"], stop.signal), { message: "ERR no" });
  await assert.rejects(connection.request(["C"], stop.signal), { message: "Stopped" });
  await assert.rejects(connection.request(["D"], new AbortController().signal), ConnectionError);
});
