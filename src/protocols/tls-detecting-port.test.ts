import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { AddressInfo, Socket } from "node:net";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { connect as connectTls } from "node:tls";
import { CertificateAuthority } from "../../test/support/certificates.ts";
import { until } from "../../test/support/until.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { TlsDetectingPort } from "./tls-detecting-port.ts";
import type { TlsCredentials } from "./tls-detecting-port.ts";

const authority = new CertificateAuthority();

function newContent(): TlsCredentials {
  const { cert, key } = authority.issue();
  return { cert: Buffer.from(cert), key: Buffer.from(key) };
}

/** Starts a server that reports whether a connection uses TLS, and echoes its input. */
async function listen(t: TestContext) {
  const clock = new SimulatedClock();
  const tls = { content: newContent() };
  const say =
    (how: string) =>
    (socket: Socket): void => {
      socket.write(`${how} `);
      socket.pipe(socket);
    };
  const gate = new TlsDetectingPort({ tls, clock, secure: say("secure"), plain: say("plain") });
  const accepted: Socket[] = [];
  const listener = createServer((socket) => {
    accepted.push(socket);
    gate.take(socket);
  });
  await once(listener.listen(0, "127.0.0.1"), "listening");
  const { port } = listener.address() as AddressInfo;
  t.after(() => listener.close());
  const open = async (): Promise<Socket> => {
    const client = connect(port, "127.0.0.1");
    t.after(() => client.destroy());
    const before = accepted.length;
    await until(() => accepted.length !== before);
    return client;
  };
  return { gate, clock, tls, port, open, accepted };
}

/** Reads until the received text is as long as `expected`. */
async function expect(client: Socket, expected: string): Promise<void> {
  let received = "";
  while (received.length < expected.length) received += String((await once(client, "data"))[0]);
  assert.equal(received, expected);
}

test("TlsDetectingPort tells TLS from plain text, and loses nothing that was sent", async (t) => {
  const { open, port } = await listen(t);
  const plain = await open();
  plain.write("GET /");
  await expect(plain, "plain GET /");
  const text = "x".repeat(100_000);
  const secure = connectTls({ port, host: "localhost", ca: authority.cert });
  secure.write(text);
  await expect(secure, `secure ${text}`);
  secure.destroy();
});

test("TlsDetectingPort treats a silent client as plain text, and closes an unfinished handshake", async (t) => {
  const { open, clock, accepted } = await listen(t);
  const silent = await open();
  const slow = await open();
  const closed = once(slow, "close");
  slow.write(Buffer.of(22));
  await until(() => accepted[1]?.bytesRead === 1);
  const heard = expect(silent, "plain ");
  await clock.advance(4_999);
  assert.equal(silent.bytesRead, 0);
  await clock.advance(1);
  await heard;
  assert.equal(slow.destroyed, false);
  await clock.advance(30_000);
  await closed;
});

test("TlsDetectingPort.close() closes only the pending connections", async (t) => {
  const { open, gate } = await listen(t);
  const silent = await open();
  const plain = await open();
  plain.write("a");
  await expect(plain, "plain a");
  gate.close();
  await once(silent, "close");
  plain.write("b");
  await expect(plain, "b");
});

test("TlsDetectingPort takes a new certificate for new connections", async (t) => {
  const { tls, port } = await listen(t);
  const seen = async (): Promise<Buffer> => {
    const client = connectTls({ port, host: "localhost", ca: authority.cert });
    await once(client, "secureConnect");
    const { raw } = client.getPeerCertificate();
    client.destroy();
    return raw;
  };
  const first = await seen();
  assert.deepEqual(await seen(), first);
  tls.content = newContent();
  assert.notDeepEqual(await seen(), first);
});
