import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, request } from "node:http";
import type { IncomingMessage } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { test } from "node:test";
import { rejectMalformedRequest } from "./refused-requests.ts";
import { exemptFromRequestTimeout, isStreamingBody } from "./streamed-body.ts";

test("a body that is a stream may take longer than other requests", async () => {
  const server = createServer({ connectionsCheckingInterval: 20 });
  server.on("clientError", rejectMalformedRequest);
  const sockets: Socket[] = [];
  server.on("request", (incoming, response) => {
    sockets.push(incoming.socket);
    if (incoming.url === "/stream") exemptFromRequestTimeout(incoming);
    incoming.resume().once("end", () => response.end("whole"));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const begin = async (path: string) => {
    const sent = request({ port, path, method: "POST", agent: false });
    const answered = once(sent, "response") as Promise<[IncomingMessage]>;
    sent.write("a");
    await once(server, "request");
    return { sent, status: answered.then(([answer]) => answer.resume().statusCode) };
  };
  const stream = await begin("/stream");
  const other = await begin("/other");
  // The timeout is set only now, so that the headers of both requests arrive in time on a slow
  // machine.
  server.headersTimeout = server.requestTimeout = 1;
  // The stream started earlier, so it has exceeded the request timeout too.
  assert.equal(await other.status, 408);
  stream.sent.end("b");
  assert.equal(await stream.status, 200);
  assert.ok(sockets.every((socket) => !isStreamingBody(socket)));
  await new Promise((resolve) => server.close(resolve));
});
