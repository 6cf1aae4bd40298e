import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { AddressInfo, Socket } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { connect as connectTls } from "node:tls";
import { CertificateAuthority } from "../../test/support/certificates.ts";
import { RealClock } from "../ports/real-clock.ts";
import { createProbeResponder } from "./probe-responder.ts";

for (const isOnly of [false, true]) {
  test(`createProbeResponder() serves paused sockets with TLS, tls-only ${isOnly}`, async (t) => {
    const authority = new CertificateAuthority();
    const { cert, key } = authority.issue();
    const tls = { content: { cert: Buffer.from(cert), key: Buffer.from(key) }, isOnly };
    const clock = new RealClock();
    const responder = createProbeResponder({ phase: "starting", prefix: "", tls, clock });
    const server = createServer({ pauseOnConnect: true }, responder.answer);
    await once(server.listen(0, "127.0.0.1"), "listening");
    t.after(() => void (responder.close(), server.close()));
    const address = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
    const request = "GET /health/live HTTP/1.0\r\n\r\n";
    const ask = (socket: Socket) => (socket.write(request), text(socket));
    assert.match(await ask(connectTls({ ...address, ca: authority.cert })), /200 OK.*starting/s);
    assert.match(await ask(connect(address)), isOnly ? /400 .*HTTPS only/s : /200 OK.*starting/s);
  });
}
