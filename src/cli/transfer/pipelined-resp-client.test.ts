import assert from "node:assert/strict";
import { createServer } from "node:net";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { createServer as createTlsServer } from "node:tls";
import { CertificateAuthority } from "../../../test/support/certificates.ts";
import { RespError } from "../resp-reply-parser.ts";
import { PipelinedRespClient } from "./pipelined-resp-client.ts";

const answer = "+OK\r\n:7\r\n$-1\r\n$5\r\na\r\nbc\r\n*2\r\n$1\r\n0\r\n*1\r\n$1\r\nk\r\n-ERR no\r\n";

test("PipelinedRespClient reads replies however they are split, and reports a lost connection", async () => {
  let asked = "";
  const server = createServer((socket) => {
    socket.setNoDelay(true);
    socket.on("error", () => {});
    socket.on("data", (data) => {
      asked += data.toString("latin1");
      if (asked.includes("QUIT")) socket.destroy();
      else if (asked.endsWith("AUTH\r\n$1\r\np\r\n")) socket.write("+OK\r\n");
      else {
        for (let at = 0; at < answer.length; at += 3) {
          setImmediate(() => socket.write(answer.slice(at, at + 3)));
        }
      }
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const link = await PipelinedRespClient.open({ host: "127.0.0.1", port, password: "p" });
  const replies = await link.run(Array.from({ length: 6 }, () => ["GET", "é"]));
  const text = Buffer.from("a\r\nbc");
  const nothing = null;
  const page = [Buffer.from("0"), [Buffer.from("k")]];
  assert.deepEqual(replies, ["OK", 7, nothing, text, page, new RespError("ERR no")]);
  assert.match(asked, /\*2\r\n\$3\r\nGET\r\n\$2\r\n\xc3\xa9\r\n$/);
  await assert.rejects(link.request(["QUIT"]), /127.0.0.1:\d+ is lost: the connection was closed/);
  link.close();
  server.close();
  await assert.rejects(
    PipelinedRespClient.open({ host: "127.0.0.1", port }),
    /No Redis protocol at 127/,
  );
});

test("PipelinedRespClient sends a host name as the TLS server name, and never an IP address", async (t) => {
  const names: string[] = [];
  const server = createTlsServer({
    ...new CertificateAuthority().issue(),
    SNICallback(name, done) {
      names.push(name);
      done(null);
    },
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => server.close());
  const { port } = server.address() as AddressInfo;
  for (const host of ["127.0.0.1", "localhost"]) {
    // The handshake gets as far as the certificate, whose authority is unknown.
    await assert.rejects(PipelinedRespClient.open({ host, port, isTls: true }), /unable to verify/);
  }
  assert.deepEqual(names, ["localhost"]);
});
