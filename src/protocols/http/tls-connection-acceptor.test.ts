import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, get } from "node:http";
import { get as getSecurely } from "node:https";
import { connect } from "node:net";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { CertificateAuthority } from "../../../test/support/certificates.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { listenAddressesOf, TlsConnectionAcceptor } from "./tls-connection-acceptor.ts";

const authority = new CertificateAuthority();

async function serve(t: TestContext, host: string, isOnly: boolean) {
  const { cert, key } = authority.issue({ hosts: [host] });
  const content = { cert: Buffer.from(cert), key: Buffer.from(key) };
  const server = createServer((request, response) => {
    response.setHeader("connection", "close").end(String("encrypted" in request.socket));
  });
  const connections = new TlsConnectionAcceptor(server, {
    tls: { content, isOnly },
    clock: new RealClock(),
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const { port } = server.address() as AddressInfo;
  return { server, connections, port };
}

test("TlsConnectionAcceptor does not wait for clients that it has refused", async (t) => {
  const { server, connections, port } = await serve(t, "localhost", true);
  const client = connect({ port, host: "127.0.0.1", allowHalfOpen: true });
  client.on("error", () => {}).write("GET / HTTP/1.1\r\n\r\n");
  assert.match(String((await once(client, "data"))[0]), /^HTTP\/1\.1 400 [^]*accepts HTTPS only/);
  const closed = once(server, "close");
  server.close();
  connections.close();
  await closed;
  client.destroy();
});

test("TlsConnectionAcceptor serves HTTP and HTTPS at an additional address until it is closed", async (t) => {
  const further = "127.0.0.2";
  if (process.platform !== "linux") {
    t.skip(`${further} is no address of this system`);
    return;
  }
  const { connections, port } = await serve(t, further, false);
  await connections.listenAt(further, port);
  const options = { host: further, port, ca: authority.cert, agent: false, servername: "" };
  for (const [ask, isEncrypted] of [
    [get, "false"],
    [getSecurely, "true"],
  ] as const) {
    const [response] = await once(ask(options), "response");
    const [answer] = await once(response, "data");
    assert.equal(String(answer), isEncrypted);
  }
  // An address that is already in use is skipped.
  await connections.listenAt(further, port);
  connections.close();
  await assert.rejects(once(get(options), "response"), { code: "ECONNREFUSED" });
});

test("listenAddressesOf() resolves only localhost", async () => {
  assert.deepEqual(await listenAddressesOf("db.example"), ["db.example"]);
  const addresses = await listenAddressesOf("localhost");
  assert.ok(addresses.every((address) => ["127.0.0.1", "::1"].includes(address)));
  assert.ok(addresses.length > 0);
});
