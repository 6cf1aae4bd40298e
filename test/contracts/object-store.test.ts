/** The contract of ObjectStore, on a directory and on MinIO. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { CancellationSource } from "../../src/base/cancellation.ts";
import { DirectoryObjectStore } from "../../src/ports/objects/directory-object-store.ts";
import type { ObjectStore } from "../../src/ports/objects/object-store.ts";
import { resolveS3Location } from "../../src/ports/objects/s3-location.ts";
import { S3ObjectStore } from "../../src/ports/objects/s3-object-store.ts";
import { bucket, credentials, startMinio } from "../support/minio.ts";
import { requireServer } from "../support/real-server.ts";

const signal = new CancellationSource();
const bytes = (text: string) => Buffer.from(text);

async function checkContract(store: ObjectStore, missing: ObjectStore): Promise<void> {
  assert.deepEqual(await store.list("f", "", signal), { names: [], hasMore: false });
  assert.equal(await store.read("f/a", signal), undefined);
  for (const name of ["f/b", "f/a", "g/c"])
    assert.ok(await store.create(name, bytes(name), signal));
  assert.equal(await store.create("f/a", bytes("other"), signal), false);
  assert.equal(String(await store.read("f/a", signal)), "f/a");
  assert.deepEqual((await store.list("f", "", signal)).names, ["a", "b"]);
  assert.deepEqual((await store.list("f", "a", signal)).names, ["b"]);
  const racing = ["1", "2", "3", "4"].map((text) => store.create("f/race", bytes(text), signal));
  const won = await Promise.all(racing);
  assert.equal(String(await store.read("f/race", signal)), String(won.indexOf(true) + 1));
  assert.equal(won.filter(Boolean).length, 1);
  for (const name of ["f/a", "f/a"]) await store.remove(name, signal);
  assert.deepEqual((await store.list("f", "", signal)).names, ["b", "race"]);
  await assert.rejects(missing.list("f", "", signal), { code: "NOT_FOUND" });
  await assert.rejects(missing.create("f/a", bytes("a"), signal), { code: "NOT_FOUND" });
}

test("DirectoryObjectStore keeps the contract", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-objects-"));
  t.after(() => rmSync(folder, { recursive: true }));
  await checkContract(new DirectoryObjectStore(folder), new DirectoryObjectStore(`${folder}/none`));
});

test("S3ObjectStore", async (t) => {
  const program = requireServer(t, "minio");
  if (program === undefined) return;
  const minio = await startMinio(program);
  t.after(() => minio.stop());
  const warnings: string[] = [];
  const storeAt = (url: string, options = {}, idleMs = 120_000) => {
    const location = resolveS3Location(url, { ...credentials, ...minio, ...options }, {});
    return new S3ObjectStore(location, { warn: (message) => warnings.push(message), idleMs });
  };

  await t.test("keeps the contract, with any characters in its prefix", () => {
    return checkContract(storeAt(`s3://${bucket}/a b+c/é&<%20>'(*)`), storeAt("s3://no-such"));
  });

  await t.test("does not reuse the connection of a refused upload", async () => {
    const store = storeAt(`s3://${bucket}/refused`);
    const sockets: unknown[] = [];
    await store.create("f/a", bytes("a"), signal);
    minio.fault = ({ socket }) => void sockets.push(socket);
    for (let n = 0; n < 10; n++) assert.equal(await store.create("f/a", bytes("b"), signal), false);
    assert.equal(new Set(sockets).size, 10);
  });

  await t.test("reports wrong credentials without showing them", async () => {
    const store = storeAt(`s3://${bucket}`, { secretAccessKey: "mistaken" });
    await assert.rejects(
      store.list("f", "", signal),
      ({ code, message }: Error & { code: string }) => {
        assert.match(message, /HTTP 403, SignatureDoesNotMatch/);
        return code === "PERMISSION_DENIED" && !message.includes("mistaken");
      },
    );
  });

  await t.test("never takes a failure for an empty bucket or a stored object", async () => {
    const store = storeAt(`s3://${bucket}/faults`);
    for (const fault of ["503", "cut", "lost"] as const) {
      minio.fault = () => fault;
      const large = Buffer.alloc(500_000);
      await assert.rejects(store.create(`f/${fault}`, large, signal), { code: "UNAVAILABLE" });
      await assert.rejects(store.list("f", "", signal), { code: "UNAVAILABLE" });
      await assert.rejects(store.read("f/lost", signal), { code: "UNAVAILABLE" });
    }
    minio.fault = () => "page";
    await assert.rejects(store.list("f", "", signal), /this is not a response of S3/);
    minio.fault = () => "silent";
    await assert.rejects(storeAt(`s3://${bucket}`, {}, 50).read("f/a", signal), /no response for/);
    minio.fault = () => undefined;
    assert.deepEqual((await store.list("f", "", signal)).names, ["lost"]);
  });

  await t.test("warns once if the store has no conditional writes", async () => {
    const store = storeAt(`s3://${bucket}/plain`);
    minio.fault = ({ headers }) => ("if-none-match" in headers ? "501" : undefined);
    const create = () => store.create("f/a", bytes("a"), signal);
    assert.deepEqual([await create(), await create(), warnings.length], [true, false, 1]);
  });
});
