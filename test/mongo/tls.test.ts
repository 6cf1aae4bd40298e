/** With TLS, the server must advertise the host name that its certificate is valid for. */
import assert from "node:assert/strict";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { MongoClient } from "mongodb";
import { CertificateAuthority, writePemFiles } from "../support/certificates.ts";
import { ServerProcess } from "../support/server-process.ts";

test("a client keeps using the host name it connected with, and plain text is refused", async (t) => {
  const authority = new CertificateAuthority();
  const files = writePemFiles(t, {
    ...authority.issue({ hosts: ["localhost"] }),
    ca: authority.cert,
  });
  const tls = ["--tls-cert", files.cert, "--tls-key", files.key];
  const directory = join(dirname(files.cert), "data");
  const server = await ServerProcess.start(directory, ["--mongo-addr", "127.0.0.1:0", ...tls]);
  t.after(() => server.stop());
  const port = server.ready.mongo?.split(":").at(-1);
  const connect = (options: object): Promise<MongoClient> => {
    return new MongoClient(`mongodb://localhost:${port}/`, {
      serverSelectionTimeoutMS: 60_000,
      ...options,
    }).connect();
  };
  const client = await connect({ tls: true, tlsCAFile: files.ca });
  const { hosts } = await client.db("admin").command({ hello: 1 });
  assert.deepEqual(hosts, [`localhost:${port}`]);
  assert.equal((await client.db("a").collection("b").insertOne({ a: 1 })).acknowledged, true);
  await client.close();
  const plain = connect({ serverSelectionTimeoutMS: 500 });
  await assert.rejects(plain, { name: "MongoServerSelectionError" });
});
