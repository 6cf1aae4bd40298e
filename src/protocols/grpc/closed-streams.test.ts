import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { serveFakeEvents } from "../../../test/support/grpc-fixture.ts";
import { createPlaintextRejecter } from "./refuse-plain.ts";

const frameTypes = { headers: 1, reset: 3, settings: 4 };
const END_STREAM_AND_HEADERS = 5;
const END_HEADERS = 4;

function frame(type: number, flags: number, streamId: number, payload = Buffer.alloc(0)): Buffer {
  const header = Buffer.alloc(9);
  header.writeUIntBE(payload.length, 0, 3);
  header.set([type, flags], 3);
  header.writeUInt32BE(streamId, 5);
  return Buffer.concat([header, payload]);
}

/** Encodes the headers as HPACK literals. */
function headerBlock(path: string, type: string) {
  const fields = { ":method": "POST", ":scheme": "http", ":authority": "db", ":path": path };
  const literal = (text: string) => [text.length, ...Buffer.from(text)];
  const entries = Object.entries({ ...fields, "content-type": type });
  return Buffer.from(entries.flatMap(([name, value]) => [0, ...literal(name), ...literal(value)]));
}

function hasResponse(bytes: Buffer, streamId: number): boolean {
  for (let at = 0; at + 9 <= bytes.length; at += 9 + bytes.readUIntBE(at, 3))
    if (bytes[at + 3] === frameTypes.headers && bytes.readUInt32BE(at + 5) === streamId)
      return true;
  return false;
}

/** Sends requests together with their resets, and waits for the response to one more. */
async function resetRequests(t: TestContext, port: number): Promise<void> {
  const requests = [
    headerBlock("/no.Such/Method", "application/grpc"),
    headerBlock("/cronos_db.Forwarding/Cancel", "application/grpc"),
    headerBlock("/cronos_db.EventService/Subscribe", "application/grpc"),
    headerBlock("/", "text/plain"),
  ];
  // The codes are NO_ERROR, INTERNAL_ERROR and CANCEL.
  const cases = [0, 2, 8].flatMap((code) => requests.map((block) => ({ code, block })));
  const frames = cases.flatMap(({ code, block }, n) => [
    frame(frameTypes.headers, END_HEADERS, 2 * n + 1, block),
    frame(frameTypes.reset, 0, 2 * n + 1, Buffer.from([0, 0, 0, code])),
  ]);
  const lastId = 2 * cases.length + 1;
  const socket = connect(port, "127.0.0.1");
  t.after(() => socket.destroy());
  await once(socket, "connect");
  socket.write(
    Buffer.concat([
      Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
      frame(frameTypes.settings, 0, 0),
      ...frames,
      frame(frameTypes.headers, END_STREAM_AND_HEADERS, lastId, requests[0]),
    ]),
  );
  let received = Buffer.alloc(0);
  for await (const chunk of socket) {
    received = Buffer.concat([received, chunk]);
    if (hasResponse(received, lastId)) return;
  }
  assert.fail("The server has closed the connection");
}

test("the gRPC listener survives calls that are reset before it reads them", async (t) => {
  const { listener } = await serveFakeEvents(t);
  await resetRequests(t, Number(listener.address.split(":")[1]));
});

test("a port that accepts only TLS survives such calls without TLS", async (t) => {
  const reject = createPlaintextRejecter();
  // The port reads the first bytes to tell TLS from plain text.
  const server = createServer((socket) => socket.once("readable", () => reject(socket)));
  server.listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  await resetRequests(t, (server.address() as AddressInfo).port);
});
