import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import type { Socket } from "node:net";
import { test } from "node:test";
import fastify from "fastify";
import { TOTAL_BODY_BYTES_MAX, limitTotalBodyBytes } from "./body-budget.ts";
import { toHttpError } from "./http-errors.ts";

test("limitTotalBodyBytes() rejects a large body while other bodies use up the capacity", async (t) => {
  const server = fastify({ bodyLimit: TOTAL_BODY_BYTES_MAX * 2 });
  t.after(() => server.close());
  limitTotalBodyBytes(server);
  server.setErrorHandler((error, _request, reply) => {
    return reply.code(toHttpError(error, { bytesMax: 0 }).status).send("");
  });
  server.post("/", async () => "read");
  const port = Number(new URL(await server.listen({ port: 0, host: "127.0.0.1" })).port);
  const begin = (bytes: number): Socket => {
    const socket = connect(port, "127.0.0.1");
    const headers = ["host: a", "content-type: text/plain", `content-length: ${bytes}`];
    socket.write(["POST / HTTP/1.1", ...headers, "", ""].join("\r\n"));
    return socket;
  };
  const answer = async (socket: Socket): Promise<string> => String((await once(socket, "data"))[0]);
  const first = begin(TOTAL_BODY_BYTES_MAX + 1);
  const small = begin(1000);
  small.write("x".repeat(1000));
  assert.match(await answer(small), / 200 /);
  const second = begin(1_000_000);
  assert.match(await answer(second), / 503 /);
  first.destroy();
  await once(first, "close");
  let third = "";
  while (!third.includes(" 200 ")) {
    const socket = begin(1_000_000);
    socket.write("x".repeat(1_000_000));
    third = await answer(socket);
    socket.destroy();
  }
  for (const socket of [small, second]) socket.destroy();
});
