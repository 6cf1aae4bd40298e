/**
 * An HTTP/2 server with the product's receive windows, which answers each stream with what it
 * receives. It listens on a Unix socket, whose buffers are as small as those of a new TCP connection.
 */
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { createServer } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { raiseReceiveWindows } from "../../src/protocols/grpc/receive-windows.ts";

/** Returns the path of the socket. */
export async function startEchoServer(t: TestContext): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-echo-"));
  const path = join(directory, "socket");
  const server = createServer({ maxSessionMemory: Number.MAX_SAFE_INTEGER });
  server.on("session", (session) => {
    raiseReceiveWindows(session.on("error", () => {}));
    t.after(() => session.destroy());
  });
  server.on("stream", (stream) => {
    const headers = { ":status": 200, "content-type": "application/grpc" };
    stream.on("error", () => {}).respond(headers, { waitForTrailers: true });
    stream.once("wantTrailers", () => stream.sendTrailers({ "grpc-status": 0 })).pipe(stream);
  });
  await once(server.listen(path), "listening");
  t.after(async () => {
    server.close();
    await rm(directory, { recursive: true, force: true });
  });
  return path;
}
